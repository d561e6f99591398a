package driver

import (
	"os"

	"golang.org/x/sys/unix"
)

// inode identifies a directory on this machine.
type inode struct{ device, number uint64 }

// dirInfo is what the kernel reports of a directory and its mount.
type dirInfo struct {
	inode                  inode
	isMountPoint           bool
	restrictions           restrictions
	total, used, available int64 // bytes
}

func inspect(dir *os.File) (dirInfo, error) {
	var space unix.Statfs_t
	if err := unix.Fstatfs(int(dir.Fd()), &space); err != nil {
		return dirInfo{}, &os.PathError{Op: "statfs", Path: dir.Name(), Err: err}
	}
	var st unix.Statx_t
	if err := unix.Statx(int(dir.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_INO, &st); err != nil {
		return dirInfo{}, &os.PathError{Op: "statx", Path: dir.Name(), Err: err}
	}
	block := int64(space.Frsize)
	return dirInfo{
		inode:        inode{device: unix.Mkdev(st.Dev_major, st.Dev_minor), number: st.Ino},
		isMountPoint: st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0,
		restrictions: restrictions(space.Flags) & allRestrictions,
		total:        int64(space.Blocks) * block,
		used:         int64(space.Blocks-space.Bfree) * block,
		available:    int64(space.Bavail) * block,
	}, nil
}

// inspectPath is inspect for a path, whose last name must not be a symbolic link.
func inspectPath(name string) (dirInfo, error) {
	dir, err := os.OpenFile(name, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return dirInfo{}, err
	}
	defer dir.Close()
	return inspect(dir)
}
