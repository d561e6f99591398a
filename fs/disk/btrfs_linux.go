package disk

import (
	"encoding/binary"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// statfs does not show the quota of a btrfs subvolume, so the reserves of those who ask for the
// free space would never apply. From kernel 5.9, any user can read the quota in sysfs.

// From linux/btrfs.h.
const (
	btrfsInoLookup = 0xd0009412 // BTRFS_IOC_INO_LOOKUP
	btrfsStartSync = 0x80089418 // BTRFS_IOC_START_SYNC
	btrfsFSInfo    = 0x8400941f // BTRFS_IOC_FS_INFO

	btrfsSubvolumeRoot = 256 // the inode number
)

// withinQuota limits what statfs has reported to the quota of the directory's subvolume, if it has
// one that can be read.
func (r *Real) withinQuota(st *unix.Statfs_t, space Space) Space {
	if uint32(st.Type) != unix.BTRFS_SUPER_MAGIC {
		return space
	}
	dir, ok := r.quotaDir()
	if !ok {
		return space
	}

	for _, usage := range []string{"referenced", "exclusive"} {
		limit := readNumber(dir + "max_" + usage)
		if limit == 0 {
			continue
		}
		used := readNumber(dir + usage)
		for _, pending := range []string{"rsv_data", "rsv_meta_pertrans", "rsv_meta_prealloc"} {
			used += readNumber(dir + pending)
		}
		free := limit - min(used, limit)
		if free < limit/2 {
			r.commitSoon()
		}
		space = Space{Total: min(space.Total, limit), Free: min(space.Free, free)}
	}
	return space
}

// quotaDir returns the directory in sysfs that describes the quota, with a trailing slash.
func (r *Real) quotaDir() (dir string, ok bool) {
	var info [1024]byte   // struct btrfs_ioctl_fs_info_args
	var lookup [4096]byte // struct btrfs_ioctl_ino_lookup_args
	binary.NativeEndian.PutUint64(lookup[8:], btrfsSubvolumeRoot)
	if r.ioctl(btrfsFSInfo, unsafe.Pointer(&info)) != nil || r.ioctl(btrfsInoLookup, unsafe.Pointer(&lookup)) != nil {
		return "", false
	}

	id, subvolume := info[16:32], binary.NativeEndian.Uint64(lookup[:])
	uuid := fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
	return fmt.Sprintf("/sys/fs/btrfs/%s/qgroups/0_%d/", uuid, subvolume), true
}

// readNumber returns the number in a file of sysfs, or 0 if there is none.
func readNumber(path string) uint64 {
	b, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	n, _ := strconv.ParseUint(strings.TrimSpace(string(b)), 10, 64)
	return n
}

// commitEvery is the least time between two commits that one directory asks for.
const commitEvery = time.Second

// commitSoon starts the commit of btrfs's transaction, if there is one. A quota counts what was
// deleted or overwritten until then, which is up to 30 s by default.
func (r *Real) commitSoon() {
	now, last := time.Now().UnixNano(), r.committedAt.Load()
	if time.Duration(now-last).Abs() >= commitEvery && r.committedAt.CompareAndSwap(last, now) {
		_ = r.ioctl(btrfsStartSync, nil) // btrfs commits by itself in the end
	}
}

func (r *Real) ioctl(request uintptr, arg unsafe.Pointer) error {
	return r.withRoot(func(fd int) error {
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(arg)); errno != 0 {
			return errno
		}
		return nil
	})
}
