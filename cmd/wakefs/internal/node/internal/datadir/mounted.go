package datadir

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/glob"
)

// CheckMounted refuses paths on a volume that /etc/fstab lists and that is not mounted. Such a path
// looks empty, but the volume may hold a file system, and would hide what is stored there now.
func CheckMounted(paths ...string) error {
	table, err := os.ReadFile("/etc/fstab")
	if err != nil {
		return nil // many containers have none
	}
	return checkMounted(string(table), paths)
}

func checkMounted(fstab string, paths []string) error {
	for line := range strings.Lines(fstab) {
		field := strings.Fields(line)
		if len(field) < 3 || strings.HasPrefix(field[0], "#") || !filepath.IsAbs(field[1]) {
			continue
		}
		// Not resolved: that would touch every volume, and one on the network may hang.
		volume := filepath.Clean(unescapeFstab.Replace(field[1]))
		for _, path := range paths {
			if isOnMissing(path, volume) {
				return fmt.Errorf("%s is on %s, which /etc/fstab lists but which is not mounted; nothing was changed: "+
					"mount it, or remove its line if it is no longer used", path, volume)
			}
		}
	}
	return nil
}

// isOnMissing reports whether a path is at or below a mount point at which nothing is mounted.
func isOnMissing(path, volume string) bool {
	isOn := glob.Within(Abs(path), volume) || glob.Within(Resolve(path), volume)
	if volume == "/" || !isOn {
		return false
	}
	mounted, err := mountinfo.Mounted(volume)
	return !mounted && (err == nil || errors.Is(err, iofs.ErrNotExist))
}

var unescapeFstab = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// CheckNotOnWakefs refuses a path on a mount of wakefs. It judges by the device of the path, or of
// the nearest folder above it that exists, and so sees through bind mounts.
func CheckNotOnWakefs(path string) error {
	var st unix.Stat_t
	for at := Abs(path); unix.Stat(at, &st) != nil && at != "/"; {
		at = filepath.Dir(at)
	}
	mounts, err := mountinfo.GetMounts(mountinfo.FSTypeFilter("fuse.wakefs"))
	if err != nil {
		return err
	}
	for _, m := range mounts {
		if unix.Mkdev(uint32(m.Major), uint32(m.Minor)) == st.Dev {
			return fmt.Errorf("%s is on the wakefs that is mounted at %s; give a folder on a disk of this machine",
				path, m.Mountpoint)
		}
	}
	return nil
}

// Resolve returns the absolute form of path without symbolic links, as far as it exists.
func Resolve(path string) string {
	path = Abs(path)
	resolved, err := filepath.EvalSymlinks(path)
	if err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(Resolve(parent), filepath.Base(path))
	}
	return path
}
