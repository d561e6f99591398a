package accesskey

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// prefixSealer can unseal only what it has sealed itself.
type prefixSealer string

func (p prefixSealer) Seal(_ string, b []byte) ([]byte, error) { return append([]byte(p), b...), nil }

func (p prefixSealer) Unseal(_ string, sealed []byte) ([]byte, error) {
	b, ok := bytes.CutPrefix(sealed, []byte(p))
	if !ok {
		return nil, fs.KindCorrupt
	}
	return b, nil
}

// TestKeysOfAnotherAuthority checks that the keys in restored metadata are unknown, not an error.
func TestKeysOfAnotherAuthority(t *testing.T) {
	ctx := t.Context()
	service, err := meta.Memory(meta.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer service.Close()
	session, err := service.OpenSession(ctx, "test")
	if err != nil {
		t.Fatal(err)
	}
	key := Key{Name: "app", GIDs: []uint32{0}, AllBuckets: true}
	old, err := NewRing(session, prefixSealer("before")).Add(ctx, key)
	if err != nil {
		t.Fatal(err)
	}
	ring := NewRing(session, prefixSealer("after"))
	if list, err := ring.List(ctx); len(list) != 0 || err != nil {
		t.Errorf("the list: %v, %v", list, err)
	}
	if k, err := ring.Lookup(ctx, old.ID); k != nil || err != nil {
		t.Errorf("the old key: %v, %v", k, err)
	}
	added, err := ring.Add(ctx, key)
	if err != nil {
		t.Fatal(err)
	}
	if k, err := ring.Lookup(ctx, added.ID); k == nil || err != nil {
		t.Errorf("the new key: %v, %v", k, err)
	}
}
