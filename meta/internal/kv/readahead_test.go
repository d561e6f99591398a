package kv

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"
)

// TestReadAhead checks that sequential reads mostly hit the cache, and that other reads do not read
// ahead.
func TestReadAhead(t *testing.T) {
	const keys = 2048
	key := func(i int) []byte { return binary.BigEndian.AppendUint64([]byte{'i'}, uint64(i)) }
	p := openMem(t, Options{Rising: []byte{'i'}})
	defer p.Close()
	b := p.NewBatch()
	for i := range keys {
		b.Set(key(i), key(-i))
	}
	if err := errors.Join(p.Commit(b), p.Flush()); err != nil {
		t.Fatal(err)
	}
	for step, want := range map[int]int{1: keys / 256 * (readAheadAfter + 1), 701: keys, keys - 1: keys} {
		p.values = newCache(16 << 20)
		misses := 0
		for n := range keys {
			i := n * step % keys
			if _, known, _ := p.values.shard(key(i)).get(key(i)); !known {
				misses++
			}
			if v, ok, err := p.Get(key(i)); err != nil || !ok || !bytes.Equal(v, key(-i)) {
				t.Fatalf("key %d: %x, %v, %v", i, v, ok, err)
			}
		}
		if misses != want {
			t.Errorf("in steps of %d: %d misses, want %d", step, misses, want)
		}
	}
}

func TestReadAheadLosesToCommit(t *testing.T) {
	c, key := newCache(1<<20), []byte("key")
	fill := c.filler()
	c.shard(key).commit(key, cached{})
	fill(key, []byte("read before it was deleted"))
	if v, _, _ := c.shard(key).get(key); v.present {
		t.Errorf("the cache has %q", v.val)
	}
}

func TestColdKeysBypassTheCache(t *testing.T) {
	p := openMem(t, Options{Cold: []byte{'H'}})
	for _, want := range []string{"old", "new"} {
		b := p.NewBatch()
		b.Set([]byte("H1"), []byte(want))
		if err := p.Commit(b); err != nil {
			t.Fatal(err)
		}
		if got, _, err := p.Get([]byte("H1")); string(got) != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
		if _, known, _ := p.values.shard([]byte("H1")).get([]byte("H1")); known {
			t.Error("the value is cached")
		}
	}
}
