package meta

import (
	"fmt"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
)

// TestReconfigureDuringDirectWrites has raft write configuration changes to a single voter's log
// while the voter writes entries there directly.
func TestReconfigureDuringDirectWrites(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openTest(t, dir, nil)
	l := n.raft.Internals()
	var wg sync.WaitGroup
	stop := make(chan struct{})
	var made [4]int
	var writing sync.WaitGroup // until each writer has created a file
	for w := range made {
		m := openSession(t, n, fmt.Sprint("writer ", w))
		writing.Add(1)
		wg.Go(func() {
			begun := sync.OnceFunc(writing.Done)
			defer begun()
			for wait := fs.Committed; ; wait = fs.Committed - wait {
				select {
				case <-stop:
					if err := m.Sync(t.Context()); err != nil {
						t.Error(err)
					}
					return
				default:
				}
				if _, err := m.Propose(t.Context(), createTx(t, m, fs.RootIno, fmt.Sprintf("%d-%d", w, made[w])),
					wait); err != nil {
					t.Error(err)
					return
				}
				made[w]++
				begun()
			}
		})
	}
	writing.Wait()
	for range 20 {
		for _, f := range []func() raft.IndexFuture{
			func() raft.IndexFuture { return l.Raft.AddNonvoter("copy", "nowhere", 0, 0) },
			func() raft.IndexFuture { return l.Raft.RemoveServer("copy", 0, 0) },
		} {
			if err := l.Reconfigure(f); err != nil {
				t.Fatal(err)
			}
		}
	}
	close(stop)
	wg.Wait()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = openTest(t, dir, nil)
	defer n.Close()
	m := openSession(t, n, "reader")
	for w := range made {
		if made[w] == 0 {
			t.Errorf("writer %d wrote nothing", w)
		}
		for i := range made[w] {
			if _, err := m.Lookup(t.Context(), fs.RootIno, fmt.Sprintf("%d-%d", w, i)); err != nil {
				t.Fatalf("%d files were made by writer %d: %v", made[w], w, err)
			}
		}
	}
}
