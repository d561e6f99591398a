package cli

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestFlagsAfter checks remounts with the options that different releases of mount(8) pass.
func TestFlagsAfter(t *testing.T) {
	const ro, noexec, nosuid, nodev = unix.MS_RDONLY, unix.MS_NOEXEC, unix.MS_NOSUID, unix.MS_NODEV
	for _, c := range []struct {
		has     uintptr
		options string
		want    uintptr
	}{
		{ro | noexec | nosuid | nodev, "rw,patience=1m", nosuid | nodev},
		{nosuid | nodev | unix.MS_NOATIME, "ro,noexec", ro | noexec | nosuid | nodev | unix.MS_NOATIME},
		{noexec, "ro,noexec,rw,exec", 0},
		{nosuid | nodev, "rw,suid", nodev},
		{nosuid | nodev, "rw,dev=true", nosuid},
		{0, "rw,dev=false", nodev},
		{0, "rw,nosuid,suid=true", nosuid},
		{nosuid | nodev, "rw,nodev,noatime,user_id=0,group_id=0", nodev},
	} {
		options := strings.Split("remount,"+c.options, ",")
		if _, err := mountOptionsOf(options, false); err != nil {
			t.Errorf("%s: %v", c.options, err)
		}
		if got := flagsAfter(c.has, options); got != c.want {
			t.Errorf("%s on a mount with the flags %#x: %#x, want %#x", c.options, c.has, got, c.want)
		}
	}
}
