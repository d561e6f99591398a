package mountpoint

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Programs may write to a mount point while nothing is mounted on it, for example early in boot.
// Their files would fill another disk, and the mount point would no longer be empty. A mount point
// that is used at boot is therefore made immutable (`chattr +i`), which stops even root and does
// not affect the mount. Existing files are hidden, because the node must start.

// Seal makes the mount point immutable. Call it early: a node may wait for a quorum before it
// mounts. Some file systems and containers do not allow it, which is not an error.
func Seal(dir string) {
	if !AtBoot(dir) || isMounted(dir) {
		return
	}
	f, err := os.Open(dir)
	if err != nil {
		return // mounting reports the problem
	}
	defer f.Close()
	var at unix.Statx_t
	if _, err := f.Readdirnames(1); !errors.Is(err, io.EOF) ||
		unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, 0, &at) != nil || at.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		return // not empty, or something is mounted on it
	}
	const immutable = 0x10 // FS_IMMUTABLE_FL
	if flags, err := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS); err == nil && flags&immutable == 0 {
		_ = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags|immutable))
	}
}

// AtBoot reports whether dir is mounted at every boot, by a service or through /etc/fstab.
func AtBoot(dir string) bool {
	if dir == "" {
		return false
	}
	if os.Getenv("NOTIFY_SOCKET") != "" {
		return true // systemd runs this process
	}
	abs, err := filepath.Abs(dir)
	return err == nil && inFstab(abs)
}

// inFstab reports whether /etc/fstab has an entry for the mount point.
func inFstab(dir string) bool {
	f, err := os.Open("/etc/fstab")
	if err != nil {
		return false
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if field := strings.Fields(lines.Text()); len(field) > 2 && !strings.HasPrefix(field[0], "#") &&
			unescapeMount.Replace(field[1]) == dir {
			return true
		}
	}
	return false
}

// unescapeMount decodes a path in /etc/fstab.
var unescapeMount = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
