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

// What a machine mounts at each boot has programs that write there before it is mounted, or after. Their files would fill another disk, and the
// mount point would not be empty any more, so nothing could be mounted on it. Such a mount point is made immutable (`chattr +i`): root, too, is
// refused beneath the mount, and the mount itself does not care. What is there from before is hidden, for the node has to start.

// Seal does that before the mount is there: one of several nodes may wait for the others first. Some file systems and containers do not allow it.
func Seal(dir string) {
	if !AtBoot(dir) {
		return
	}
	f, err := os.Open(dir)
	if err != nil {
		return // a killed node has left its mount there, which did this
	}
	defer f.Close()
	var at unix.Statx_t
	if _, err := f.Readdirnames(1); !errors.Is(err, io.EOF) || unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, 0, &at) != nil || at.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		return // something is there, which keeps the mount away
	}
	const immutable = 0x10 // FS_IMMUTABLE_FL
	if flags, err := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS); err == nil && flags&immutable == 0 {
		_ = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags|immutable))
	}
}

// AtBoot tells whether something is mounted there whenever the machine starts: by a service, or for /etc/fstab.
func AtBoot(dir string) bool {
	abs, err := filepath.Abs(dir)
	return dir != "" && (os.Getenv("NOTIFY_SOCKET") != "" || err == nil && inFstab(abs))
}

// inFstab tells whether /etc/fstab has something for a mount point.
func inFstab(dir string) bool {
	f, err := os.Open("/etc/fstab")
	if err != nil {
		return false
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if field := strings.Fields(lines.Text()); len(field) > 2 && !strings.HasPrefix(field[0], "#") && unescapeMount.Replace(field[1]) == dir {
			return true
		}
	}
	return false
}

// unescapeMount decodes a path in /etc/fstab.
var unescapeMount = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
