package disks

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestWholeDevice(t *testing.T) {
	sys := t.TempDir()
	for _, partition := range []string{"sda/sda1", "sda/sda2", "sdb/sdb1"} {
		dir := filepath.Join(sys, partition)
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(dir+"/partition", nil, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	for volume, devices := range map[string][]string{"luks": {"sda/sda2"}, "lvm": {"luks"}, "raid": {"sda/sda1", "sdb/sdb1"}} {
		for _, device := range devices {
			dir := filepath.Join(sys, volume, "slaves")
			link := filepath.Join(dir, filepath.Base(device))
			if err := errors.Join(os.MkdirAll(dir, 0o755), os.Symlink(filepath.Join(sys, device), link)); err != nil {
				t.Fatal(err)
			}
		}
	}

	for dir, want := range map[string]string{"sda": "sda", "sdb/sdb1": "sdb", "lvm": "sda", "raid": "raid", "none": ""} {
		if got := wholeDevice(filepath.Join(sys, dir)); got != want {
			t.Errorf("%s is on %q, want %q", dir, got, want)
		}
	}
}
