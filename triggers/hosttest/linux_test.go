package hosttest

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/wake"
)

// TestLinux replays the transcripts on a local filesystem to show that they match Linux. Inode
// versions are not compared, because Linux has none.
func TestLinux(t *testing.T) {
	var st unix.Statfs_t
	if err := unix.Statfs(os.TempDir(), &st); err != nil || st.Type != unix.EXT4_SUPER_MAGIC {
		t.Skip("needs a temporary directory on ext4: directory sizes differ")
	}
	if os.Geteuid() != 0 {
		replayInUserNamespace(t)
		return
	}

	roots := t.TempDir() // removed by this test; the subtests cannot see it after chroot
	Run(t, "testdata", func(t *testing.T) Files {
		if strings.HasSuffix(t.Name(), "/limits") {
			t.Skip("ext4 has different limits")
		}
		dir := filepath.Join(roots, path.Base(t.Name()))
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		runtime.LockOSThread() // never unlocked, so the thread exits with the test
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			t.Fatal(err)
		}
		if err := unix.Chroot(dir); err != nil {
			t.Fatal(err)
		}
		unix.Umask(0)
		h := &local{}
		t.Cleanup(func() {
			for _, fd := range h.kept {
				unix.Close(fd)
			}
		})
		return h
	})
}

// replayInUserNamespace runs TestLinux for an ordinary user, who may call chroot only there.
func replayInUserNamespace(t *testing.T) {
	const withOwners = "attributes" // gives files to other users, whom the namespace lacks

	cmd := exec.Command("/proc/self/exe", "-test.v", "-test.run=^TestLinux$", "-test.skip=/^"+withOwners+"$")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWUSER,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}},
		Chroot:      "/", // fails the start on a machine that gives such a namespace no capabilities
	}
	out, err := cmd.CombinedOutput()
	if cmd.Process == nil {
		t.Log("no user namespace:", err)
		testkit.NeedRoot(t)
	}
	if err != nil || !strings.Contains(string(out), "--- PASS: TestLinux/") {
		t.Errorf("%v\n%s", err, out)
	}

	t.Run(withOwners, func(t *testing.T) { testkit.NeedRoot(t) })
}

// local is a Host on the root directory of its thread.
type local struct {
	kept []int // open descriptors that prevent the reuse of inode numbers
}

// translated maps errno values to the errors that scripts see instead.
var translated = map[error]error{
	unix.EINVAL: fs.ErrInvalid, unix.EBUSY: fs.ErrInvalid, unix.EBADF: fs.ErrPermission, unix.ERANGE: wake.ErrNameTooLong,
	unix.E2BIG: wake.ErrFileTooLarge,
}

func translate(err error) error {
	if e, ok := err.(syscall.Errno); ok && translated[e] != nil {
		return translated[e]
	}
	return err
}

func (h *local) Stat(name string, follow bool) (wake.Attr, error) {
	how := unix.O_PATH
	if !follow {
		how |= unix.O_NOFOLLOW
	}
	fd, err := unix.Open(name, how, 0)
	if err != nil {
		return wake.Attr{}, translate(err)
	}
	h.kept = append(h.kept, fd)
	return attrOf(fd, path.Base(name))
}

func attrOf(fd int, name string) (wake.Attr, error) {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return wake.Attr{}, translate(err)
	}
	mode := fs.FileMode(st.Mode & 0o777)
	for bit, is := range map[uint32]fs.FileMode{unix.S_IFDIR: fs.ModeDir, unix.S_IFLNK: fs.ModeSymlink} {
		if st.Mode&unix.S_IFMT == bit {
			mode |= is
		}
	}
	for bit, is := range map[uint32]fs.FileMode{
		unix.S_ISUID: fs.ModeSetuid, unix.S_ISGID: fs.ModeSetgid, unix.S_ISVTX: fs.ModeSticky,
	} {
		if st.Mode&bit != 0 {
			mode |= is
		}
	}
	return wake.Attr{
		Name: name, Mode: mode, Size: st.Size, UID: st.Uid, GID: st.Gid, Nlink: uint32(st.Nlink), Ino: st.Ino,
		ModTime: time.Unix(st.Mtim.Unix()), AccessTime: time.Unix(st.Atim.Unix()), ChangeTime: time.Unix(st.Ctim.Unix()),
	}, nil
}

func (h *local) ReadDir(name, after string, limit int) (page []wake.Attr, err error) {
	fd, err := unix.Open(name, unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, translate(err)
	}
	f := os.NewFile(uintptr(fd), name)
	defer f.Close()
	names, err := f.Readdirnames(-1)
	slices.Sort(names)
	for _, n := range names {
		if n > after && len(page) < limit && err == nil {
			var a wake.Attr
			a, err = h.Stat(path.Join(name, n), false)
			page = append(page, a)
		}
	}
	return page, err
}

func (h *local) Open(name string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error) {
	how := unix.O_RDONLY
	if flag&wake.OpenWrite != 0 {
		how = unix.O_WRONLY
		if flag&wake.OpenRead != 0 {
			how = unix.O_RDWR
		}
	}
	for bit, is := range map[wake.OpenFlag]int{
		wake.OpenCreate: unix.O_CREAT, wake.OpenExcl: unix.O_EXCL, wake.OpenTrunc: unix.O_TRUNC,
	} {
		if flag&bit != 0 {
			how |= is
		}
	}
	if flag&wake.OpenTrunc != 0 {
		if err := separate(name); err != nil {
			return nil, wake.Attr{}, translate(err)
		}
	}
	fd, err := unix.Open(name, how, uint32(perm))
	if err != nil {
		return nil, wake.Attr{}, translate(err)
	}
	a, err := attrOf(fd, path.Base(name))
	if err == nil && a.Mode.IsDir() {
		unix.Close(fd)
		return nil, a, wake.ErrIsDir // Linux reports this on the first read
	}
	return localFile{os.NewFile(uintptr(fd), name)}, a, err
}

// separate is the step that a Host adds to open(2): it replaces a file that has other hard links.
func separate(name string) error {
	name, err := filepath.EvalSymlinks(name)
	var st unix.Stat_t
	if err != nil || unix.Stat(name, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG || st.Nlink < 2 {
		return nil // the open reports any error
	}

	if err := unix.Unlink(name); err != nil {
		return err
	}
	return unix.Mknod(name, st.Mode, 0)
}

type localFile struct{ f *os.File }

func (l localFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := l.f.ReadAt(p, off)
	return n, inner(err)
}

func (l localFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := l.f.WriteAt(p, off)
	return n, inner(err)
}

func (l localFile) Close() error { return l.f.Close() }

// inner unwraps an *fs.PathError.
func inner(err error) error {
	if e, ok := err.(*fs.PathError); ok {
		if e.Err.Error() == "negative offset" {
			return fs.ErrInvalid
		}
		return translate(e.Err)
	}
	return err
}

func (h *local) Mkdir(name string, perm fs.FileMode) error {
	return translate(unix.Mkdir(name, uint32(perm)))
}

func (h *local) Remove(name string) error {
	err := unix.Unlink(name)
	if err == unix.EISDIR {
		err = unix.Rmdir(name)
	}
	return translate(err)
}

func (h *local) Rename(from, to string) error      { return translate(unix.Rename(from, to)) }
func (h *local) Symlink(target, name string) error { return translate(unix.Symlink(target, name)) }
func (h *local) Link(from, to string) error        { return translate(unix.Link(from, to)) }

func (h *local) Readlink(name string) (string, error) {
	b := make([]byte, 8192)
	n, err := unix.Readlink(name, b)
	return string(b[:max(n, 0)]), translate(err)
}

func (h *local) SetAttr(name string, ch wake.Change) (err error) {
	switch {
	case ch.Size != nil:
		err = unix.Truncate(name, *ch.Size)
	case ch.Mode != nil:
		mode := uint32(ch.Mode.Perm())
		if *ch.Mode&fs.ModeSetuid != 0 {
			mode |= unix.S_ISUID
		}
		if *ch.Mode&fs.ModeSticky != 0 {
			mode |= unix.S_ISVTX
		}
		err = unix.Chmod(name, mode)
	case ch.UID != nil:
		err = unix.Chown(name, int(*ch.UID), int(*ch.GID))
	case ch.ModTime != nil:
		var ts [2]unix.Timespec
		for i, at := range []*time.Time{ch.AccessTime, ch.ModTime} {
			ts[i] = unix.Timespec{Sec: at.Unix(), Nsec: int64(at.Nanosecond())}
		}
		err = unix.UtimesNanoAt(unix.AT_FDCWD, name, ts[:], 0)
	}
	return translate(err)
}

func (h *local) GetXattr(name, attr string) ([]byte, error) {
	b := make([]byte, 64<<10)
	n, err := unix.Getxattr(name, attr, b)
	return b[:max(n, 0)], translate(err)
}

func (h *local) SetXattr(name, attr string, value []byte, flag wake.XattrFlag) error {
	return translate(unix.Setxattr(name, attr, value,
		map[wake.XattrFlag]int{wake.XattrCreate: unix.XATTR_CREATE, wake.XattrReplace: unix.XATTR_REPLACE}[flag]))
}

func (h *local) ListXattr(name string) ([]string, error) {
	b := make([]byte, 64<<10)
	n, err := unix.Listxattr(name, b)
	names := strings.Split(strings.TrimSuffix(string(b[:max(n, 0)]), "\x00"), "\x00")
	if n <= 0 {
		names = nil
	}
	slices.Sort(names)
	return names, translate(err)
}

func (h *local) RemoveXattr(name, attr string) error { return translate(unix.Removexattr(name, attr)) }
