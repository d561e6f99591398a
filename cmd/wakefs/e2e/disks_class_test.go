package e2e

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// mountLoopDisk returns a folder on a loop device of its own, with the given flag rotational.
func mountLoopDisk(t *testing.T, rotates bool) string {
	t.Helper()
	testkit.NeedRoot(t)
	dir := t.TempDir()
	sh := func(script string) string {
		t.Helper()
		out, err := exec.Command("sh", "-ec", "cd "+dir+"; "+script).CombinedOutput()
		if err != nil {
			t.Skipf("this machine cannot make a loop device: %v: %s", err, out)
		}
		return strings.TrimSpace(string(out))
	}
	sh("truncate -s 1G img; mkfs.ext4 -q -O ^has_journal img; mkdir disk; mount -o loop img disk")
	t.Cleanup(func() { sh("umount -l disk") })

	flag := filepath.Join("/sys/block", filepath.Base(sh("losetup -n -O NAME -j img")), "queue/rotational")
	before := sh("cat " + flag)
	sh(fmt.Sprintf("echo %d >%s", map[bool]int{true: 1}[rotates], flag))
	t.Cleanup(func() { sh("echo " + before + " >" + flag) }) // the device outlives its file
	return filepath.Join(dir, "disk/wakefs")
}

// disksWithNewFile writes a file, and counts the disks whose segments then have some of its bytes.
func (n *testNode) disksWithNewFile(name string, sets ...[]string) (counts []int) {
	n.t.Helper()
	mark := "the content of " + name + "."
	n.write(name, strings.Repeat(mark, 10_000))
	for _, folders := range sets {
		counts = append(counts, disksWith(n.t, mark, folders))
	}
	return counts
}

// disksWith counts the disks whose segments have a text.
func disksWith(t *testing.T, text string, folders []string) (count int) {
	t.Helper()
	for _, folder := range folders {
		segments, err := filepath.Glob(folder + "/*.seg")
		succeed(t, err)
		for _, segment := range segments {
			if b, _ := os.ReadFile(segment); bytes.Contains(b, []byte(text)) { // a segment may be gone
				count++
				break
			}
		}
	}
	return count
}

// awaitNewFilesOn waits until ten new files in a row are stored only on the first disks.
func (n *testNode) awaitNewFilesOn(fast, bulk []string) {
	n.t.Helper()
	n.eventually("new files go to the fast disks", func() error {
		for range 10 {
			if on := n.disksWithNewFile(rand.Text(), fast, bulk); on[0] < 2 || on[1] > 0 {
				return fmt.Errorf("a file is on %d fast and %d bulk disks", on[0], on[1])
			}
		}
		return nil
	})
}

// TestClassesOfRealDevices reads the classes from the kernel, and overrides them in both ways.
func TestClassesOfRealDevices(t *testing.T) {
	ssd1, ssd2, hard1, hard2 := mountLoopDisk(t, false), mountLoopDisk(t, false), mountLoopDisk(t, true), mountLoopDisk(t, true)
	n := startNode(t, "--disk", ssd1, "--disk", hard1, "--disk", hard2, "--metrics", "127.0.0.1:0")
	expect := func(classes ...string) {
		t.Helper()
		listed := n.clusterDisks()
		for i, class := range classes {
			if d := listed[[]string{ssd1, hard1, hard2, ssd2}[i]]; d.Class != class {
				t.Errorf("%+v should be %s", d, class)
			}
		}
	}
	expect("fast", "bulk", "bulk")
	n.says(exitOK, []string{"status"}, "not in use", "1 more fast disk")

	n.ok("disk", "add", ssd2)
	expect("fast", "bulk", "bulk", "fast")
	n.awaitNewFilesOn([]string{ssd1, ssd2}, []string{hard1, hard2})
	n.says(exitOK, []string{"status"}, "tiers       fast ", ", bulk 0 % of")
	if _, body := n.get("/metrics"); !strings.Contains(body, `wakefs_tier_used_bytes{class="bulk"}`) {
		t.Error("the metrics lack the tiers")
	}

	n.ok("disk", "class", ssd1, "bulk")
	n.ok("disk", "class", hard1, "fast")
	n.stop()
	n.start()
	expect("bulk", "fast", "bulk", "fast")
	n.awaitNewFilesOn([]string{hard1, ssd2}, []string{ssd1, hard2})

	n.stop()
	n.flags = append(n.flags, "--disk-class", "fast")
	n.start()
	expect("fast", "fast", "fast", "fast")
	n.says(exitFailed, []string{"disk", "class", hard1, "bulk"}, "--disk-class fast")
	if out := n.ok("status"); strings.Contains(out, "\ntiers") {
		t.Errorf("one class has tiers:\n%s", out)
	}
}

// TestRestoreHasTheFilesThatHaveMoved loses the metadata after old files have left the fast disks,
// which are too small to retain their former stripes.
func TestRestoreHasTheFilesThatHaveMoved(t *testing.T) {
	testkit.NeedRoot(t)
	n := newNode(t)
	var disks []string
	for _, name := range []string{"fast1", "fast2", "bulk1", "bulk2"} {
		dir := filepath.Join(n.dir, name)
		succeed(t, os.Mkdir(dir, 0o755))
		succeed(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=200m"))
		t.Cleanup(func() { succeed(t, unix.Unmount(dir, unix.MNT_DETACH)) })
		disks, n.flags = append(disks, dir), append(n.flags, "--disk", dir)
	}
	n.start()
	n.ok("disk", "class", disks[0], "fast")
	n.ok("disk", "class", disks[1], "fast")
	n.awaitNewFilesOn(disks[:2], disks[2:])

	const mark = "the oldest file."
	old := strings.Repeat(mark, 1<<18)
	n.write("old", old)
	n.stop() // it leaves a copy of the metadata
	n.start()

	written := 0
	n.eventually("the oldest file has left the fast disks", func() error {
		if written < 36 {
			written++
			n.write(fmt.Sprint("new", written), strings.Repeat(rand.Text(), 160_000))
		}
		if on := disksWith(t, mark, disks[:2]); on > 0 {
			return fmt.Errorf("%d of them have its bytes", on)
		}
		return nil
	})

	n.kill()
	mustMove(t, n.data+"/meta", n.data+"/meta.lost")
	n.ok("restore")
	n.start()
	n.expect("old", old)
	n.stop()
}
