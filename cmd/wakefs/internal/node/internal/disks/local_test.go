package disks

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestMountSource(t *testing.T) {
	var x unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, "/proc", 0, unix.STATX_MNT_ID, &x); err != nil || x.Mask&unix.STATX_MNT_ID == 0 {
		t.Skipf("statx reports no mount IDs: %v", err)
	}
	if mountSource(x.Mnt_id) == "" {
		t.Error("the mount of /proc has no source")
	}
	if got := mountSource(1 << 40); got != "" {
		t.Errorf("a mount that does not exist has the source %q", got)
	}
}

func TestCPUMeter(t *testing.T) {
	var c cpuMeter
	c.sample()
	if c.idle() != 1 {
		t.Errorf("idle share after one sample = %v, want 1", c.idle())
	}
	if c.busy <= 0 || c.total < c.busy {
		t.Fatalf("sampled %v busy seconds of %v", c.busy, c.total)
	}
	c.busy, c.total = c.busy/2, c.total/2 // an earlier sample
	c.sample()
	if idle := c.idle(); idle < 0 || idle >= 1 {
		t.Errorf("idle share = %v, want at least 0 and below 1", idle)
	}
}
