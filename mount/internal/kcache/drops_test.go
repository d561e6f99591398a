package kcache

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// changingFile is a file that the kernel has cached whole, and that another session changes.
type changingFile struct {
	*Cache
	kernel  *fakeKernel
	attr    fs.Attr
	readers int
	unique  uint64
}

func newChangingFile(size int64) *changingFile {
	f := &changingFile{kernel: &fakeKernel{}, attr: fs.Attr{Ino: 7, Size: size, DataVersion: 1}}
	no := func() bool { return false }
	f.Cache = New(f.kernel, Host{
		AutoInvalidate: true, Shared: no, Leased: no,
		GetAttr: func(context.Context, fs.Ino) (fs.Attr, error) { return f.attr, nil },
		Readers: func(fs.Ino) int { return f.readers },
		Writers: func(fs.Ino) int { return 0 },

		ReadsUncached: func(fs.Ino) bool { return false },
	})
	time.Sleep(time.Until(processStart) + time.Hour) // virtual time begins in the year 2000
	f.ask(1, NamesInode)
	f.readers = 1
	f.Read(f.attr.Ino, int(size))
	return f
}

func (f *changingFile) grow() {
	f.attr.Size++
	f.attr.DataVersion++
}

// answer is what a request got, and after how long.
type answer struct {
	lease  bool
	waited time.Duration
}

// ask replies to a request of a thread. The reply stays in flight until the thread's next request.
func (f *changingFile) ask(thread uint32, kind ReplyKind) answer {
	f.unique++
	r, a, began := f.Begin(thread, f.unique), f.attr, time.Now()
	ttl := f.GrantAttr(context.Background(), &r, &a, kind)
	return answer{ttl > 0, time.Since(began)}
}

// finishIn makes a thread send its next request after a time, between two polls of a waiter.
func (f *changingFile) finishIn(thread uint32, d time.Duration) {
	time.AfterFunc(d-pollEvery/2, func() { f.Begin(thread, 0) })
}

func TestRepliesDuringDrop(t *testing.T) {
	const page, huge = 4096, 1 << 30
	type step struct {
		before func(*changingFile)
		thread uint32
		kind   ReplyKind
		want   answer
	}
	grow := (*changingFile).grow
	growUnread := func(f *changingFile) {
		f.readers = 0
		f.grow()
	}
	growRevoked := func(f *changingFile) {
		f.grow()
		f.DropAttr(f.attr.Ino)
	}
	finishes := func(thread uint32) func(*changingFile) {
		return func(f *changingFile) { f.finishIn(thread, time.Millisecond) }
	}
	for name, c := range map[string]struct {
		size       int64
		steps      []step
		mountDrops bool
	}{
		"another thread waits for the first": {size: page, steps: []step{
			{grow, 1, 0, answer{}},
			{finishes(1), 2, BeforeRead, answer{true, time.Millisecond}},
			{nil, 3, BeforeRead, answer{lease: true}},
		}},
		"a single thread never waits": {size: huge, steps: []step{
			{grow, 1, BeforeRead, answer{}},
			{nil, 1, BeforeRead, answer{lease: true}},
		}},
		"a file without readers is leased at once": {size: page, steps: []step{
			{growUnread, 1, 0, answer{lease: true}},
			{nil, 2, 0, answer{lease: true}},
		}},
		"after an invalidation, any reply may be the first that is applied": {size: page, steps: []step{
			{growRevoked, 1, 0, answer{}},
			{finishes(1), 2, BeforeRead, answer{false, time.Millisecond}},
			{finishes(2), 3, BeforeRead, answer{false, time.Millisecond}},
			{func(*changingFile) { time.Sleep(crossFor) }, 3, BeforeRead, answer{}},
			{nil, 3, BeforeRead, answer{lease: true}},
		}},
		"an unseen thread is given time for the cached pages": {size: 9 * page, steps: []step{
			{grow, 0, BeforeRead, answer{}},
			{nil, 0, BeforeRead, answer{true, unseenRunsWithin + 10*dropTakesPerPage}},
			{grow, 0, BeforeRead, answer{}},
			{nil, 0, BeforeRead, answer{true, unseenRunsWithin + dropTakesPerPage}},
		}},
		"the mount repeats a drop that outlasts the wait": {size: huge, mountDrops: true, steps: []step{
			{grow, 1, 0, answer{}},
			{nil, 2, BeforeRead, answer{false, applyWithin}},
		}},
		"the mount drops what a discarded reply and a SETATTR have left": {size: page, mountDrops: true, steps: []step{
			{growRevoked, 1, 0, answer{}},
			{nil, 1, AlwaysApplied | KeepsPages, answer{}},
			{nil, 1, BeforeRead, answer{}},
		}},
		"the mount drops what a SETATTR has left": {size: page, mountDrops: true, steps: []step{
			{grow, 1, AlwaysApplied | KeepsPages, answer{}},
			{nil, 1, BeforeRead, answer{}},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newChangingFile(c.size)
				for i, s := range c.steps {
					if s.before != nil {
						s.before(f)
					}
					if got := f.ask(s.thread, s.kind); got != s.want {
						t.Errorf("step %d: %+v, want %+v", i+1, got, s.want)
					}
				}
				if got := slices.Contains(f.kernel.take(), "drop pages"); got != c.mountDrops {
					t.Errorf("the mount dropped the pages: %v", got)
				}
			})
		})
	}
}
