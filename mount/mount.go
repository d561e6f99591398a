// Package mount serves a wakefs file system to the kernel through FUSE.
//
// It is thin: it translates requests into calls of fs/client and keeps no state of
// its own but what the kernel holds on to: handles, locks by handle, and what it was last told of an
// inode. The node ID of the kernel is the inode number.
//
// Handles that may write get FOPEN_DIRECT_IO, their bytes go straight into the client's
// buffer; handles that only read use the page cache, which is kept from open to open while the
// content is the same. Kernels before 6.6 cannot map such handles shared, as SQLite's WAL and LMDB do: there the page
// cache is for all. What other sessions change is invalidated by a goroutine of its own,
// never by a request's handler: an invalidation waits for the kernel's locks, which requests hold.
//
// Lock order: a nodeShard comes before handles.mu and replies.mu. No mutex is held during a call of
// the client, or one of the kernel that can wait for a request.
package mount

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/device"
	"github.com/wakefs/wakefs/mount/internal/kcache"
)

// Options configure a mount. Client and Dir are required.
type Options struct {
	Client *client.Client
	Dir    string // the mount point: an empty directory
	Hides  bool   // or one that may have files, which are hidden
	Log    *slog.Logger

	// AllowOther lets other users than the mounting one in. Default: when mounted by root.
	AllowOther bool
	// Remote is for a mount of a cluster that is elsewhere: requests wait while it does not answer, for as long as Patience says (0: for
	// ever) or until the caller is killed. It may become so. Nil: never.
	Remote   func() bool
	Patience time.Duration
	// Shared tells whether other mounts may change what this one shows. It must not block. Nil: with Remote always, else never.
	Shared func() bool
	// Suid and Dev let setuid programs and device files on the mount work, as a root directory needs it. Root only.
	Suid, Dev bool
	// LocalLocks leaves locks to the kernel: they hold for the programs of this mount, and cost no request.
	LocalLocks bool
	Debug      bool
	// Observe, if set, is told of each request that a program waited for, and how long it took. It is called by many
	// goroutines at once and is not to block.
	Observe func(op string, took time.Duration)
}

// maxWrite is the most bytes of one read or write request.
const maxWrite = 1 << 20

// readAheadKB is how far the kernel reads ahead, KiB.
const readAheadKB = 8 << 10

// Mount is a mounted file system.
type Mount struct {
	gofuse.RawFileSystem
	o      Options
	c      *client.Client
	log    *slog.Logger
	kernel *device.Conn

	direct bool // handles may have FOPEN_DIRECT_IO; else everything goes through the page cache

	cache   *kcache.Cache
	handles handles
	locks   lockTable
	wal     walGuard

	ctx     context.Context // of all that is done for the kernel; of a distant mount it ends when nobody is to wait any more
	cancel  context.CancelFunc
	closing sync.Once
	done    chan struct{} // closed when the kernel has let go
}

// New mounts the file system and returns when it answers. Errors say what is wrong
// with the mount point or with FUSE and what to do.
func New(o Options) (*Mount, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if err := o.Check(); err != nil {
		return nil, err
	}
	root := os.Geteuid() == 0
	if !root && (o.Suid || o.Dev) {
		return nil, fs.Errorf("mount", fs.KindPermission, o.Dir, "only root can mount with setuid programs or device files")
	}
	m := &Mount{
		RawFileSystem: gofuse.NewDefaultRawFileSystem(),
		o:             o, c: o.Client, log: o.Log,
		direct: mapsDirect(), done: make(chan struct{}),
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.handles.init()
	m.wal.init()
	kernel, err := device.Open(m, o.Dir, &gofuse.MountOptions{
		AllowOther:           o.AllowOther || root,
		Options:              options(root),
		DirectMountFlags:     o.flags(),
		FsName:               "wakefs",
		Name:                 "wakefs",
		MaxWrite:             maxWrite,
		MaxReadAhead:         readAheadKB << 10,
		MaxBackground:        64,
		EnableLocks:          !o.LocalLocks,
		EnableAcl:            true,
		EnableSymlinkCaching: true,
		// With the page cache for all, the kernel must not drop pages because mtime changed: it lets go of one before the bytes
		// written to it have arrived here, and would read the old ones again.
		ExplicitDataCacheControl: !m.direct,
		DirectMountStrict:        root, // fusermount could do no more, and would hide what the kernel says
		Debug:                    o.Debug,
		ExtraCapabilities: gofuse.CAP_ATOMIC_O_TRUNC | gofuse.CAP_DONT_MASK | gofuse.CAP_ASYNC_DIO |
			gofuse.CAP_HANDLE_KILLPRIV_V2 | gofuse.CAP_DIRECT_IO_ALLOW_MMAP | gofuse.CAP_HAS_RESEND | gofuse.CAP_EXPORT_SUPPORT | gofuse.CAP_SETXATTR_EXT,
	}, o.Log)
	if root && (errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES)) {
		return nil, fs.Errorf("mount", fs.KindPermission, o.Dir,
			"root may not mount here: a container needs --device /dev/fuse --cap-add SYS_ADMIN --security-opt apparmor=unconfined")
	}
	if err != nil {
		return nil, fs.Errorf("mount", fs.KindOther, o.Dir, "%w; is FUSE there (modprobe fuse), and may this user mount (package fuse3)?", err)
	}
	m.kernel, m.direct = kernel, m.direct && kernel.Offers(gofuse.CAP_DIRECT_IO_ALLOW_MMAP)
	m.cache = kcache.New(kernel, kcache.Host{
		AutoInvalidate: m.direct,
		Shared:         m.shared,
		Leased:         m.c.Keeps,
		GetAttr:        m.c.GetAttr,
		Readers:        m.handles.readers,
		Writers:        m.handles.writers,
	})
	kernel.OnAnswer(m.cache.Replied)
	go func() {
		kernel.Serve()
		close(m.done)
	}()
	if err := kernel.Ready(); err != nil {
		_ = device.Unmount(o.Dir, true)
		return nil, fs.Errorf("mount", fs.KindOther, o.Dir, "the kernel does not answer: %w", err)
	}
	if err := raiseReadAhead(o.Dir); err != nil {
		m.log.Debug("read-ahead stays at the kernel's default", "err", err)
	}
	go m.cache.Run()
	return m, nil
}

// mapsDirect tells whether the kernel is new enough to map files shared whose handles have FOPEN_DIRECT_IO. What
// it says at INIT is final, but comes after the options, one of which an older one needs.
func mapsDirect() bool {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return false
	}
	return atLeast(unix.ByteSliceToString(u.Release[:]), 6, 6)
}

// atLeast compares a kernel's release, such as 6.1.0-58-amd64.
func atLeast(release string, major, minor int) bool {
	var a, b int
	if n, _ := fmt.Sscanf(release, "%d.%d", &a, &b); n != 2 {
		return false
	}
	return a > major || a == major && b >= minor
}

// options are the mount options that go as words. Reads do not change atime: it would cost a change of the metadata each.
func options(root bool) []string {
	if root {
		return []string{"default_permissions"}
	}
	return []string{"default_permissions", "noatime"} // for fusermount
}

// flags are the mount options of a mount by root.
func (o *Options) flags() uintptr {
	flags := uintptr(unix.MS_NOATIME)
	if !o.Suid {
		flags |= unix.MS_NOSUID
	}
	if !o.Dev {
		flags |= unix.MS_NODEV
	}
	return flags
}

// shared tells whether other mounts may change what this one shows.
func (m *Mount) shared() bool {
	if m.o.Shared != nil {
		return m.o.Shared()
	}
	return m.remote()
}

// remote tells whether a request may have to wait for machines elsewhere.
func (m *Mount) remote() bool { return m.o.Remote != nil && m.o.Remote() }

// Done is closed when the file system is no longer mounted, whoever unmounted it.
func (m *Mount) Done() <-chan struct{} { return m.done }

// Close unmounts. A mount that is busy is detached: it disappears from the tree at once and is
// served until its last user lets go, or until ctx ends, which is told to the log.
func (m *Mount) Close(ctx context.Context) error {
	var err error
	m.closing.Do(func() {
		err = m.unmount(ctx)
		m.cache.Close()
	})
	return err
}

func (m *Mount) unmount(ctx context.Context) error {
	select {
	case <-m.done: // somebody else unmounted it
		return nil
	default:
	}
	if device.Unmount(m.o.Dir, false) != nil {
		m.log.Warn("files are open in the mount: it is detached", "dir", m.o.Dir)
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

// raiseReadAhead sets the read-ahead of the mounted device, which the kernel bounds to
// 128 KiB otherwise.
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
