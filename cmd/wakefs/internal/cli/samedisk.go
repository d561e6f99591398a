package cli

import (
	"fmt"
	"strings"

	"golang.org/x/sys/unix"
)

// A disk that is not mounted, or whose path is mistyped, is just a directory on the root file
// system. A new node cannot detect the mistake, so it stores data there and warns.

// device returns the device of the file system that holds dir, or 0 if dir does not exist.
func device(dir string) uint64 {
	var st unix.Stat_t
	if unix.Stat(dir, &st) != nil {
		return 0
	}
	return st.Dev
}

// sameDiskWarning warns of disks that share a file system, or that are on the root file system
// while others are not. It returns "" if all are separate.
func sameDiskWarning(disks []string) string {
	on := map[uint64][]string{}
	for _, d := range disks {
		if dev := device(d); dev != 0 {
			on[dev] = append(on[dev], d)
		}
	}
	for _, d := range disks {
		switch with, root := on[device(d)], device(d) == device("/"); {
		case len(with) > 1:
			return fmt.Sprintf("%s are on one file system, and are lost together: is each mounted?",
				strings.Join(with, " and "))
		case root && len(on) > 1:
			return fmt.Sprintf("%s is on the file system of /, and the others are not: is it mounted?", d)
		}
	}
	return ""
}
