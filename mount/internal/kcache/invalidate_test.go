package kcache

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TestChangeQueue checks that duplicates are merged and that a closed queue accepts nothing.
func TestChangeQueue(t *testing.T) {
	var q changeQueue
	q.init()
	q.add(fs.Change{Ino: 1})
	q.add(fs.Change{Ino: 1})
	q.add(fs.Change{Parent: 1, Name: "x"})
	<-q.wake
	if got := q.take(); len(got) != 2 {
		t.Errorf("%v", got)
	}
	q.close()
	q.add(fs.Change{Ino: 2})
	if _, open := <-q.wake; open || len(q.take()) != 0 {
		t.Error("a closed queue accepted a change")
	}
}

// TestOnlyChangedNamesAreDropped checks what a kernel is told when a second mount appears, and when
// a function changes names. Dropping a name that is still valid detaches working directories.
func TestOnlyChangedNamesAreDropped(t *testing.T) {
	everything := []fs.Change{{}}
	both := []fs.Change{{Parent: fs.RootIno, Name: "dir"}, {Parent: fs.RootIno, Name: "file"}}
	for name, c := range map[string]struct {
		old        bool
		changes    []fs.Change
		ttl        time.Duration
		now, later []string
	}{
		"second mount": {false, everything, longTTL, []string{"expire dir", "expire file"},
			[]string{"expire dir", "expire file"}},
		"second mount, old kernel": {true, everything, ShortTTL, nil, nil},
		"function":                 {false, both, longTTL, []string{"drop file", "expire dir"}, []string{"expire dir"}},
		"function, old kernel":     {true, both, ShortTTL, []string{"drop dir", "drop file"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				kernel := &fakeKernel{old: c.old}
				k := soleMount(t, kernel)
				use := func() {
					r := k.Begin(0, 0)
					for _, ttl := range []time.Duration{
						lookUp(k, "dir", 2, fs.ModeDir), lookUp(k, "file", 3, fs.ModeRegular),
						k.GrantNegative(&r, fs.RootIno, "file"),
					} {
						if ttl != c.ttl {
							t.Errorf("a name has the TTL %v, want %v", ttl, c.ttl)
						}
					}
				}
				use()
				for _, change := range c.changes {
					k.Changed(change)
				}
				k.AwaitChanges(t.Context())
				if got := kernel.take(); !slices.Equal(got, c.now) {
					t.Errorf("at once: %q, want %q", got, c.now)
				}
				use()
				time.Sleep(ShortTTL)
				if got := kernel.take(); !slices.Equal(got, c.later) {
					t.Errorf("after the names were looked up again: %q, want %q", got, c.later)
				}
			})
		})
	}
}

// TestNoticeBeforeRecall lets an old kernel's mount hear of a change while it still has the former
// attributes. The open file's pages must be dropped all the same, and only once.
func TestNoticeBeforeRecall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kernel := &fakeKernel{old: true}
		yes, one := func() bool { return true }, func(fs.Ino) int { return 1 }
		k := New(kernel, Host{Shared: yes, Leased: yes, Readers: one, Writers: one})
		var seesChange atomic.Bool
		k.host.Revalidate = func(ino fs.Ino, drop func(fs.Ino)) {
			if seesChange.Swap(false) {
				drop(ino)
			}
		}
		go k.Run()
		defer k.Close()
		k.Changed(fs.Change{Ino: 3, Data: true})
		synctest.Wait()
		seesChange.Store(true)
		k.Invalidate([]fs.Change{{Ino: 3}})
		synctest.Wait()
		if got := kernel.take(); !slices.Equal(got, []string{"drop pages"}) {
			t.Errorf("the kernel was told %q", got)
		}
	})
}
