package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestMetadataDiskFull fills the data directory's disk, with other files and with metadata. Reads
// and deletes must work, and deletes must free space.
func TestMetadataDiskFull(t *testing.T) {
	testkit.NeedRoot(t) // to mount a small disk
	n, _ := diskNode(t)
	small := n.dir + "/small"
	if err := errors.Join(os.Mkdir(small, 0o755), unix.Mount("tmpfs", small, "tmpfs", 0, "size=128m")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(small, unix.MNT_DETACH) })
	n.data = small + "/data"
	n.start()
	t.Cleanup(n.kill)              // before the disk goes
	random := make([]byte, 12_000) // incompressible
	rand.NewChaCha8([32]byte{1}).Read(random)
	content := string(random)
	for i := range 100 {
		n.write(fmt.Sprint("f", i), content)
	}

	fill := func(name string) {
		t.Helper()
		f, err := os.Create(filepath.Join(small, name))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close() // it only takes space
		for block := make([]byte, 1<<20); len(block) > 0; {
			if _, err := f.Write(block); err != nil {
				block = block[:len(block)/2]
			}
		}
	}
	fill("others")
	n.eventually("writes are refused", func() error {
		if err := os.WriteFile(n.path("more"), []byte(content), 0o644); !errors.Is(err, syscall.ENOSPC) {
			return fmt.Errorf("it is %v", err)
		}
		return nil
	})
	if err := os.WriteFile(n.path("f7"), []byte("new"), 0o644); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("writing a file anew: %v", err)
	}
	n.expect("f7", content)
	if out := n.ok("status"); !strings.Contains(out, "FULL, new files are refused") {
		t.Errorf("status does not say that the disk of the data directory is full:\n%s", out)
	}
	fill("others2")
	n.dropCaches()
	n.expect("f7", content)
	for i := range 50 {
		if err := os.Remove(n.path(fmt.Sprint("f", i))); err != nil {
			t.Fatalf("deleting on a full disk: %v", err)
		}
	}
	if list, err := os.ReadDir(n.mnt); err != nil || len(list) < 50 {
		t.Errorf("listing on a full disk: %d names, %v", len(list), err)
	}
	if err := errors.Join(os.Remove(small+"/others2"), os.Truncate(small+"/others", 40<<20)); err != nil {
		t.Fatal(err)
	}
	n.eventually("there is room again", func() error { return os.WriteFile(n.path("again"), []byte(content), 0o644) })

	// Now the metadata fills the rest. Inline data would be packed, but attributes stay in it.
	made, err := 0, error(nil)
	for ; made < 30_000 && err == nil; made++ {
		name := n.path(fmt.Sprint("g", made))
		err = os.WriteFile(name, nil, 0o644)
		if err == nil {
			err = unix.Setxattr(name, "user.content", random, 0)
		}
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("after %d files: %v", made, err)
	}
	for i := range made {
		if err := os.Remove(n.path(fmt.Sprint("g", i))); err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Fatalf("deleting on a disk full of metadata: %v", err)
		}
	}
	n.eventually("what was deleted has made room", func() error {
		return os.WriteFile(n.path("last"), []byte(content), 0o644)
	})
	n.stop()
}
