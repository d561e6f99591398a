package driver

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// publish binds a volume to target, unless it is there with the same restrictions. It replaces the
// bind mount of a wakefs mount that has died.
func publish(volume *os.File, target string, r restrictions) error {
	at, err := inspectPath(target)
	switch {
	case errors.Is(err, os.ErrNotExist):
		err = os.Mkdir(target, 0o750)
	case isDisconnected(err):
		err = unmount(target)
	case at.isMountPoint:
		return checkPublished(volume, target, at, r)
	}
	if err != nil {
		return err
	}
	if err := bind(volume, target, r); err != nil {
		return fmt.Errorf("cannot bind %s to %s: %w; the driver needs Linux 5.12 or later, and a privileged container",
			volume.Name(), target, err)
	}
	return nil
}

// checkPublished returns an error unless at, the mount at target, is the one that bind would make.
func checkPublished(volume *os.File, target string, at dirInfo, r restrictions) error {
	source, err := inspect(volume)
	if err != nil {
		return err
	}
	if at.inode != source.inode || at.restrictions != source.restrictions|r {
		return status.Errorf(codes.AlreadyExists, "%s has another volume, or other mount options; unpublish it first", target)
	}
	return nil
}

// bind restricts the new mount before it attaches it. A remount afterwards would not propagate from
// the driver's container to the host, and a crash before it would leave the volume writable.
func bind(volume *os.File, target string, r restrictions) error {
	tree, err := unix.OpenTree(int(volume.Fd()), "", unix.AT_EMPTY_PATH|unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("open_tree", err)
	}
	defer unix.Close(tree)
	// Private, so that what is mounted below one pod's volume does not appear in the others'.
	attr := unix.MountAttr{Attr_set: uint64(r), Propagation: unix.MS_PRIVATE}
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &attr); err != nil {
		return os.NewSyscallError("mount_setattr", err)
	}
	return os.NewSyscallError("move_mount", unix.MoveMount(tree, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH))
}

// unpublish undoes publish, or what is left of it. It removes only an empty directory.
func unpublish(target string) error {
	if err := unmount(target); err != nil {
		return err
	}
	if err := unix.Rmdir(target); err != nil && !errors.Is(err, unix.ENOENT) {
		return &os.PathError{Op: "rmdir", Path: target, Err: err}
	}
	return nil
}

// unmount detaches the mount at target, if there is one. A request that waits for a paused mount
// would keep a plain unmount from succeeding.
func unmount(target string) error {
	err := unix.Unmount(target, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
	notMounted := errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT)
	if err != nil && !notMounted {
		return &os.PathError{Op: "unmount", Path: target, Err: err}
	}
	return nil
}
