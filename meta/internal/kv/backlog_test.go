package kv

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/disk/pebblefs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestCommitsWaitForAPausedCompaction frees space while a compaction pauses after an error. Commits
// must not fill that space with tables that no compaction could then rewrite.
func TestCommitsWaitForAPausedCompaction(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const capacity, memTable, keys, size = 64 << 20, 256 << 10, 16, 10_000
		mem := disk.NewMem()
		mem.SetCapacity(capacity)
		mem.SetForeign(capacity - maxMemTables*memTable) // enough for flushes only
		paused := make(chan struct{})
		p, err := OpenPebble("db", Options{
			FS: pebblefs.New(mem), MemTable: memTable, Eager: true,
			OnError: func(error) {
				mem.SetForeign(0)
				close(paused)
				time.Sleep(time.Minute)
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		b, random, value := p.NewBatch(), rand.NewChaCha8([32]byte{}), make([]byte, size)
		overwrite := func() {
			for i := range keys {
				_, _ = random.Read(value) // never fails
				b.Set(fmt.Append(nil, i), value)
				if err := p.Commit(b); err != nil {
					t.Fatal(err)
				}
			}
		}
		for range 2 { // the first table is moved, and the second one must be merged with it
			overwrite()
			if err := p.Flush(); err != nil {
				t.Fatal(err)
			}
		}
		<-paused
		for range 100 {
			overwrite()
			if got := p.db.Metrics().Total().TablesSize; got > 4*maxMemTables*memTable {
				t.Fatalf("the tables have %d bytes, for %d of values", got, keys*size)
			}
		}
	})
}
