package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
)

// A machineFS serves Plan.Watched of one sandbox read-only, and notes each write that it refuses.
// The kernel looks up each file anew, so a kept sandbox sees the machine's present files. It has
// its own connection and goroutine, because a path may hang, and the view must not.
type machineFS struct {
	fuse.RawFileSystem
	trees  []machineTree // the root's entries, named by their index
	device *os.File      // nil until it serves
	owner  fuse.Owner    // the kernel would itself refuse a write to the file of an unmapped user

	// Only the serving goroutine uses these.
	files   []machineFile // by node ID
	ids     map[machineFile]uint64
	cached  map[uint64]syscall.Timespec // by node ID: its last change before the kernel read it
	handles map[uint64]machineHandle

	waiting sync.Map // the IDs of the requests for a lock that no signal has interrupted

	mu      sync.Mutex // a leaf lock
	refused []refusedWrite
}

// A machineTree is a detached, read-only mount of a path.
type machineTree struct {
	path string
	fd   int
}

// A machineFile is a path in a tree. A file that replaces another is a new one.
type machineFile struct {
	tree      int
	below     string // "." for the tree itself
	ino, kind uint64
}

// A machineHandle is an open file and its node ID.
type machineHandle struct {
	*os.File
	id uint64
}

// A refusedWrite is a change that a program has tried. isNeeded is false if programs do without it.
type refusedWrite struct {
	path     string
	isNeeded bool
	isLog    bool // SQLite has tried to create the log of a database in WAL mode
}

// serve starts to answer on a connection. fail ends the program with an error.
func (m *machineFS) serve(fd int, plan *sandboxinit.Plan, fail func(error)) {
	m.RawFileSystem, m.device = fuse.NewDefaultRawFileSystem(), os.NewFile(uintptr(fd), "fuse")
	m.owner, m.files = fuse.Owner{Uid: uint32(plan.UID), Gid: uint32(plan.UID)}, make([]machineFile, fuse.FUSE_ROOT_ID+1)
	m.ids, m.cached = map[machineFile]uint64{}, map[uint64]syscall.Timespec{}
	m.handles = map[uint64]machineHandle{}

	go onOwnThread(func() {
		defer m.release()
		if err := takeRightsOf(plan); err != nil {
			fail(&SandboxError{fmt.Errorf("take the rights of its user: %w", err)})
			return
		}

		protocol := newProtocol(m, fuse.CAP_FLOCK_LOCKS|fuse.CAP_POSIX_LOCKS, func(any) fuse.Status { return fuse.EIO })
		answer := func(b *fuseBuffers, n int) []byte { return b.handle(protocol, n) }
		// After an error, the program gets ENOTCONN.
		_ = serveFUSE(m.device, answer, func(unique uint64) { m.waiting.Delete(unique) })
	})
}

// onOwnThread runs f on a thread that ends with it. The main thread cannot, so it is not used.
func onOwnThread(f func()) {
	runtime.LockOSThread()
	if unix.Gettid() != os.Getpid() {
		f()
		return
	}

	defer runtime.UnlockOSThread()
	hasThread := make(chan struct{})
	go onOwnThread(func() {
		close(hasThread)
		f()
	})
	<-hasThread
}

// takeRightsOf lets this thread open only the files that the program of a sandbox could.
func takeRightsOf(plan *sandboxinit.Plan) error {
	if !plan.UserNS {
		if err := errors.Join(unix.Setgroups(nil), unix.Setfsgid(plan.UID), unix.Setfsuid(plan.UID)); err != nil {
			return err
		}
		if now, _ := unix.SetfsuidRetUid(-1); now != plan.UID { // setfsuid(2) reports no error
			return unix.EPERM
		}
	}
	var none [2]unix.CapUserData
	return unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0])
}

func (m *machineFS) release() {
	m.device.Close()
	for _, f := range m.handles {
		f.Close()
	}
	for _, tree := range m.trees {
		unix.Close(tree.fd)
	}
}

// end fails the requests that hang, which would keep their processes from ending.
func (m *machineFS) end() {
	if m.device == nil {
		m.release()
		m.trees = nil
	}
	m.device.Close() // the goroutine releases the rest
}

// open opens a file. No symbolic link is followed: the program's kernel does that, in its sandbox.
func (m *machineFS) open(f machineFile, flags int) (*os.File, error) {
	fd, err := m.trees[f.tree].fd, error(nil)
	if f.below == "." { // it may be no directory
		fd, err = unix.Open(fmt.Sprint("/proc/self/fd/", fd), flags|unix.O_CLOEXEC, 0)
	} else {
		const resolve = unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS
		fd, err = unix.Openat2(fd, f.below, &unix.OpenHow{Flags: uint64(flags | unix.O_NOFOLLOW | unix.O_CLOEXEC), Resolve: resolve})
	}
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), fmt.Sprint("/proc/self/fd/", fd)), nil
}

// use calls look with a descriptor that only stands for a file.
func (m *machineFS) use(f machineFile, look func(fd int) error) fuse.Status {
	file, err := m.open(f, unix.O_PATH)
	if err == nil {
		defer file.Close()
		err = look(int(file.Fd()))
	}
	return fuse.ToStatus(err)
}

// machineTimeout is how long the kernel may cache what a new lookup of a file does not depend on.
// It is also the coarsest unit of a file system's times.
const machineTimeout = 2 * time.Second

func (m *machineFS) Lookup(_ <-chan struct{}, h *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	f := m.files[h.NodeId]
	f.below = path.Join(f.below, name)
	if h.NodeId == fuse.FUSE_ROOT_ID { // only the init process gets here
		f.tree, _ = strconv.Atoi(name)
		f.below = "."
	}

	var st syscall.Stat_t
	if status := m.use(f, func(fd int) error { return syscall.Fstat(fd, &st) }); !status.Ok() {
		return status
	}
	f.ino, f.kind = st.Ino, uint64(st.Mode&unix.S_IFMT)
	if m.ids[f] == 0 {
		m.ids[f], m.files = uint64(len(m.files)), append(m.files, f)
	}

	out.FromStat(&st)
	out.NodeId, out.Ino, out.Owner = m.ids[f], m.ids[f], m.owner
	if f.kind == unix.S_IFDIR { // its node stands for a path, and so for a directory that replaces it
		out.SetEntryTimeout(machineTimeout)
	} else if f.below != "." { // each use of its path renews these
		out.SetAttrTimeout(machineTimeout)
	}
	return fuse.OK
}

func (m *machineFS) GetAttr(_ <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) (status fuse.Status) {
	st := syscall.Stat_t{Mode: unix.S_IFDIR | 0o555}
	if open, ok := m.handles[in.Fh()]; ok { // it may have lost its name
		status = fuse.ToStatus(syscall.Fstat(int(open.Fd()), &st))
	} else if in.NodeId != fuse.FUSE_ROOT_ID {
		status = m.use(m.files[in.NodeId], func(fd int) error { return syscall.Fstat(fd, &st) })
	}

	out.FromStat(&st)
	out.Ino, out.Owner = in.NodeId, m.owner
	return status
}

func (m *machineFS) Readlink(_ <-chan struct{}, h *fuse.InHeader) (target []byte, status fuse.Status) {
	target = make([]byte, maxPath)
	status = m.use(m.files[h.NodeId], func(fd int) error {
		n, err := unix.Readlinkat(fd, "", target)
		target = target[:max(n, 0)]
		return err
	})
	return target, status
}

func (m *machineFS) Access(_ <-chan struct{}, in *fuse.AccessIn) fuse.Status {
	if in.Mask&unix.W_OK != 0 {
		return m.refuse(in.NodeId, "", false)
	}
	return m.use(m.files[in.NodeId], func(fd int) error { return unix.Faccessat2(fd, "", in.Mask, unix.AT_EMPTY_PATH|unix.AT_EACCESS) })
}

// Open grants reading and writing together, so that SQLite, which asks for both whatever it does,
// is refused only when it writes.
func (m *machineFS) Open(_ <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	f, mode := m.files[in.NodeId], in.Flags&unix.O_ACCMODE
	if mode == unix.O_WRONLY || (mode == unix.O_RDWR && isDispensable(f.below)) {
		return m.refuse(in.NodeId, "", true)
	}

	file, err := m.open(f, unix.O_RDONLY|unix.O_NONBLOCK) // a named pipe may have replaced it
	if err != nil {
		return fuse.ToStatus(err)
	}
	out.Fh = uint64(file.Fd()) + 1
	m.handles[out.Fh] = machineHandle{file, in.NodeId}
	if !m.hasChanged(m.handles[out.Fh]) && mode == unix.O_RDONLY {
		out.OpenFlags = fuse.FOPEN_KEEP_CACHE
	}
	return fuse.OK
}

// hasChanged reports whether the kernel must drop the pages of a file, and takes that as done.
func (m *machineFS) hasChanged(h machineHandle) bool {
	var st syscall.Stat_t
	if syscall.Fstat(int(h.Fd()), &st) == nil && m.cached[h.id] == st.Ctim {
		return false
	}

	delete(m.cached, h.id)
	if time.Since(time.Unix(st.Ctim.Unix())) > machineTimeout { // or a change may keep that time
		m.cached[h.id] = st.Ctim
	}
	return true
}

// After ENOSYS the kernel no longer asks at each close.
func (m *machineFS) Flush(<-chan struct{}, *fuse.FlushIn) fuse.Status { return fuse.ENOSYS }

func (m *machineFS) Read(_ <-chan struct{}, in *fuse.ReadIn, buf []byte) (fuse.ReadResult, fuse.Status) {
	n, err := m.handles[in.Fh].ReadAt(buf[:in.Size], int64(in.Offset))
	if err != nil && err != io.EOF {
		return nil, fuse.ToStatus(err)
	}
	return fuse.ReadResultData(buf[:n]), fuse.OK
}

func (m *machineFS) OpenDir(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	return m.Open(cancel, in, out)
}

func (m *machineFS) ReadDir(_ <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	dir := m.handles[in.Fh]
	if _, err := dir.Seek(int64(in.Offset), io.SeekStart); err != nil {
		return fuse.ToStatus(err)
	}

	buf := make([]byte, in.Size)
	n, err := unix.Getdents(int(dir.Fd()), buf)
	for buf = buf[:max(n, 0)]; len(buf) > 0; {
		var e fuse.DirEntry
		buf = buf[e.Parse(buf):]
		if !out.AddDirEntry(e) {
			break
		}
	}
	return fuse.ToStatus(err)
}

func (m *machineFS) Release(_ <-chan struct{}, in *fuse.ReleaseIn) { m.ReleaseDir(in) }

func (m *machineFS) ReleaseDir(in *fuse.ReleaseIn) {
	m.handles[in.Fh].Close()
	delete(m.handles, in.Fh)
}

func (m *machineFS) StatFs(<-chan struct{}, *fuse.InHeader, *fuse.StatfsOut) fuse.Status {
	return fuse.OK
}

// refuse notes a change to a node, or to a name in it.
func (m *machineFS) refuse(id uint64, name string, isNeeded bool) fuse.Status {
	f := m.files[id]
	below := path.Join(f.below, name)
	r := refusedWrite{path.Join(m.trees[f.tree].path, below), isNeeded && !isDispensable(below), false}
	if database, ok := strings.CutSuffix(below, "-wal"); ok && name != "" && !isDispensable(database) {
		r.isLog = m.has(f.tree, database) && !m.has(f.tree, below)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.refused) < maxMissed || ((r.isNeeded || r.isLog) && len(m.refused) < 2*maxMissed) {
		m.refused = append(m.refused, r)
	}
	return fuse.EROFS
}

func (m *machineFS) has(tree int, below string) bool {
	return m.use(machineFile{tree: tree, below: below}, func(int) error { return nil }).Ok()
}

// takeRefused returns the first writes that were refused since its last call.
func (m *machineFS) takeRefused() (refused []refusedWrite) {
	m.mu.Lock()
	defer m.mu.Unlock()
	refused, m.refused = m.refused, nil
	return refused
}

func (m *machineFS) Write(_ <-chan struct{}, in *fuse.WriteIn, _ []byte) (uint32, fuse.Status) {
	return 0, m.refuse(in.NodeId, "", true)
}

func (m *machineFS) SetAttr(_ <-chan struct{}, in *fuse.SetAttrIn, _ *fuse.AttrOut) fuse.Status {
	return m.refuse(in.NodeId, "", in.Valid&fuse.FATTR_SIZE != 0)
}

// Mknod also serves for Create, which is not implemented.
func (m *machineFS) Mknod(_ <-chan struct{}, in *fuse.MknodIn, name string, _ *fuse.EntryOut) fuse.Status {
	return m.refuse(in.NodeId, name, true)
}

func (m *machineFS) Mkdir(_ <-chan struct{}, in *fuse.MkdirIn, name string, _ *fuse.EntryOut) fuse.Status {
	return m.refuse(in.NodeId, name, true)
}

func (m *machineFS) Symlink(_ <-chan struct{}, h *fuse.InHeader, _, name string, _ *fuse.EntryOut) fuse.Status {
	return m.refuse(h.NodeId, name, true)
}

func (m *machineFS) Link(_ <-chan struct{}, in *fuse.LinkIn, name string, _ *fuse.EntryOut) fuse.Status {
	return m.refuse(in.NodeId, name, true)
}

func (m *machineFS) Rename(_ <-chan struct{}, in *fuse.RenameIn, name, _ string) fuse.Status {
	return m.refuse(in.NodeId, name, true)
}

func (m *machineFS) Unlink(_ <-chan struct{}, h *fuse.InHeader, name string) fuse.Status {
	return m.refuse(h.NodeId, name, true)
}

func (m *machineFS) Rmdir(_ <-chan struct{}, h *fuse.InHeader, name string) fuse.Status {
	return m.refuse(h.NodeId, name, true)
}
