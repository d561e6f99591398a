package mount

import (
	"cmp"
	"context"
	"sync"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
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

// lockFreeWithin is the time allowed for an uncontended lock. Only a longer wait starts a goroutine
// that watches for interrupts.
const lockFreeWithin = 10 * time.Millisecond

// SetLkw implements gofuse.RawFileSystem. It waits until the lock is granted, a signal interrupts
// the caller, or the mount is gone.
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
	if failed := m.handleStatus("setlk", in.Fh); !failed.Ok() && l.Type != fs.Unlock {
		return failed
	}
	m.endRecord(in.Fh)
	w := owner{l.Owner, l.Flock}
	// a new process may reuse the owner ID of one that has exited
	if err := m.locks.awaitRelease(ctx, l.Ino, w); err != nil {
		m.finishUnlock(ctx, l)
		return m.status("setlk", in.NodeId, err)
	}
	if l.Type != fs.Unlock { // record it first, so that a concurrent close releases it
		m.locks.record(l.Ino, w, in.Fh)
	}
	if err := m.guardWAL(ctx, in.Fh, l); err != nil {
		return m.status("setlk", in.NodeId, err)
	}
	l.Keep = m.shared() // the program may well lock again; a close ends that
	if err := m.changeLock(ctx, l); err != nil {
		m.finishUnlock(ctx, l)
		return m.status("setlk", in.NodeId, err)
	}
	// Even an unlock reports a failure, since the program may have read or written without the lock.
	failed := m.handleStatus("setlk", in.Fh)
	if l.Type == fs.Unlock {
		return failed
	}
	if failed.Ok() {
		failed = m.status("setlk", in.NodeId, m.checkSize(in))
	}
	if failed.Ok() {
		return gofuse.OK
	}
	l.Type = fs.Unlock
	if err := m.setLock(ctx, l); err != nil {
		m.finishUnlock(ctx, l)
		return m.status("setlk", in.NodeId, err)
	}
	return failed
}

// changeLock is setLock for a program's request. As in Linux, a shared flock ends if its conversion
// is refused. Two holders who both try again and again would otherwise never succeed.
func (m *Mount) changeLock(ctx context.Context, l fs.Lock) error {
	err := m.setLock(ctx, l)
	if !l.Flock {
		return err
	}

	isShared := err == nil && l.Type == fs.LockRead
	wasShared := m.locks.swapShared(l.Ino, owner{l.Owner, l.Flock}, isShared)
	isRefused := l.Type == fs.LockWrite && fs.KindOf(err) == fs.KindWouldBlock
	if !wasShared || !isRefused {
		return err
	}

	l.Type = fs.Unlock
	if err := m.setLock(ctx, l); err != nil {
		m.finishUnlock(ctx, l)
		return err
	}
	return err
}

// checkSize makes the kernel see what other sessions have appended to a file that has just been
// locked. The lock is granted, so a signal does not interrupt this.
func (m *Mount) checkSize(in *gofuse.LkIn) error {
	if !m.cache.DoubtsSize(fs.Ino(in.NodeId)) || m.handles.file(in.Fh) == nil {
		return nil
	}
	ctx := m.ctx
	if m.remote() {
		timeout := m.newRequestTimeout(in.Pid)
		defer timeout.end()
		ctx = timeout.ctx
	}
	err := m.cache.CheckSize(ctx, fs.Ino(in.NodeId))
	if fs.KindOf(err) == fs.KindNotFound { // a deleted file can still be locked
		return nil
	}
	return err
}

// finishUnlock repeats a failed unlock in the background, if its caller has stopped waiting for the
// cluster. Programs do not repeat an unlock themselves.
func (m *Mount) finishUnlock(ctx context.Context, l fs.Lock) {
	if l.Type != fs.Unlock || ctx.Err() == nil {
		return
	}
	done := m.locks.beginUnlock(l.Ino, owner{l.Owner, l.Flock})
	go func() {
		defer done()
		m.releaseLock(l)
	}()
}

// releaseLock makes an unlock whose error no program can be told.
func (m *Mount) releaseLock(l fs.Lock) {
	if err := m.setLock(m.ctx, l); err != nil && fs.KindOf(err) != fs.KindLockLost {
		m.log.Error("could not release a lock, or store the data written under it", "ino", l.Ino, "err", err)
	}
}

// setLock takes or releases a lock. Locks also keep the content coherent, as on a local file system
// or NFS: the holder of a lock reads what was written under the previous one.
//
// A sole mount revalidates too, because the previous holder's mount may just have left. Its writes
// may stay buffered, because the node commits them before it admits another mount.
func (m *Mount) setLock(ctx context.Context, l fs.Lock) error {
	var unpublished error
	if l.Type != fs.LockWrite && m.shared() { // a read lock may be a downgrade from a write lock
		unpublished = m.c.Publish(ctx, l.Ino)
	}
	if unpublished != nil && ctx.Err() != nil { // the commit goes on, and needs the lock
		return unpublished
	}
	if l.Type == fs.Unlock { // unlock even after an error: full disks must not block other lockers
		return cmp.Or(m.c.Meta().Lock(ctx, l), unpublished)
	}
	if unpublished != nil {
		return unpublished
	}
	if err := m.c.Meta().Lock(ctx, l); err != nil {
		return err
	}
	m.c.Revalidate(ctx, l.Ino, m.cache.DropPages)
	return nil
}

// unlock releases all of an owner's locks on a file, which the kernel leaves to the mount when a
// descriptor is closed. If ctx ends during an outage, the release completes in the background.
func (m *Mount) unlock(ctx context.Context, ino fs.Ino, w owner) {
	done, ok := m.locks.beginRelease(ino, w)
	if !ok {
		return
	}
	release := func() {
		defer done()
		m.releaseLock(fs.Lock{Ino: ino, Flock: w.flock, Owner: w.id, Type: fs.Unlock, End: fs.MaxSize})
	}
	if !m.remote() {
		release()
		return
	}
	go release()
	_ = m.locks.awaitRelease(ctx, ino, w) // fails only if the caller has stopped waiting
}

// announceTimeout limits how long a close waits for announceClose during an outage.
const announceTimeout = time.Second

// announceClose tells the leader that the locks taken through a handle may be about to end. They do
// at RELEASE, for which close(2) does not wait, so a lock would otherwise seem to outlive its
// close.
func (m *Mount) announceClose(ctx context.Context, ino fs.Ino, fh uint64) {
	for _, w := range m.locks.ownersOf(ino, fh) {
		ctx, cancel := context.WithTimeout(ctx, announceTimeout)
		err := m.c.Meta().Lock(ctx, fs.Lock{Ino: ino, Flock: w.flock, Owner: w.id, Type: fs.LockClosing})
		cancel()
		if err != nil { // RELEASE ends the lock all the same
			m.log.Debug("could not announce the close of a locked file", "ino", ino, "err", err)
			return
		}
	}
}

// owner identifies the holder of POSIX locks or of a flock.
type owner struct {
	id    uint64
	flock bool
}

// lockTable tracks the owners that may hold locks, and the handle through which each last locked.
type lockTable struct {
	memory *kept.Memory // may be nil; immutable

	mu        sync.Mutex
	m         map[fs.Ino]map[owner]lastLock
	releasing map[ownerOf]chan struct{} // closed once the owner's locks are released
}

type lastLock struct {
	fh     uint64
	record *kept.Cell // nil without a keeper
	shared bool       // this process has granted the owner a shared flock
}

type ownerOf struct {
	ino fs.Ino
	owner
}

func (t *lockTable) record(ino fs.Ino, w owner, fh uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.m == nil {
		t.m = make(map[fs.Ino]map[owner]lastLock)
	}
	if t.m[ino] == nil {
		t.m[ino] = make(map[owner]lastLock)
	}
	last := t.m[ino][w]
	if t.memory != nil && last.fh != fh {
		last.record = t.memory.Put(last.record, kept.LockOwner, encodeOwner(ino, w, fh))
	}
	last.fh = fh
	t.m[ino][w] = last
}

// swapShared records whether an owner has a shared flock, and reports whether it had one.
func (t *lockTable) swapShared(ino fs.Ino, w owner, shared bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	last, known := t.m[ino][w]
	if known {
		t.m[ino][w] = lastLock{last.fh, last.record, shared}
	}
	return last.shared
}

// all returns the owners and their handles.
func (t *lockTable) all() map[ownerOf]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := map[ownerOf]uint64{}
	for ino, owners := range t.m {
		for w, last := range owners {
			all[ownerOf{ino, w}] = last.fh
		}
	}
	return all
}

// beginRelease removes an owner and reports whether it was present. If so, the caller must call
// done after releasing its locks.
func (t *lockTable) beginRelease(ino fs.Ino, w owner) (done func(), ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last, ok := t.m[ino][w]
	if !ok {
		return nil, false
	}
	delete(t.m[ino], w)
	if len(t.m[ino]) == 0 {
		delete(t.m, ino)
	}
	return t.beginLocked(ownerOf{ino, w}, last.record), true
}

// beginUnlock makes an owner's next requests wait until done is called.
func (t *lockTable) beginUnlock(ino fs.Ino, w owner) (done func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.beginLocked(ownerOf{ino, w}, nil)
}

// beginLocked begins a release. done waits for the owner's earlier ones, and frees record.
func (t *lockTable) beginLocked(k ownerOf, record *kept.Cell) (done func()) {
	if t.releasing == nil {
		t.releasing = make(map[ownerOf]chan struct{})
	}
	earlier, end := t.releasing[k], make(chan struct{})
	t.releasing[k] = end
	return func() {
		if earlier != nil {
			<-earlier
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.releasing[k] == end {
			delete(t.releasing, k)
		}
		t.memory.Free(record)
		close(end)
	}
}

// awaitRelease waits until any release of the owner's locks has completed.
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
		if x.fh == fh {
			owners = append(owners, w)
		}
	}
	return owners
}
