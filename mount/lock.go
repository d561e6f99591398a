package mount

import (
	"cmp"
	"context"
	"sync"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

var lockTypes = map[uint32]fs.LockType{unix.F_UNLCK: fs.Unlock, unix.F_RDLCK: fs.LockRead, unix.F_WRLCK: fs.LockWrite}

func lockOf(in *gofuse.LkIn) fs.Lock {
	return fs.Lock{
		Ino: fs.Ino(in.NodeId), Flock: in.LkFlags&gofuse.LK_FLOCK != 0, Owner: in.Owner, Type: lockTypes[in.Lk.Typ],
		Start: int64(in.Lk.Start), End: int64(min(in.Lk.End, fs.MaxSize)), PID: in.Lk.Pid,
	}
}

// GetLk implements gofuse.RawFileSystem.
func (m *Mount) GetLk(_ <-chan struct{}, in *gofuse.LkIn, out *gofuse.LkOut) gofuse.Status {
	r := m.begin("getlk", &in.InHeader)
	defer r.end()
	l, err := m.c.Meta().TestLock(r.ctx, lockOf(in))
	if err != nil {
		return m.status("getlk", in.NodeId, err)
	}
	out.Lk = gofuse.FileLock{Start: uint64(l.Start), End: uint64(l.End), Typ: unix.F_UNLCK, Pid: l.PID}
	for typ, t := range lockTypes {
		if t == l.Type {
			out.Lk.Typ = typ
		}
	}
	return gofuse.OK
}

// SetLk implements gofuse.RawFileSystem.
func (m *Mount) SetLk(_ <-chan struct{}, in *gofuse.LkIn) gofuse.Status {
	r := m.begin("setlk", &in.InHeader)
	defer r.end()
	return m.lock(r.ctx, in, lockOf(in))
}

// lockFreeWithin is how long it takes to get a lock that is free. Those cost no goroutine that waits for a signal.
const lockFreeWithin = 10 * time.Millisecond

// SetLkw implements gofuse.RawFileSystem: it waits, until a signal interrupts the caller or the mount is gone.
func (m *Mount) SetLkw(cancel <-chan struct{}, in *gofuse.LkIn) gofuse.Status {
	l := lockOf(in)
	l.Wait = true
	m.kernel.MayWait()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	watch := time.AfterFunc(lockFreeWithin, func() {
		select {
		case <-cancel:
		case <-m.kernel.Gone():
		case <-ctx.Done():
		}
		stop()
	})
	defer watch.Stop()
	return m.lock(ctx, in, l)
}

func (m *Mount) lock(ctx context.Context, in *gofuse.LkIn, l fs.Lock) gofuse.Status {
	w := owner{l.Owner, l.Flock}
	if err := m.locks.awaitRelease(ctx, l.Ino, w); err != nil { // a new process may have the number of one that has ended
		return m.status("setlk", in.NodeId, err)
	}
	if l.Type != fs.Unlock { // noted first, so that a close that comes meanwhile lets go of it
		m.locks.record(l.Ino, w, in.Fh)
	}
	if err := m.guardWAL(ctx, l); err != nil {
		return m.status("setlk", in.NodeId, err)
	}
	return m.status("setlk", in.NodeId, m.setLock(ctx, l))
}

// setLock takes or lets go of a lock. Beside other mounts the file's content goes with it, as programs know it from one machine and from NFS: who gets a
// lock reads what was written under the one before.
func (m *Mount) setLock(ctx context.Context, l fs.Lock) error {
	if !m.shared() {
		return m.c.Meta().Lock(ctx, l)
	}
	var unpublished error
	if l.Type != fs.LockWrite { // one for reading may take the place of one for writing
		unpublished = m.c.Publish(ctx, l.Ino)
	}
	if l.Type == fs.Unlock { // in any case: full disks are not to keep others waiting
		return cmp.Or(m.c.Meta().Lock(ctx, l), unpublished)
	}
	if unpublished != nil {
		return unpublished
	}
	if err := m.c.Meta().Lock(ctx, l); err != nil {
		return err
	}
	m.c.Renew(ctx, l.Ino, m.cache.DropPages)
	return nil
}

// unlock lets go of all that an owner has locked of a file: the kernel leaves that to us when a descriptor is closed. If ctx ends while the cluster
// is away, it is done when that is back.
func (m *Mount) unlock(ctx context.Context, ino fs.Ino, w owner) {
	done, ok := m.locks.beginRelease(ino, w)
	if !ok {
		return
	}
	release := func() {
		defer done()
		l := fs.Lock{Ino: ino, Flock: w.flock, Owner: w.id, Type: fs.Unlock, End: fs.MaxSize}
		if err := m.setLock(m.ctx, l); err != nil {
			m.log.Error("at a close a lock could not be released, or what was written under it not be stored", "ino", ino, "err", err)
		}
	}
	if !m.remote() {
		release()
		return
	}
	go release()
	_ = m.locks.awaitRelease(ctx, ino, w) // nobody waits any more
}

// owner is an owner of locks.
type owner struct {
	id    uint64
	flock bool
}

// lockTable remembers who may hold locks, and through which handle the last one was taken.
type lockTable struct {
	mu        sync.Mutex
	m         map[fs.Ino]map[owner]uint64
	releasing map[ownerOf]chan struct{} // closed when their locks are released
}

type ownerOf struct {
	ino fs.Ino
	owner
}

func (t *lockTable) record(ino fs.Ino, w owner, fh uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.m == nil {
		t.m, t.releasing = make(map[fs.Ino]map[owner]uint64), make(map[ownerOf]chan struct{})
	}
	if t.m[ino] == nil {
		t.m[ino] = make(map[owner]uint64)
	}
	t.m[ino][w] = fh
}

// beginRelease removes an owner and tells whether it was there. Then done is to be called when its locks are released.
func (t *lockTable) beginRelease(ino fs.Ino, w owner) (done func(), ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.m[ino][w]; !ok {
		return nil, false
	}
	delete(t.m[ino], w)
	if len(t.m[ino]) == 0 {
		delete(t.m, ino)
	}
	k, end := ownerOf{ino, w}, make(chan struct{})
	t.releasing[k] = end
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.releasing[k] == end {
			delete(t.releasing, k)
		}
		close(end)
	}, true
}

// awaitRelease waits for that.
func (t *lockTable) awaitRelease(ctx context.Context, ino fs.Ino, w owner) error {
	t.mu.Lock()
	end := t.releasing[ownerOf{ino, w}]
	t.mu.Unlock()
	if end == nil {
		return nil
	}
	select {
	case <-end:
		return nil
	case <-ctx.Done():
		return fs.E("lock", fs.KindOf(ctx.Err()), "", ctx.Err())
	}
}

// ownersOf returns the owners that locked through a handle.
func (t *lockTable) ownersOf(ino fs.Ino, fh uint64) []owner {
	t.mu.Lock()
	defer t.mu.Unlock()
	var owners []owner
	for w, x := range t.m[ino] {
		if x == fh {
			owners = append(owners, w)
		}
	}
	return owners
}
