// Package mount serves a wakefs file system to the kernel through FUSE.
//
// It is a thin layer that translates requests into calls of fs/client. Its only state mirrors what
// the kernel holds: handles, lock owners, and the contents of the kernel's caches, which package
// kcache keeps coherent. A FUSE node ID is the inode number.
//
// Writable handles use FOPEN_DIRECT_IO, so their data goes straight into the client's buffers.
// Read-only handles use the page cache and the kernel's read-ahead, and pages survive from one open
// to the next while the content is unchanged. Kernels before 6.6 cannot create shared mappings of
// direct handles, which SQLite's WAL and LMDB need, so there all handles use the page cache.
//
// The directories below hold the other ways to reach files: the S3 server (mount/s3) and the web
// console (cmd/wakefs/internal/console).
//
// Lock order: kcache's locks come before handles.mu. No mutex is held during a call of the client,
// or a notification that can wait for a request.
//
// Some races show to programs. The attributes of a file that was just created can reach other
// mounts 10 ms late. An open with O_CREAT that loses to another mount twice can get ESTALE. A lock
// can outlive its close if the release takes over 300 ms, and its unlock if the mount stalls for
// 1.5 s. A request fails with EIO once eight servers in a row have exited while serving it.
//
// # Requests
//
// Requests are not interrupted, because the Go runtime's signals alone would break close. Only
// waits for locks are.
//
// A file of up to 16 KiB is pushed into the page cache on open, so reading it takes two requests.
// The second is the FLUSH that releases the process's locks; with FOPEN_NOFLUSH they would last as
// long as a child has the descriptor. Locks are also released at the RELEASE of the handle that
// last took them, which covers OFD locks. With Options.LocalLocks, readers send no FLUSH.
//
// A directory is listed in inode order, and a position is derived from the entry's number and name.
// It stays valid across descriptors, removals and restarts, as an NFS server requires.
//
// The flags of each write decide whether it is synced (O_DSYNC) and where it goes (O_APPEND), since
// fcntl and RWF flags change them. An append's commit names the end of file that its writer saw,
// and the state machine moves it behind any concurrent append. A change clears setuid and setgid in
// the mount, which knows the caller, and file capabilities in the state machine.
//
// # Restarts
//
// With Options.Keeper, handles and lock owners are also recorded in kept memory, and the next
// process continues with Resume. A handle's number is the ID of the request that opened it.
//
// # Arrival
//
// FLUSH comes for every close of a descriptor, including dups and children's, and makes the file
// durable. RELEASE comes after the last close, and announces the file. No program waits for a
// RELEASE, so the mount must keep the order of arrivals itself; see order.go. The mount delays the
// release of a file that Samba has written or left empty; see samba.go.
package mount

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/kept"
	"github.com/wakefs/wakefs/mount/device"
	"github.com/wakefs/wakefs/mount/internal/kcache"
	"github.com/wakefs/wakefs/mount/internal/smbd"
)

// Options configure a mount. Client and Dir are required.
type Options struct {
	Client *client.Client
	Dir    string // the mount point, normally an empty directory
	Hides  bool   // allow a non-empty Dir, whose files the mount hides
	Log    *slog.Logger
	// Keeper, if set, makes the mount outlive the process. Client must use its memory.
	Keeper *Keeper

	// AllowOther gives access to users other than the mounting one. It is implied for root.
	AllowOther bool
	// Remote reports whether the cluster has nodes on other machines. During an outage, requests
	// then wait until the timeout Patience expires (0 means never) or the caller is killed. The
	// result may change from false to true. Nil means false.
	Remote   func() bool
	Patience time.Duration
	// Shared reports whether other mounts may change the file system. It must not block. If nil,
	// Remote is used instead.
	Shared func() bool
	// Suid and Dev enable setuid programs and device files, as a root file system needs. Only root
	// may set them.
	Suid, Dev bool
	// ReadOnly makes the kernel refuse all changes, and NoExec the execution of files.
	ReadOnly, NoExec bool
	// LocalLocks leaves file locks to the kernel. They then apply only within this mount, and cost
	// no request.
	LocalLocks bool
	// ReadOnlyToken says that the machine has one. Release 0.4.0 then used LocalLocks, and a mount
	// that is inherited from it cannot change that.
	ReadOnlyToken bool
	Debug         bool
	// Background limits the kernel's concurrent requests that no program waits for, such as those
	// of read-ahead. Each can take 1 MiB. The default is 64.
	Background int
	// Observe, if set, is called with the latency of each request that a program waited for. It is
	// called concurrently and must not block.
	Observe func(op string, took time.Duration)
	// Changes, if set, is told of each request that writes or changes something.
	Changes Progress
}

// Progress observes requests. Its methods are called concurrently, and must not block.
type Progress interface {
	Begin()
	End(advanced bool) // false if the request was canceled
}

// maxWrite is the maximum size of a read or write request, in bytes.
const maxWrite = 1 << 20

// readAheadKB is the kernel's read-ahead window, in KiB.
const readAheadKB = 8 << 10

// congestedAt is the number of background requests from which the kernel gives up reading ahead.
// One reader alone has two windows of them. Those beyond Options.Background wait in the kernel,
// which does not limit this number to that (process_init_limits in fs/fuse/inode.c).
const congestedAt = 48

// Mount is a mounted file system.
type Mount struct {
	gofuse.RawFileSystem
	o      Options
	c      *client.Client
	log    *slog.Logger
	kernel *device.Conn
	memory *kept.Memory // nil without a keeper

	direct  bool // handles may use FOPEN_DIRECT_IO; otherwise all I/O uses the page cache
	resumed bool // another process has served the kernel before

	cache   *kcache.Cache
	handles handles
	order   arrivalOrder
	names   fileNames
	retries retries
	locks   lockTable
	wal     walGuard
	pastDir atomic.Pointer[recentAttr] // see pastDirAttr
	threads threadGroups
	watched watchedProcesses
	unseen  atomic.Value // a string; see UnseenWriters

	placeholders *smbd.Placeholders

	// the parent of all requests; canceled when Close gives up on a remote mount
	ctx     context.Context
	cancel  context.CancelFunc
	closing sync.Once
	done    chan struct{} // closed when the connection to the kernel has ended
}

// New mounts the file system and waits until it serves requests. It replaces the dead mount of a
// killed process. Its errors explain what is wrong with the mount point or with FUSE, and how to
// fix it.
func New(o Options) (*Mount, error) {
	m := newMount(o)
	if err := m.o.prepare(); err != nil {
		return nil, err
	}
	root := os.Geteuid() == 0
	if !root && (o.Suid || o.Dev) {
		return nil, fs.Errorf("mount", fs.KindPermission, o.Dir, "only root can mount with setuid programs or device files")
	}
	kernel, err := m.openConnection()
	if root && (errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES)) {
		return nil, fs.Errorf("mount", fs.KindPermission, o.Dir,
			"root may not mount here: a container needs --device /dev/fuse --cap-add SYS_ADMIN "+
				"--security-opt apparmor=unconfined, and with SELinux --security-opt label=disable")
	}
	if err != nil {
		return nil, fs.Errorf("mount", fs.KindOther, o.Dir, "%w; %s", err, adviseOnRefusal(err))
	}
	if o.Keeper != nil {
		o.Keeper.dead = false
	}
	m.connect(kernel)
	m.serve()
	if err := kernel.Ready(); err != nil {
		_ = device.Unmount(o.Dir, true)
		return nil, fs.Errorf("mount", fs.KindOther, o.Dir, "the new mount is not responding: %w", err)
	}
	if err := raiseReadAhead(o.Dir); err != nil {
		m.log.Debug("read-ahead stays at the kernel's default", "err", err)
	}
	if o.Keeper != nil {
		if err := m.keep(); err != nil {
			o.Keeper.keeping.Link.Drop()
			return nil, errors.Join(err, device.Unmount(o.Dir, true))
		}
	}
	go m.cache.Run()
	return m, nil
}

func newMount(o Options) *Mount {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	m := &Mount{
		RawFileSystem: gofuse.NewDefaultRawFileSystem(),
		o:             o, c: o.Client, log: o.Log,
		direct: mapsDirect(), done: make(chan struct{}),
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.placeholders = smbd.NewPlaceholders(o.Log)
	m.handles.init()
	m.names.init()
	m.retries.byThread = make(map[uint32]*retry)
	m.wal.init()
	if o.Keeper != nil {
		m.memory = o.Keeper.Memory()
		m.handles.memory, m.locks.memory = m.memory, m.memory
	}
	return m
}

func (m *Mount) openConnection() (*device.Conn, error) {
	if m.o.Keeper != nil {
		return device.OpenKept(m, m.o.Dir, m.fuseOptions(), m.o.Keeper.keeping, m.log)
	}
	return device.Open(m, m.o.Dir, m.fuseOptions(), m.log)
}

func (m *Mount) fuseOptions() *gofuse.MountOptions {
	o, root := &m.o, os.Geteuid() == 0
	return &gofuse.MountOptions{
		AllowOther:           o.AllowOther || root,
		Options:              []string{"default_permissions"},
		DirectMountFlags:     o.flags(),
		FsName:               "wakefs",
		Name:                 "wakefs",
		MaxWrite:             maxWrite,
		MaxReadAhead:         readAheadKB << 10,
		MaxBackground:        cmp.Or(o.Background, 64),
		CongestionThreshold:  congestedAt,
		EnableLocks:          !o.LocalLocks,
		EnableAcl:            true,
		EnableSymlinkCaching: true,
		// When writes use the page cache, the kernel must not drop pages on a new mtime. It would
		// drop a page before its data has reached the mount, and then read the old data again.
		ExplicitDataCacheControl: !m.direct,
		// a fallback to fusermount cannot help, and would hide the kernel's error
		DirectMountStrict: root,
		Debug:             o.Debug,
		// Not CAP_ASYNC_DIO: the kernel would send the parts of a large append all at once, and they
		// would reach the end of the file in any order.
		ExtraCapabilities: gofuse.CAP_ATOMIC_O_TRUNC | gofuse.CAP_DONT_MASK |
			gofuse.CAP_HANDLE_KILLPRIV_V2 | gofuse.CAP_DIRECT_IO_ALLOW_MMAP | gofuse.CAP_HAS_RESEND |
			gofuse.CAP_EXPORT_SUPPORT | gofuse.CAP_SETXATTR_EXT,
	}
}

// connect prepares the mount for the requests of a kernel.
func (m *Mount) connect(kernel *device.Conn) {
	m.kernel, m.direct = kernel, m.direct && kernel.Offers(gofuse.CAP_DIRECT_IO_ALLOW_MMAP)
	m.cache = kcache.New(kernel, kcache.Host{
		AutoInvalidate: m.direct,
		CanExpire:      kernel.Offers(gofuse.CAP_HAS_EXPIRE_ONLY),
		Shared:         m.shared,
		Leased:         m.c.Caching,
		GetAttr:        m.c.GetAttr,
		ReadAt:         m.readAt,
		Revalidate:     func(ino fs.Ino, drop func(fs.Ino)) { m.c.Revalidate(m.ctx, ino, drop) },
		Readers:        m.handles.readers,
		Writers:        m.handles.writers,
		ReadsUncached:  m.handles.readsUncached,
		Memory:         m.memory,
	})
	kernel.OnAnswer(m.cache.Replied)
	kernel.OnRelease(m.expectRelease)
}

func (m *Mount) serve() {
	go func() {
		m.kernel.Serve()
		close(m.done)
	}()
}

// mapsDirect reports whether the kernel version supports shared mappings of FOPEN_DIRECT_IO
// handles. The capability in INIT is authoritative, but arrives too late for an option that older
// kernels need.
func mapsDirect() bool {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return false
	}
	return atLeast(unix.ByteSliceToString(u.Release[:]), 6, 6)
}

// atLeast reports whether a kernel release, such as 6.1.0-58-amd64, is major.minor or later.
func atLeast(release string, major, minor int) bool {
	var a, b int
	if n, _ := fmt.Sscanf(release, "%d.%d", &a, &b); n != 2 {
		return false
	}
	return a > major || a == major && b >= minor
}

// flags returns the flags for mount(2). Mounts are noatime, because each read would otherwise cost
// a metadata change.
func (o *Options) flags() uintptr {
	flags := uintptr(unix.MS_NOATIME)
	if !o.Suid {
		flags |= unix.MS_NOSUID
	}
	if !o.Dev {
		flags |= unix.MS_NODEV
	}
	if o.ReadOnly {
		flags |= unix.MS_RDONLY
	}
	if o.NoExec {
		flags |= unix.MS_NOEXEC
	}
	return flags
}

// shared reports whether other mounts may change the file system.
func (m *Mount) shared() bool {
	if m.o.Shared != nil {
		return m.o.Shared()
	}
	return m.remote()
}

// remote reports whether a request may have to wait for another machine.
func (m *Mount) remote() bool { return m.o.Remote != nil && m.o.Remote() }

// Done returns a channel that is closed once the file system is unmounted, by Close or otherwise.
func (m *Mount) Done() <-chan struct{} { return m.done }

// Close unmounts the file system. A busy mount is detached: it leaves the directory tree
// immediately, and is served until its last file is closed. If ctx ends first, Close logs a
// warning, and programs get errors. No write succeeds after Close, so Client.SyncAll misses none.
func (m *Mount) Close(ctx context.Context) error {
	var err error
	m.closing.Do(func() {
		m.placeholders.Close(ctx) // first, since a busy mount uses up ctx
		err = m.unmount(ctx)
		m.kernel.Refuse()
		m.releaseClosed(ctx)
		m.watched.close()
		m.cache.Close()
		if m.o.Keeper != nil {
			m.o.Keeper.keeping.Link.Drop()
		}
	})
	return err
}

func (m *Mount) unmount(ctx context.Context) error {
	select {
	case <-m.done: // already unmounted externally
		return nil
	default:
	}
	// After an unmount from outside, copies in other mount namespaces may keep the connection.
	if !isUnmounted(m.o.Dir) && device.Unmount(m.o.Dir, false) != nil {
		m.log.Warn("the mount has open files; detaching it", "dir", m.o.Dir)
		if err := device.Unmount(m.o.Dir, true); err != nil {
			return fs.Errorf("unmount", fs.KindOther, m.o.Dir, "%w; try `fusermount3 -uz %s`", err, m.o.Dir)
		}
	}
	select {
	case <-m.done:
	case <-ctx.Done():
		if m.remote() {
			m.cancel()
		}
		m.log.Warn("files that are still open in the mount will get errors", "dir", m.o.Dir)
	}
	return nil
}

// releaseClosed releases the files that were closed just before an unmount, which drops the RELEASE
// requests that are still queued. The end of the session would take such files for unfinished.
func (m *Mount) releaseClosed(ctx context.Context) {
	select {
	case <-m.done:
	default:
		return
	}

	for fh, o := range m.handles.all() {
		closed := o.writes() && o.flushed.Load() && isUnmounted(m.o.Dir) // and not merely aborted
		if closed && m.handles.remove(fh) != nil {
			m.releaseFile(ctx, o.file)
		}
	}
}

// raiseReadAhead raises the mount's read-ahead window, which the kernel otherwise limits to 128
// KiB.
func raiseReadAhead(dir string) error {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return err
	}
	path := fmt.Sprintf("/sys/class/bdi/%d:%d/read_ahead_kb", unix.Major(st.Dev), unix.Minor(st.Dev))
	return os.WriteFile(path, []byte(strconv.Itoa(readAheadKB)), 0)
}

// String implements gofuse.RawFileSystem.
func (m *Mount) String() string { return "wakefs" }
