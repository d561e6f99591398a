package mount

import (
	"context"
	"errors"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/kept"
	"github.com/wakefs/wakefs/mount/device"
)

// keep gives a new mount to the keeper.
func (m *Mount) keep() error {
	number, err := deviceAt(m.o.Dir)
	if err != nil {
		return err
	}
	b := fs.AppendUint(nil, number)
	b = fs.AppendInt(b, m.wal.marker)
	b = fs.AppendUint(b, uint64(m.o.flags()))
	b = fs.AppendBool(b, true) // false in a record of release 0.4.0
	m.memory.Put(nil, kept.Mount, b)
	return m.kernel.Keep()
}

// Pause leaves the mount to the next process, and reports whether that is possible. The caller
// should then store the buffered writes, freeze the kept memory, and exit with the session open.
func (m *Mount) Pause() bool {
	if m.o.Keeper == nil || !m.o.Keeper.keeping.Link.Kept() {
		return false
	}
	select {
	case <-m.done:
		return false
	default:
	}
	if isUnmounted(m.o.Dir) {
		return false
	}
	m.kernel.Pause()
	return true
}

// Resume takes over the mount that o.Keeper has inherited. o.Client must have resumed its session,
// and must not run yet. If the kernel's side of the mount cannot go on, Resume stores the buffered
// writes, ends that mount, and returns nil without an error.
func Resume(ctx context.Context, o Options) (*Mount, error) {
	m := newMount(o)
	m.resumed = true
	if m.shared() { // the leader forgets the kernel's leases as soon as the client runs
		if err := fs.Sleep(ctx, time.Until(o.Keeper.dialed.Add(fs.LeaseTTL))); err != nil {
			return nil, err
		}
	}
	if err := m.restoreHandles(ctx); err != nil {
		return nil, err
	}
	m.locks.restore()
	kernel, err := m.resumeConnection()
	if err != nil {
		m.releaseAll()
		if o.Keeper.mounted && isUnmounted(o.Dir) {
			o.Keeper.drop()
			return nil, fs.Errorf("mount", fs.KindOther, o.Dir, "it was unmounted during the start; start again to mount it")
		}
		o.Keeper.endInherited(err)
		return nil, nil
	}
	m.connect(kernel)
	m.cache.Inherit()
	outdated := m.adoptHandles()
	m.serve()
	go func() {
		for ino := range outdated {
			m.cache.DropPages(ino)
		}
		m.cache.Run()
	}()
	return m, nil
}

func (m *Mount) resumeConnection() (*device.Conn, error) {
	records := m.memory.Inherit(kept.Mount)
	if len(records) != 1 {
		return nil, kept.Damaged("the mount")
	}
	d := fs.Decoder{B: records[0].Bytes()}
	previous, marker, flags := d.Uint(), d.Int(), d.Uint()
	if recent := d.Bool(); !recent && m.o.ReadOnlyToken {
		m.o.LocalLocks = true
	}
	m.o.Keeper.keeping.Restrictions &^= uintptr(flags) // those of settings, which may have changed
	number, err := deviceAt(m.o.Dir)
	if err == nil && number != previous {
		err = errors.New("it has been unmounted")
	}
	var kernel *device.Conn
	if err == nil {
		m.wal.marker = marker
		kernel, err = device.Resume(m, m.o.Dir, m.fuseOptions(), m.o.Keeper.keeping, m.log)
	}
	if err != nil {
		m.memory.Free(records[0])
	}
	return kernel, err
}

func (m *Mount) restoreHandles(ctx context.Context) error {
	cells := m.memory.Inherit(kept.Handle)
	for _, cell := range cells {
		r := decodeHandle(cell.Bytes())
		m.c.InheritWriter(r.process, r.ino)
	}
	var held []uint64
	for _, cell := range cells {
		r := decodeHandle(cell.Bytes())
		if r.state == heldFile {
			held = append(held, r.number)
		}
		o := &handle{record: cell}
		o.direct.Store(r.direct)
		o.writer.Store(r.writer)
		if r.flags&client.Append != 0 {
			o.appender.Store(r.writer)
		}
		var err error
		switch r.state {
		case openDir:
			o.dir = m.c.ReopenDir(r.ino)
		case openFile, heldFile:
			o.file, _, err = m.c.Reopen(ctx, r.ino, r.flags, false)
		}
		if r.state == lostFile || fs.KindOf(err) == fs.KindNotFound {
			o.lost = r.ino
			m.handles.keep(r.number, o)
		} else if err != nil {
			return err
		} else if o.file != nil {
			o.file.SetProcess(r.process)
			o.opener = r.opener
			o.abandoned.Store(r.abandoned)
		}
		m.handles.add(r.number, o)
		if r.uncached && o.file != nil {
			m.handles.markUncached(o)
		}
	}
	if err := m.restoreRetries(ctx); err != nil {
		return err
	}
	m.c.Reopened()

	for _, fh := range held { // the kernel does not repeat their release
		m.release(fh)
	}
	return nil
}

// adoptHandles prepares the restored handles for requests. It returns the files whose pages the
// kernel would go on using although they may be outdated.
func (m *Mount) adoptHandles() (outdated map[fs.Ino]bool) {
	outdated = map[fs.Ino]bool{}
	for _, o := range m.handles.all() {
		switch {
		case o.lost != 0:
			outdated[o.lost] = true
		case o.file != nil:
			m.cache.Reopened(o.file.Ino())
			if !m.direct {
				outdated[o.file.Ino()] = true
			}
		}
	}
	for k, fh := range m.locks.all() {
		if o := m.handles.get(fh); o != nil && o.ino() != k.ino {
			o.locksOthers.Store(true)
		}
	}
	m.releaseStrayLocks()
	return outdated
}

// releaseStrayLocks releases the locks of closed handles, which an outage had delayed.
func (m *Mount) releaseStrayLocks() {
	for k, fh := range m.locks.all() {
		if m.handles.get(fh) == nil {
			m.unlock(m.ctx, k.ino, k.owner)
		}
	}
}

// releaseAll does what the kernel would have asked for, had all programs been killed.
func (m *Mount) releaseAll() {
	for fh, o := range m.handles.all() {
		if o.writes() && o.writer.Load() != 0 && o.appender.Load() == 0 {
			o.file.BreakOff("its mount could not be resumed")
		}
		m.release(fh)
	}
	m.placeholders.Close(m.ctx)
	m.releaseStrayLocks()
	m.memory.Discard(kept.Grants)
}
