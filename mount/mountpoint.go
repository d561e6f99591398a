package mount

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/device"
)

// Check validates the mount point before mounting. Its errors say how to fix the problem.
func (o *Options) Check() error {
	dir := o.Dir
	refuse := func(format string, args ...any) error {
		return fs.Errorf("mount", fs.KindOther, dir, format, args...)
	}
	if _, err := os.Stat("/dev/fuse"); err != nil {
		return refuse("there is no /dev/fuse: load the kernel module (modprobe fuse); " +
			"a container needs --device /dev/fuse --cap-add SYS_ADMIN")
	}
	st, err := os.Stat(dir)
	switch {
	case errors.Is(err, unix.ENOTCONN):
		return refuse("a killed node left a dead mount here: run `umount -l %s` and try again", dir)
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
		o.Log.Warn("the mount point is not empty, so the mount hides its files; unmount and move them elsewhere",
			"dir", dir, "first", entries[0].Name())
	} else if len(entries) > 0 {
		return refuse("the mount point is not empty (it has %q): its files would be hidden; choose an empty directory",
			entries[0].Name())
	}
	return nil
}

// isMountPoint reports whether something is mounted at dir. Comparing device numbers would not
// work, because a btrfs subvolume has its own.
func isMountPoint(dir string) (bool, error) {
	var x unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, dir, 0, 0, &x)
	return x.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0, err
}

// detachTimeout is how long Detach waits for a mount to turn out dead. The kernel takes a moment to
// notice that the last process of a killed server is gone.
const detachTimeout = 2 * time.Second

// Detach removes the dead wakefs mount that a killed node leaves at dir. It leaves live mounts and
// other file systems alone.
func Detach(dir string) error {
	_, err := detachDownTo(dir, 0)
	return err
}

// detachDownTo is like Detach, but leaves a number of mounts at dir. It reports whether it has left
// a dead one on top.
func detachDownTo(dir string, leave int) (dead bool, err error) {
	abs, err := realPath(dir)
	if err != nil {
		return false, err
	}
	for deadline := time.Now().Add(detachTimeout); ; time.Sleep(20 * time.Millisecond) {
		found, err := oursAt(abs)
		if err != nil || len(found) == 0 {
			return false, err
		}
		if !device.IsDead(abs) {
			if time.Now().Before(deadline) {
				continue
			}
			return false, nil
		}
		if len(found) <= leave {
			return true, nil
		}
		if err := device.Unmount(abs, true); err != nil {
			return false, fs.Errorf("mount", fs.KindOther, dir,
				"cannot detach the dead mount: %w; try `fusermount3 -uz %s`", err, dir)
		}
	}
}

// prepare validates the mount point, unless it has a dead mount. That stays until the new mount
// replaces it, so that no program writes to the bare directory.
func (o *Options) prepare() error {
	dead, err := detachDownTo(o.Dir, 1)
	if dead || err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return o.Check()
}

// Abort aborts the FUSE connection of the mount at dir, whose server was killed but is stuck in the
// kernel. Programs that wait for the mount get an error.
func Abort(dir string) error {
	abs, err := realPath(dir)
	if err != nil {
		return err
	}
	if ours, err := isOurs(abs); err != nil || !ours {
		return err
	}
	// A forced unmount aborts the connection even if it then fails with EBUSY.
	if err := unix.Unmount(abs, unix.MNT_FORCE); err != nil && !errors.Is(err, unix.EBUSY) {
		return fs.Errorf("mount", fs.KindOther, dir,
			"cannot abort the mount of a killed process: %w; try `sudo umount -f %s`", err, dir)
	}
	return nil
}

// realPath returns the absolute path without symbolic links, as it appears in the mount table. It
// never stats the last element, which may be a dead mount.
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

// At returns the canonical path of the wakefs mount at dir, or "" if there is none. It does not
// access the mount, which may be dead or waiting for its cluster.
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
	found, err := oursAt(abs)
	return len(found) > 0, err
}

func oursAt(abs string) ([]*mountinfo.Info, error) {
	return mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) {
		return m.Mountpoint != abs || m.FSType != "fuse.wakefs", false
	})
}

// deviceAt returns the device number of the topmost wakefs at dir, or 0 if there is none.
func deviceAt(dir string) (number uint64, err error) {
	abs, err := realPath(dir)
	if err != nil {
		return 0, err
	}
	found, err := oursAt(abs)
	for _, m := range found {
		number = unix.Mkdev(uint32(m.Major), uint32(m.Minor))
	}
	return number, err
}

// restrictionsAt returns the flags ro and noexec of the wakefs at dir, if there is one.
func restrictionsAt(dir string) (flags uintptr) {
	abs, err := realPath(dir)
	if err != nil {
		return 0
	}
	found, _ := oursAt(abs) // without the mount table, mounting fails too
	for _, m := range found {
		for option := range strings.SplitSeq(m.Options, ",") {
			switch option {
			case "ro":
				flags |= unix.MS_RDONLY
			case "noexec":
				flags |= unix.MS_NOEXEC
			}
		}
	}
	return flags
}

// isUnmounted reports whether wakefs is certainly not mounted at dir.
func isUnmounted(dir string) bool {
	at, err := At(dir)
	return err == nil && at == ""
}

// isSameMount reports whether two paths lead to one place, at which wakefs is mounted.
func isSameMount(a, b string) bool {
	first, _ := At(a) // empty after an error
	second, _ := At(b)
	return first != "" && first == second
}

// adviseOnRefusal says what to do if mounting has failed. fusermount reports only in words that it
// may not use a folder, as under Ubuntu's AppArmor profile, or on a drive of Windows in WSL.
func adviseOnRefusal(err error) string {
	for _, words := range []string{"mount failed: Permission denied", "failed to access mountpoint", "is forbidden"} {
		if strings.Contains(err.Error(), words) {
			return "fusermount may not mount in this folder: choose one in your Linux home folder"
		}
	}
	return "check that FUSE is loaded (modprobe fuse) and that this user may mount (package fuse3)"
}
