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
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/device"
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

	nodes   nodes
	replies replies
	handles handles
	told    told
	beliefs beliefs
	lent    lent
	places  places
	locks   lockTable
	wal     walGuard
	changes changeQueue

	life    context.Context // of all that is done for the kernel; of a distant mount it ends when nobody is to wait any more
	expire  context.CancelFunc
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
	m.life, m.expire = context.WithCancel(context.Background())
	m.handles.init()
	m.changes.init()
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
	kernel.OnAnswer(m.replies.written)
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
	go m.invalidator()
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
		m.changes.close()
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
			m.expire()
		}
		m.log.Warn("files that are still open in the mount will get errors", "dir", m.o.Dir)
	}
	return nil
}

// Check tells early, and in words, what is wrong with a mount point.
func (o *Options) Check() error {
	dir := o.Dir
	refuse := func(format string, args ...any) error {
		return fs.Errorf("mount", fs.KindOther, dir, format, args...)
	}
	if _, err := os.Stat("/dev/fuse"); err != nil {
		return refuse("there is no /dev/fuse: load the kernel module (modprobe fuse); a container needs --device /dev/fuse --cap-add SYS_ADMIN")
	}
	st, err := os.Stat(dir)
	switch {
	case errors.Is(err, unix.ENOTCONN):
		return refuse("a dead mount is there (its node was killed): `umount -l %s` and try again", dir)
	case errors.Is(err, os.ErrNotExist):
		return refuse("the mount point does not exist: mkdir -p %s", dir)
	case err != nil:
		return refuse("%w", err)
	case !st.IsDir():
		return refuse("the mount point is not a directory")
	}
	if mounted, err := isMountPoint(dir); err != nil {
		return refuse("%w", err)
	} else if mounted {
		return refuse("something is mounted there already: `umount %s` first, or choose another directory", dir)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return refuse("%w", err)
	}
	if len(entries) > 0 && o.Hides {
		o.Log.Warn("the mount point was not empty: what is in it is hidden by the mount; stop that to see it, and take it away", "dir", dir, "first", entries[0].Name())
	} else if len(entries) > 0 {
		return refuse("the mount point is not empty (it has %q): its files would be hidden; choose an empty directory", entries[0].Name())
	}
	return nil
}

// isMountPoint tells whether something is mounted at dir. Devices would not tell: a subvolume of btrfs has its own.
func isMountPoint(dir string) (bool, error) {
	var x unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, dir, 0, 0, &x)
	return x.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0, err
}

// detachFor is how long Detach waits for a mount to be found dead: the kernel takes a moment
// to notice that a killed server's last process is gone.
const detachFor = 2 * time.Second

// Detach clears a dead mount of ours from dir: what a killed node leaves behind. It does nothing
// to anything else, such as one that is alive.
func Detach(dir string) error {
	abs, err := realPath(dir)
	if err != nil {
		return err
	}
	for deadline := time.Now().Add(detachFor); ; time.Sleep(20 * time.Millisecond) {
		ours, err := isOurs(abs)
		if err != nil || !ours {
			return err
		}
		var st unix.Statfs_t // always asks the server: attributes may come from the kernel's cache
		err = unix.Statfs(abs, &st)
		if err == nil && time.Now().Before(deadline) {
			continue
		}
		if !errors.Is(err, unix.ENOTCONN) && !errors.Is(err, unix.ECONNABORTED) {
			return nil
		}
		if err := device.Unmount(abs, true); err != nil {
			return fs.Errorf("mount", fs.KindOther, dir, "a dead mount is there and cannot be detached: %w; try `fusermount3 -uz %s`", err, dir)
		}
	}
}

// Abort ends the connection of the mount at dir, whose process was killed and hangs in the kernel: who waits for it gets an error.
func Abort(dir string) error {
	abs, err := realPath(dir)
	if err != nil {
		return err
	}
	if ours, err := isOurs(abs); err != nil || !ours {
		return err
	}
	// That it is busy it says after it has ended it.
	if err := unix.Unmount(abs, unix.MNT_FORCE); err != nil && !errors.Is(err, unix.EBUSY) {
		return fs.Errorf("mount", fs.KindOther, dir, "the mount of a killed process cannot be ended: %w; try `sudo umount -f %s`", err, dir)
	}
	return nil
}

// realPath is the absolute path without symbolic links, as the mount table has it. What is at its end may be a dead mount, which
// cannot be looked at.
func realPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	for links := 0; err == nil; links++ {
		var dir string
		if dir, err = filepath.EvalSymlinks(filepath.Dir(path)); err != nil {
			break
		}
		path = filepath.Join(dir, filepath.Base(path))
		to, notLink := os.Readlink(path)
		if notLink != nil {
			return path, nil
		}
		if links > 40 {
			return "", &os.PathError{Op: "mount", Path: path, Err: unix.ELOOP}
		}
		if !filepath.IsAbs(to) {
			to = filepath.Join(dir, to)
		}
		path = to
	}
	return path, err
}

// tableUnescape undoes how the mount table writes spaces, tabs, ends of lines and backslashes.
var tableUnescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// At returns the path, as the kernel has it, of the wakefs that is mounted at dir, or "" if none is. It does not look at what is mounted, which may be dead or wait
// for its cluster.
func At(dir string) (string, error) {
	abs, err := realPath(dir)
	if err != nil {
		return "", err
	}
	if ours, err := isOurs(abs); err != nil || !ours {
		return "", err
	}
	return abs, nil
}

// isOurs tells whether a wakefs, alive or dead, is mounted at a path.
func isOurs(abs string) (bool, error) {
	table, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return false, err
	}
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line)
		if len(f) > 4 && tableUnescape.Replace(f[4]) == abs && strings.Contains(line, " fuse.wakefs ") {
			return true, nil
		}
	}
	return false, nil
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
