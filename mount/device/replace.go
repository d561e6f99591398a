package device

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file replaces a dead mount. Programs that go on writing to it get errors, and must not reach
// the bare directory between the two mounts: their files would land on another disk.
//
//   - From Linux 6.5, root attaches the new mount beneath the dead one, and then removes that.
//   - Otherwise root makes the bare directory immutable for the moment, where that is allowed.
//   - Other users can do neither. fusermount refuses a dead mount as the mount point, and demands
//     the same permissions of the bare directory as a write does.

// IsDead reports whether dir is a FUSE mount whose connection has ended. It waits for a live one.
func IsDead(dir string) bool {
	err := unix.Statfs(dir, new(unix.Statfs_t)) // unlike stat, it is never served from a cache
	return errors.Is(err, unix.ENOTCONN) || errors.Is(err, unix.ECONNABORTED)
}

// replace is like attach, for a directory that has a dead mount. The caller must call unseal, even
// after an error, before the process exits.
func replace(dir string, o *gofuse.MountOptions, flags uintptr, log *slog.Logger) (fd int, unseal func(), err error) {
	if !o.DirectMountStrict {
		fd, err = attachAfter(dir, o, flags, log)
		return fd, func() {}, err
	}
	fd, err = attachBeneath(dir, o, flags)
	if err != nil {
		log.Debug("cannot mount beneath the dead mount", "dir", dir, "err", err)
		return attachSealed(dir, o, flags, log)
	}
	if err := removeDead(dir); err != nil {
		return -1, func() {}, errors.Join(err, unix.Close(fd))
	}
	return fd, func() {}, nil
}

func removeDead(dir string) error {
	if err := Unmount(dir, true); err != nil {
		return fmt.Errorf("cannot detach the dead mount: %w; try `fusermount3 -uz %s`", err, dir)
	}
	return nil
}

// mountAttributes has the flags of mount(2) as fsmount(2) takes them.
var mountAttributes = map[uintptr]int{
	unix.MS_RDONLY: unix.MOUNT_ATTR_RDONLY, unix.MS_NOSUID: unix.MOUNT_ATTR_NOSUID, unix.MS_NODEV: unix.MOUNT_ATTR_NODEV,
	unix.MS_NOEXEC: unix.MOUNT_ATTR_NOEXEC, unix.MS_NOATIME: unix.MOUNT_ATTR_NOATIME,
}

// moveMountBeneath is MOVE_MOUNT_BENEATH.
const moveMountBeneath = 0x200

// attachBeneath is like attach, but leaves the present mount at dir on top of the new one.
func attachBeneath(dir string, o *gofuse.MountOptions, flags uintptr) (fd int, err error) {
	if fd, err = openDevice(); err != nil {
		return -1, err
	}
	mount, err := newDetachedMount(fd, o, flags)
	if err != nil {
		return -1, errors.Join(err, unix.Close(fd))
	}
	defer unix.Close(mount)
	const how = unix.MOVE_MOUNT_F_EMPTY_PATH | unix.MOVE_MOUNT_T_SYMLINKS | moveMountBeneath
	if err := unix.MoveMount(mount, "", unix.AT_FDCWD, dir, how); err != nil {
		return -1, errors.Join(os.NewSyscallError("move_mount", err), unix.Close(fd))
	}
	return fd, nil
}

// newDetachedMount returns a descriptor of a mount that is not in the directory tree yet.
func newDetachedMount(device int, o *gofuse.MountOptions, flags uintptr) (int, error) {
	config, err := unix.Fsopen("fuse", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return -1, os.NewSyscallError("fsopen", err)
	}
	defer unix.Close(config)
	options := append(directOptions(device, o), "source="+o.FsName, "subtype="+o.Name)
	if flags&unix.MS_RDONLY != 0 { // mount(2) applies it to the file system too
		options = append(options, "ro")
	}
	for _, option := range options {
		if key, value, ok := strings.Cut(option, "="); ok {
			err = unix.FsconfigSetString(config, key, value)
		} else {
			err = unix.FsconfigSetFlag(config, key)
		}
		if err != nil {
			return -1, fmt.Errorf("fsconfig %s: %w", option, err)
		}
	}
	if err := unix.FsconfigCreate(config); err != nil {
		return -1, os.NewSyscallError("fsconfig", err)
	}
	attributes := 0
	for flag, attribute := range mountAttributes {
		if flags&flag != 0 {
			attributes |= attribute
		}
	}
	mount, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, attributes)
	return mount, os.NewSyscallError("fsmount", err)
}

// sealedFor is how long the directory stays immutable. A system call that has found it bare may use
// it only later. The flag must not stay for good, because it outlives a process that is killed.
const sealedFor = 2 * time.Second

// attachSealed is replace with an immutable directory, if the system allows that.
func attachSealed(dir string, o *gofuse.MountOptions, flags uintptr, log *slog.Logger) (fd int, unseal func(), err error) {
	restore, err := sealCovered(dir)
	if err != nil {
		log.Debug("cannot make the directory under the dead mount immutable", "dir", dir, "err", err)
		restore = func() error { return nil }
	}
	unseal = sync.OnceFunc(func() {
		if err := restore(); err != nil {
			log.Warn("the mount point stays immutable; to delete it, unmount and run `chattr -i`", "dir", dir, "err", err)
		}
	})
	fd, err = attachAfter(dir, o, flags, log)
	time.AfterFunc(sealedFor, unseal)
	return fd, unseal, err
}

// immutable is FS_IMMUTABLE_FL.
const immutable = 0x10

// sealCovered makes the directory under the mount at dir immutable, until unseal is called.
func sealCovered(dir string) (unseal func() error, err error) {
	covered, err := openCovered(dir)
	if err != nil {
		return nil, err
	}
	before, err := unix.IoctlGetUint32(covered, unix.FS_IOC_GETFLAGS)
	if err == nil {
		err = unix.IoctlSetPointerInt(covered, unix.FS_IOC_SETFLAGS, int(before|immutable))
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(covered))
	}
	return func() error {
		return errors.Join(unix.IoctlSetPointerInt(covered, unix.FS_IOC_SETFLAGS, int(before)), unix.Close(covered))
	}, nil
}

// openCovered opens the directory under the mount at dir, through a copy of its parent that has
// nothing mounted below it.
func openCovered(dir string) (int, error) {
	root, err := unix.Open(dir, unix.O_PATH|unix.O_CLOEXEC, 0) // which sends no request
	if err != nil {
		return -1, err
	}
	defer unix.Close(root)
	path, err := os.Readlink(fmt.Sprint("/proc/self/fd/", root)) // dir may be a symbolic link
	if err != nil {
		return -1, err
	}
	parent, err := unix.OpenTree(unix.AT_FDCWD, filepath.Dir(path), unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return -1, os.NewSyscallError("open_tree", err)
	}
	defer unix.Close(parent)
	return unix.Openat(parent, filepath.Base(path), unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
}

// attachAfter removes the dead mount, and attaches the new one at once. That hides any files.
func attachAfter(dir string, o *gofuse.MountOptions, flags uintptr, log *slog.Logger) (int, error) {
	if err := removeDead(dir); err != nil {
		return -1, err
	}
	bare, err := os.Open(dir)
	if err != nil {
		return -1, err
	}
	defer bare.Close()
	fd, err := attach(dir, o, flags)
	if err != nil {
		return -1, err
	}
	if names, _ := bare.Readdirnames(1); len(names) > 0 { // after an error there is nothing to report
		log.Warn("the mount point is not empty, so the mount hides its files; unmount and move them elsewhere",
			"dir", dir, "first", names[0])
	}
	return fd, nil
}
