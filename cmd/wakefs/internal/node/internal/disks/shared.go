package disks

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// Devices names the device of each disk that shares one with another disk.
func (l *Local) Devices() map[fs.ServerID]string {
	l.mu.RLock()
	defer l.mu.RUnlock()
	disks := map[string]int{}
	for _, device := range l.devices {
		disks[device]++
	}
	shared := maps.Clone(l.devices)
	maps.DeleteFunc(shared, func(_ fs.ServerID, device string) bool { return disks[device] < 2 })
	return shared
}

// SharedDevices returns the sets of disks that are on one device, as sorted paths.
func (l *Local) SharedDevices() (sets [][]string) {
	devices := l.Devices()
	l.mu.RLock()
	defer l.mu.RUnlock()
	byDevice := map[string][]string{}
	for id, device := range devices {
		byDevice[device] = append(byDevice[device], l.paths[id])
	}
	for _, paths := range byDevice {
		sets = append(sets, slices.Sorted(slices.Values(paths)))
	}
	slices.SortFunc(sets, slices.Compare)
	return sets
}

// deviceOf identifies the device of a folder that is on the host file system of that name.
func deviceOf(path, system string) string {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return system
	}
	return cmp.Or(wholeDevice(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev))), system)
}

// wholeDevice returns the name of the device that holds a block device, given by its folder in
// sysfs, or "" if that does not exist. It sees through partitions, and through volumes of LVM or
// LUKS that lie on a single device.
func wholeDevice(dir string) string {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return ""
	}
	if _, err := os.Stat(filepath.Join(dir, "partition")); err == nil {
		return wholeDevice(filepath.Dir(dir))
	}
	// Most devices have none.
	if below, _ := os.ReadDir(filepath.Join(dir, "slaves")); len(below) == 1 {
		return wholeDevice(filepath.Join(dir, "slaves", below[0].Name()))
	}
	return filepath.Base(dir)
}

// onOneDevice reports whether all disks of the cluster are on one file system of this host.
func (c *Cluster) onOneDevice() bool {
	c.updating.Lock()
	hasRemote := c.hasRemote
	c.updating.Unlock()
	ids := c.ids()
	return !hasRemote && (len(ids) == 0 || c.sharers(ids[0]) == uint64(len(ids)))
}
