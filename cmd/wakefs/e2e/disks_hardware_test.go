package e2e

import (
	"os"
	"regexp"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

func TestNodeWithoutItsVolumeStartsNoEmptyFileSystem(t *testing.T) {
	testkit.NeedRoot(t)
	n := newNode(t)
	volume := n.dir + "/volume"
	mountTerabyte(t, volume)
	n.data = volume + "/data"
	for range 2 { // the deletion is meant
		succeed(t, os.RemoveAll(n.data))
		n.start()
		n.stop()
	}

	succeed(t, unix.Unmount(volume, unix.MNT_DETACH))
	said := n.refused()
	record := regexp.MustCompile("mount that volume, .* run `rm (.*)`").FindStringSubmatch(said)
	if left, err := os.ReadDir(volume); record == nil || len(left) > 0 || err != nil {
		t.Fatalf("the node has left %v (%v), and says: %s", left, err, said)
	}

	succeed(t, os.Remove(record[1]))
	n.start()
}

func TestStatusCountsDevices(t *testing.T) {
	testkit.NeedRoot(t)
	for want, mounted := range map[int][]int{0: {0}, 1: {0, 1, 2}} {
		n, disks := diskNode(t)
		for _, i := range mounted {
			mountTerabyte(t, disks[i])
		}
		n.start()
		n.write("a", block("a"))

		if st := n.status(); st.Protection.Survives.Disks != want || len(st.Problems) > 0 {
			t.Errorf("with %d disks on devices of their own, the data survives %v; problems: %v",
				len(mounted), st.Protection.Survives, st.Problems)
		}
		n.stop()
	}
}

func TestReleaseThatWaitsForADiskHoldsUpNoRename(t *testing.T) {
	testkit.NeedRoot(t)
	disk, release := mountHeldDisk(t)
	defer release()
	n := startNode(t, "--disk", disk, "--s3", "127.0.0.1:0") // with S3, an unlock stores the file
	n.write("other", "small")

	const size = 1 << 20
	file, err := os.Create(n.path("mapped"))
	succeed(t, err)
	succeed(t, unix.Flock(int(file.Fd()), unix.LOCK_EX))
	succeed(t, file.Truncate(size))
	memory, err := unix.Mmap(int(file.Fd()), 0, size, unix.PROT_WRITE, unix.MAP_SHARED)
	succeed(t, err)
	succeed(t, file.Close())
	copy(memory, randomText(1, size))
	succeed(t, unix.Munmap(memory))

	renamed := make(chan error, 1)
	go func() { renamed <- os.Rename(n.path("other"), n.path("renamed")) }()
	n.eventually("the rename returns", func() error {
		select {
		case err := <-renamed:
			succeed(t, err)
			return nil
		default:
			return os.ErrDeadlineExceeded
		}
	})
}
