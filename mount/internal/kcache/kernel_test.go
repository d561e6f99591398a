package kcache

import (
	"context"
	"iter"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// fakeKernel records the notifications about dentries and pages.
type fakeKernel struct {
	old bool // like Linux 6.1

	mu   sync.Mutex
	sent []string
}

func (f *fakeKernel) record(what string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sent = append(f.sent, what)
}

// take returns the notifications since the last call, sorted.
func (f *fakeKernel) take() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	sent := f.sent
	f.sent = nil
	slices.Sort(sent)
	return sent
}

func (f *fakeKernel) InvalidateAttr(fs.Ino) error    { return nil }
func (f *fakeKernel) DropPages(fs.Ino)               { f.record("drop pages") }
func (f *fakeKernel) StoreByte(fs.Ino, int64, byte)  { f.record("store") }
func (f *fakeKernel) MayWait()                       {}
func (f *fakeKernel) DropName(_ fs.Ino, name string) { f.record("drop " + name) }

func (f *fakeKernel) ExpireNames(names iter.Seq2[fs.Ino, string]) {
	for dir, name := range names {
		if f.old { // it ignores the flag
			f.DropName(dir, name)
		} else {
			f.record("expire " + name)
		}
	}
}

func (f *fakeKernel) Prune(fs.Ino) error {
	if f.old {
		return syscall.EINVAL
	}
	f.record("prune")
	return nil
}

// soleMount returns the running Cache of a sole mount.
func soleMount(t *testing.T, kernel *fakeKernel) *Cache {
	no, none := func() bool { return false }, func(fs.Ino) int { return 0 }
	k := New(kernel, Host{CanExpire: !kernel.old, Shared: no, Leased: no, Readers: none, Writers: none})
	go k.Run()
	t.Cleanup(k.Close)
	return k
}

// lookUp replies to the lookup of a name in the root directory, and returns the name's TTL.
func lookUp(k *Cache, name string, ino fs.Ino, mode uint32) time.Duration {
	r, a := k.Begin(0, 0), fs.Attr{Ino: ino, Mode: mode, Nlink: 1}
	if a.IsDir() {
		k.FoundDir(ino, Dentry{fs.RootIno, name})
	}
	k.GrantAttr(context.Background(), &r, &a, NamesInode)
	return k.GrantName(&r, fs.RootIno, name, &a)
}
