package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

func needLoopDevices(t *testing.T) {
	testkit.NeedRoot(t)
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		t.Skip("needs loop devices")
	}
}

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
	needLoopDevices(t)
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

// needPrograms skips the test unless the programs are installed. In .ci/run they must be.
func needPrograms(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		_, err := exec.LookPath(name)
		if err != nil && os.Getenv("WAKEFS_SERVERS") == "required" {
			t.Fatal(err)
		} else if err != nil {
			t.Skipf("needs %s, which make programs installs", name)
		}
	}
}

// TestBtrfsQuota fills a node whose directory is a subvolume with a quota, which statfs does not
// show. Deleting files must make room again.
func TestBtrfsQuota(t *testing.T) {
	const quota = 100 << 20
	needLoopDevices(t)
	needPrograms(t, "mkfs.btrfs", "btrfs")
	n := newNode(t)
	n.script("truncate -s 600M btrfs.img; mkfs.btrfs -q btrfs.img; mkdir image; mount -o loop btrfs.img image")
	t.Cleanup(func() { _ = unix.Unmount(filepath.Join(n.dir, "image"), unix.MNT_DETACH) })
	n.script("cd image; btrfs subvolume create share; btrfs quota enable .; btrfs quota rescan -W .")
	n.script("btrfs qgroup limit %d image/share", quota)
	n.data = filepath.Join(n.dir, "image/share/data")
	n.start()
	var st unix.Statfs_t
	succeed(t, unix.Statfs(n.mnt, &st))
	if size := st.Blocks * uint64(st.Frsize); size > quota {
		t.Errorf("df shows a size of %d bytes under a quota of %d", size, quota)
	}

	n.write("kept", "from before")
	content := randomText(1, 4<<20)
	var err error
	for i := 0; err == nil; i++ {
		err = os.WriteFile(n.path(fmt.Sprint("filler", i)), []byte(content), 0o644)
	}
	if !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("filling the disk ends with %v", err)
	}
	n.script("rm mnt/filler*")
	n.eventually("a file can be written", func() error { return os.WriteFile(n.path("after"), []byte(content), 0o644) })
	n.stop()
	n.start()
	n.expect("kept", "from before")
	n.expect("after", content)
	n.stop()
}
