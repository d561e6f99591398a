package disks

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// TestClassBelowVolumes has volumes whose own flags contradict those of their devices.
func TestClassBelowVolumes(t *testing.T) {
	sys := t.TempDir()
	var err error
	for name, content := range map[string]string{
		"ssd/queue/rotational": "0\n", "ssd/ssd1/partition": "1\n", "hard/queue/rotational": "1\n",
		"luks/queue/rotational": "1\n", "lvm/queue/rotational": "0\n",
	} {
		path := filepath.Join(sys, "block", name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644))
	}
	for name, device := range map[string]string{
		"block/luks/slaves/ssd1": "ssd/ssd1", "block/lvm/slaves/hard": "hard",
		"dev/block/8:0": "ssd/ssd1", "dev/block/8:1": "hard", "dev/block/8:2": "luks", "dev/block/8:3": "lvm",
	} {
		path := filepath.Join(sys, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.Symlink(filepath.Join(sys, "block", device), path))
	}
	if err != nil {
		t.Fatal(err)
	}

	for minor, want := range []fs.DiskClass{fs.FastDisk, fs.BulkDisk, fs.FastDisk, fs.BulkDisk, fs.BulkDisk} {
		if got := classOfDevice(sys, unix.Mkdev(8, uint32(minor))); got != want {
			t.Errorf("device 8:%d is %s, want %s", minor, got, want)
		}
	}
}
