package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// shutDown makes an ext4 fail every read and write, as it does when its device is unplugged.
func shutDown(t *testing.T, mountPoint string) {
	t.Helper()
	const ext4Shutdown, noLogFlush = 0x8004587d, 2
	dir, err := os.Open(mountPoint)
	if err == nil {
		err = errors.Join(unix.IoctlSetPointerInt(int(dir.Fd()), ext4Shutdown, noLogFlush), dir.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestDeadDiskReturnsOlder kills a disk's file system, and mounts an older image in its place. Once
// the status is healthy again, the files must survive the loss of another disk.
func TestDeadDiskReturnsOlder(t *testing.T) {
	if _, err := os.Stat("/dev/loop-control"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and loop devices")
	}
	n := newNode(t)
	image, other := filepath.Join(n.dir, "image"), filepath.Join(n.dir, "other")
	n.flags = append(n.flags, "--disk", image, "--disk", other, "--disk", filepath.Join(n.dir, "third"))
	n.script("truncate -s 100M now.img; mkfs.ext4 -q now.img; mkdir image; mount -o loop now.img image")
	t.Cleanup(func() { _ = unix.Unmount(image, unix.MNT_DETACH) })
	n.start()
	names := n.writeBlocks("old")
	n.stop()
	n.script("sync -f image; cp --sparse=always now.img old.img")
	n.start()
	names = append(names, n.writeBlocks("new")...)

	shutDown(t, image)
	n.eventually("the disk has failed, and can be unmounted", func() error {
		if d := n.clusterDisks()[image]; d.State != admin.DiskFailed {
			return fmt.Errorf("it is %+v", d)
		}
		return unix.Unmount(image, 0)
	})
	names = append(names, n.writeBlocks("meanwhile")...)
	n.script("mount -o loop old.img image")
	n.eventually("the status is healthy", func() error {
		if st := n.status(); !st.Healthy {
			return fmt.Errorf("%q", st.Problems)
		}
		return nil
	})
	n.stop()
	destroy(t, other)
	n.start()
	n.readBlocks(names)
	n.stop()
}
