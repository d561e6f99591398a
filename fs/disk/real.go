package disk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// Real is a directory of the local file system.
type Real struct {
	dir  string   // immutable
	root *os.File // kept open to detect that the directory was replaced

	committedAt atomic.Int64 // see commitSoon; ns since the Unix epoch
}

var _ FS = (*Real)(nil)

// OpenReal opens an existing directory.
func OpenReal(dir string) (*Real, error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, wrap("open directory", dir, err)
	}
	root, err := os.OpenFile(abs, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, wrap("open directory", abs, err)
	}
	return &Real{dir: abs, root: root}, nil
}

// MakeReal opens a directory for writing. If it does not exist, MakeReal creates it durably, with
// mode 0700.
func MakeReal(dir string) (*Real, error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, wrap("make directory", dir, err)
	}
	if err := mkdirAll(abs); err != nil {
		return nil, wrap("make directory", abs, err)
	}
	switch err := unix.Faccessat(unix.AT_FDCWD, abs, unix.W_OK|unix.X_OK, unix.AT_EACCESS); {
	case errors.Is(err, unix.EROFS):
		return nil, fs.Errorf("write in", fs.KindReadOnly, abs, "its file system is mounted read-only")
	case errors.Is(err, unix.EACCES):
		return nil, fs.Errorf("write in", fs.KindAccess, abs,
			"it belongs to another user: `chown` it, or run this as that user")
	}
	return OpenReal(abs)
}

// Dir returns the directory's absolute path.
func (r *Real) Dir() string { return r.dir }

// Close closes the directory. Open files stay usable.
func (r *Real) Close() error { return wrap("close directory", r.dir, r.root.Close()) }

// withRoot calls f with the directory's descriptor, or fails if that is closed. A store that could
// not be closed on a failed disk still makes calls, and the number may by then be another file's.
func (r *Real) withRoot(f func(fd int) error) (err error) {
	conn, err := r.root.SyscallConn()
	if err != nil {
		return err
	}
	if closed := conn.Control(func(fd uintptr) { err = f(int(fd)) }); closed != nil {
		return closed
	}
	return err
}

func (r *Real) path(op, name string) (string, error) {
	c, err := clean(op, name)
	if err != nil {
		return "", err
	}
	return filepath.Join(r.dir, c), nil
}

// OpenFile implements FS.
func (r *Real) OpenFile(name string, flag Flag) (File, error) {
	p, err := r.path("open", name)
	if err != nil {
		return nil, err
	}
	how := os.O_RDONLY
	if flag&ReadWrite != 0 {
		how = os.O_RDWR
	}
	if flag&Create != 0 {
		how |= os.O_CREATE
	}
	if flag&Exclusive != 0 {
		how |= os.O_EXCL
	}
	if flag&Truncate != 0 {
		how |= os.O_TRUNC
	}
	if flag&Direct != 0 {
		how |= unix.O_DIRECT
	}
	var f *os.File
	if flag&Create != 0 {
		f, err = r.create(name, how)
	} else {
		f, err = os.OpenFile(p, how, 0o600)
	}
	if err != nil {
		return nil, wrap("open", name, err)
	}
	return &realFile{f: f, fd: int(f.Fd()), name: name}, nil
}

// create opens a file relative to the open root. Once a disk is unmounted, its path leads to the
// empty mount point, which must not get files that make it look like that disk.
func (r *Real) create(name string, how int) (*os.File, error) {
	var fd int
	err := retry(func() error {
		return r.withRoot(func(root int) (err error) {
			fd, err = unix.Openat(root, filepath.Clean(name), how|unix.O_CLOEXEC, 0o600)
			return err
		})
	})
	p := filepath.Join(r.dir, name)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: p, Err: err}
	}
	return os.NewFile(uintptr(fd), p), nil
}

// Rename implements FS.
func (r *Real) Rename(oldname, newname string) error {
	from, err := r.path("rename", oldname)
	if err != nil {
		return err
	}
	to, err := r.path("rename", newname)
	if err != nil {
		return err
	}
	return wrap("rename", oldname, os.Rename(from, to))
}

// Link implements FS.
func (r *Real) Link(oldname, newname string) error {
	from, err := r.path("link", oldname)
	if err != nil {
		return err
	}
	to, err := r.path("link", newname)
	if err != nil {
		return err
	}
	return wrap("link", newname, os.Link(from, to))
}

// Remove implements FS.
func (r *Real) Remove(name string) error {
	p, err := r.path("remove", name)
	if err != nil {
		return err
	}
	return wrap("remove", name, os.Remove(p))
}

// MkdirAll implements FS.
func (r *Real) MkdirAll(name string) error {
	p, err := r.path("mkdir", name)
	if err != nil {
		return err
	}
	// Never recreate the root: it existed when it was opened, so if it is missing the disk is gone.
	if err := r.Check(); err != nil {
		return err
	}
	return wrap("mkdir", name, os.MkdirAll(p, 0o700))
}

// ReadDir implements FS.
func (r *Real) ReadDir(name string) ([]Info, error) {
	p, err := r.path("list", name)
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(p)
	if err != nil {
		return nil, wrap("list", name, err)
	}
	list := make([]Info, 0, len(entries))
	for _, e := range entries {
		st, err := e.Info()
		if err != nil {
			if errors.Is(err, os.ErrNotExist) {
				continue // removed since the listing
			}
			return nil, wrap("list", name, err)
		}
		list = append(list, info(st))
	}
	return list, nil
}

// Stat implements FS.
func (r *Real) Stat(name string) (Info, error) {
	p, err := r.path("stat", name)
	if err != nil {
		return Info{}, err
	}
	st, err := os.Stat(p)
	if err != nil {
		return Info{}, wrap("stat", name, err)
	}
	return info(st), nil
}

// statBlock is the unit of st_blocks, in bytes.
const statBlock = 512

func info(st os.FileInfo) Info {
	i := Info{Name: st.Name(), Size: st.Size(), Dir: st.IsDir(), Modified: st.ModTime()}
	i.Special = !st.IsDir() && !st.Mode().IsRegular()
	if s, ok := st.Sys().(*syscall.Stat_t); ok {
		i.Links, i.Allocated = uint64(s.Nlink), s.Blocks*statBlock
	}
	return i
}

// SyncDir implements FS.
func (r *Real) SyncDir(name string) error {
	p, err := r.path("sync directory", name)
	if err != nil {
		return err
	}
	return wrap("sync directory", name, syncDir(p))
}

func syncDir(p string) error {
	d, err := os.Open(p)
	if err != nil {
		return err
	}
	err = d.Sync()
	if cerr := d.Close(); err == nil {
		err = cerr
	}
	return err
}

// mkdirAll creates a directory and its parents, and makes each durable by syncing its parent.
func mkdirAll(p string) error {
	if st, err := os.Stat(p); err == nil {
		if !st.IsDir() {
			return syscall.ENOTDIR
		}
		return nil
	}
	parent := filepath.Dir(p)
	if parent != p {
		if err := mkdirAll(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(p, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return syncDir(parent)
}

// Lock implements FS. It uses flock, which the kernel releases when the process exits, so a lock
// file left by a killed process does not block.
func (r *Real) Lock(name string) (io.Closer, error) {
	p, err := r.path("lock", name)
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(p, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, wrap("lock", name, err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		var holder [32]byte
		n, _ := f.ReadAt(holder[:], 0)
		f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, lockedBy(p, strings.TrimSpace(string(holder[:n])))
		}
		return nil, wrap("lock", name, err)
	}
	lock := fileLock{f}
	err = f.Truncate(0)
	if err == nil {
		_, err = f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	}
	// The process ID only serves error messages, so a full disk is no reason to fail.
	if err != nil && kindOf(err) != fs.KindNoSpace {
		lock.Close()
		return nil, wrap("lock", name, err)
	}
	return lock, nil
}

// fileLock is an open file that holds a lock.
type fileLock struct{ file *os.File }

// Close releases the lock. Closing the file alone would not do so while a child process, between
// its fork and its exec, has a copy of the descriptor.
func (l fileLock) Close() error {
	err := unix.Flock(int(l.file.Fd()), unix.LOCK_UN)
	return errors.Join(wrap("unlock", l.file.Name(), err), l.file.Close())
}

func lockedBy(name, pid string) error {
	if pid == "" {
		pid = "unknown"
	}
	return fs.Errorf("lock", fs.KindWouldBlock, name, "in use by process %s; stop it first", pid)
}

// Space implements FS.
func (r *Real) Space() (Space, error) {
	var st unix.Statfs_t
	if err := r.withRoot(func(fd int) error { return unix.Fstatfs(fd, &st) }); err != nil {
		return Space{}, wrap("statfs", r.dir, err)
	}
	unit := uint64(st.Frsize)
	used := st.Blocks - min(st.Bfree, st.Blocks)
	space := Space{Total: (used + st.Bavail) * unit, Free: st.Bavail * unit}
	return r.withinQuota(&st, space), nil
}

// Check implements FS.
func (r *Real) Check() error {
	var is, was unix.Stat_t
	if err := unix.Stat(r.dir, &is); err != nil {
		return fs.E("check disk", fs.KindUnavailable, r.dir, fmt.Errorf("the directory has vanished: %w", err))
	}
	if err := r.withRoot(func(fd int) error { return unix.Fstat(fd, &was) }); err != nil {
		return fs.E("check disk", fs.KindUnavailable, r.dir, err)
	}
	if is.Dev != was.Dev || is.Ino != was.Ino || was.Nlink == 0 {
		return fs.Errorf("check disk", fs.KindUnavailable, r.dir, "the directory was replaced by another")
	}
	return nil
}

// realFile is an open file of Real. f owns the descriptor; fd caches it for direct system calls
// that package os lacks.
type realFile struct {
	f    *os.File
	fd   int
	name string
}

func (f *realFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.f.ReadAt(p, off)
	if err != nil && err != io.EOF {
		err = wrap("read", f.name, err)
	}
	return n, err
}

func (f *realFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.f.WriteAt(p, off)
	return n, wrap("write", f.name, err)
}

func (f *realFile) Close() error { return wrap("close", f.name, f.f.Close()) }

func (f *realFile) Sync() error {
	return wrap("sync", f.name, retry(func() error { return unix.Fdatasync(f.fd) }))
}

func (f *realFile) Truncate(size int64) error {
	return wrap("truncate", f.name, retry(func() error { return unix.Ftruncate(f.fd, size) }))
}

func (f *realFile) Preallocate(off, n int64) error {
	err := retry(func() error { return unix.Fallocate(f.fd, 0, off, n) })
	if !errors.Is(err, unix.EOPNOTSUPP) {
		return wrap("preallocate", f.name, err)
	}
	st, err := f.Stat()
	if err != nil || st.Size >= off+n {
		return err
	}
	return f.Truncate(off + n)
}

func (f *realFile) PunchHole(off, n int64) error {
	return wrap("punch hole", f.name, retry(func() error {
		return unix.Fallocate(f.fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n)
	}))
}

func (f *realFile) Stat() (Info, error) {
	var st unix.Stat_t
	if err := unix.Fstat(f.fd, &st); err != nil {
		return Info{}, wrap("stat", f.name, err)
	}
	return Info{
		Name: filepath.Base(f.name), Size: st.Size, Dir: st.Mode&unix.S_IFMT == unix.S_IFDIR,
		Links: uint64(st.Nlink), Modified: modified(&st), Allocated: st.Blocks * statBlock,
	}, nil
}

func retry(call func() error) error {
	for {
		if err := call(); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// vectors recycles iovec arrays, so that vectored I/O does not allocate.
var vectors Freelist[[]unix.Iovec]

func (f *realFile) ReadV(bufs [][]byte, off int64) error {
	return f.vectored(unix.SYS_PREADV, "read", bufs, off)
}

func (f *realFile) WriteV(bufs [][]byte, off int64) error {
	return f.vectored(unix.SYS_PWRITEV, "write", bufs, off)
}
