package kv

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestEraseWhatASnapshotKept deletes a value while a snapshot sees it, so that it reaches the last
// level together with its tombstone.
func TestEraseWhatASnapshotKept(t *testing.T) {
	dir, key, secret := t.TempDir(), []byte("key"), []byte("q8Zr1Lx0VbN4")
	p, err := OpenPebble(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	onDisk := func() (found bool) {
		files, _ := filepath.Glob(dir + "/*.sst")
		for _, f := range files {
			content, _ := os.ReadFile(f) // it may have been deleted
			found = found || bytes.Contains(content, secret)
		}
		return found
	}
	b := p.NewBatch()
	b.Set(key, secret)
	err = p.Commit(b)
	snapshot := p.Snapshot()
	b.Delete(key)
	err = errors.Join(err, p.Commit(b), p.Compact(t.Context()))
	if err != nil || !onDisk() {
		t.Fatal("no table has the value: ", err)
	}

	err = errors.Join(snapshot.Close(), p.AwaitSnapshots(t.Context()))
	_, touched := p.TouchTables()
	err = errors.Join(err, touched, p.Compact(t.Context()), p.AwaitDeletions(t.Context()))
	if _, exists, _ := p.Get(key); err != nil || exists || onDisk() {
		t.Errorf("the key exists: %v; a table has the value: %v; %v", exists, onDisk(), err)
	}
}
