package disk

import (
	"io"
	"path"
	"syscall"
	"time"
)

// memFile is an open file of a Mem.
type memFile struct {
	m      *Mem
	n      *memNode
	name   string
	epoch  int
	write  bool
	closed bool // guarded by Mem.mu
}

// aliveLocked returns an error if the handle is closed or predates a crash.
func (f *memFile) aliveLocked(op string) error {
	if f.closed || f.epoch != f.m.epoch {
		return wrap(op, f.name, syscall.EBADF)
	}
	return nil
}

func (f *memFile) writableLocked(op string) error {
	if err := f.aliveLocked(op); err != nil {
		return err
	}
	if !f.write {
		return wrap(op, f.name, syscall.EBADF)
	}
	return nil
}

func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.aliveLocked("read"); err != nil {
		return 0, err
	}
	if off >= f.n.data.now.size {
		return 0, io.EOF
	}
	n := f.n.data.read(p, off)
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *memFile) ReadV(bufs [][]byte, off int64) error {
	for _, b := range bufs {
		if len(b) == 0 {
			continue
		}
		n, err := f.ReadAt(b, off)
		if err == io.EOF {
			return io.ErrUnexpectedEOF
		}
		if err != nil {
			return err
		}
		off += int64(n)
	}
	return nil
}

func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.writableLocked("write"); err != nil {
		return 0, err
	}
	if err := f.writeLocked(p, off); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (f *memFile) writeLocked(p []byte, off int64) error {
	if len(p) == 0 {
		return nil
	}
	if err := f.m.allocateLocked(f.n, off, off+int64(len(p))); err != nil {
		return err
	}
	f.n.data.write(p, off)
	f.n.modified = time.Now()
	return nil
}

func (f *memFile) WriteV(bufs [][]byte, off int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.writableLocked("write"); err != nil {
		return err
	}
	for _, b := range bufs {
		if err := f.writeLocked(b, off); err != nil {
			return err
		}
		off += int64(len(b))
	}
	return nil
}

func (f *memFile) Sync() error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.aliveLocked("sync"); err != nil {
		return err
	}
	f.m.syncs++
	f.n.data.sync()
	return nil
}

func (f *memFile) Truncate(size int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.writableLocked("truncate"); err != nil {
		return err
	}
	if size > f.n.data.now.size {
		return f.m.allocateLocked(f.n, f.n.data.now.size, size)
	}
	f.m.changeLocked(f.n, func() { f.n.data.resize(size) })
	return nil
}

func (f *memFile) Preallocate(off, n int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.writableLocked("preallocate"); err != nil {
		return err
	}
	return f.m.allocateLocked(f.n, off, off+n)
}

func (f *memFile) PunchHole(off, n int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.writableLocked("punch hole"); err != nil {
		return err
	}
	f.m.changeLocked(f.n, func() { f.n.data.punch(off, min(off+n, f.n.data.now.size)) })
	return nil
}

func (f *memFile) Stat() (Info, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.aliveLocked("stat"); err != nil {
		return Info{}, err
	}
	i := f.n.info(path.Base(f.name))
	if f.m.vanished {
		i.Links = 0
	}
	return i, nil
}

func (f *memFile) Close() error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.aliveLocked("close"); err != nil {
		return err
	}
	f.closed = true
	f.n.open--
	f.m.forgetLocked(f.n)
	return nil
}
