package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestSameDiskWarning checks the warning for disks that share a file system, as unmounted ones do.
func TestSameDiskWarning(t *testing.T) {
	testkit.NeedRoot(t) // only root mounts disks
	dir := t.TempDir()
	var disks []string
	for _, name := range []string{"a", "b", "c"} {
		d := filepath.Join(dir, name)
		if err := os.Mkdir(d, 0o755); err != nil {
			t.Fatal(err)
		}
		disks = append(disks, d)
	}
	if got := sameDiskWarning(disks[:1]); got != "" {
		t.Errorf("a single disk: %s", got)
	}
	for _, d := range disks[:2] {
		if err := unix.Mount("none", d, "tmpfs", 0, "size=1g"); err != nil {
			t.Skip("nothing can be mounted here: ", err)
		}
		defer unix.Unmount(d, unix.MNT_DETACH) // the folder goes, too
	}
	if got := sameDiskWarning(disks[:2]); got != "" {
		t.Errorf("disks that are mounted: %s", got)
	}
	if got := sameDiskWarning(append(disks, "/")); !strings.Contains(got, "lost together") && device(dir) == device("/") {
		t.Errorf("two folders of the machine's disk: %q", got)
	}
	if got := sameDiskWarning(disks); !strings.Contains(got, disks[2]+" is on the file system of /") &&
		device(dir) == device("/") {
		t.Errorf("a disk that is not mounted: %q", got)
	}
}
