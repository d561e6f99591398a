package kv

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// TestCompactInSteps deletes every other value, and checks that the steps free their space.
func TestCompactInSteps(t *testing.T) {
	const keys, size = 1200, 10_000
	p, err := OpenPebble("db", Options{FS: bulkFS()})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	key := func(i int) []byte { return fmt.Appendf(nil, "k%04d", i) }
	b, random, value := p.NewBatch(), rand.NewChaCha8([32]byte{}), make([]byte, size)
	for i := range keys {
		_, _ = random.Read(value) // never fails
		b.Set(key(i), value)
		check(p.Commit(b))
	}
	check(p.Compact(t.Context()))
	for i := 0; i < keys; i += 2 {
		b.Delete(key(i))
	}
	check(p.Commit(b))
	check(p.Flush())
	for from, done := []byte(nil), false; !done; done = from == nil {
		from, err = p.CompactStep(t.Context(), from, 1<<20)
		check(err)
	}
	if got := p.db.Metrics().Total().TablesSize; got > keys*size*6/10 {
		t.Errorf("the tables have %d bytes, for %d of values", got, keys*size/2)
	}
}
