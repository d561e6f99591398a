package mount

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/device"
)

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

// detachTimeout is how long Detach waits for a mount to be found dead: the kernel takes a moment
// to notice that a killed server's last process is gone.
const detachTimeout = 2 * time.Second

// Detach clears a dead mount of ours from dir: what a killed node leaves behind. It does nothing
// to anything else, such as one that is alive.
func Detach(dir string) error {
	abs, err := realPath(dir)
	if err != nil {
		return err
	}
	for deadline := time.Now().Add(detachTimeout); ; time.Sleep(20 * time.Millisecond) {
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

// isOurs reports whether a wakefs, dead or alive, is mounted at an absolute path. It reads only
// the mount table: mountinfo.Mounted would stat the path, which fails or hangs on a dead mount.
func isOurs(abs string) (bool, error) {
	found, err := mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) {
		ours := m.Mountpoint == abs && m.FSType == "fuse.wakefs"
		return !ours, ours
	})
	return len(found) > 0, err
}
