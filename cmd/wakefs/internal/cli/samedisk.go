package cli

import (
	"fmt"
	"strings"

	"golang.org/x/sys/unix"
)

// A disk that is not mounted, or whose name is mistyped, is a folder of the machine's own disk. At the first start nobody can know what was meant: data goes there.

// device is the file system that a folder is on; 0: it is not there.
func device(dir string) uint64 {
	var st unix.Stat_t
	if unix.Stat(dir, &st) != nil {
		return 0
	}
	return st.Dev
}

// oneDisk says which of a node's disks fail together, or are on the machine's own beside others that are not; empty: all are apart.
func oneDisk(disks []string) string {
	on := map[uint64][]string{}
	for _, d := range disks {
		if dev := device(d); dev != 0 {
			on[dev] = append(on[dev], d)
		}
	}
	for _, d := range disks {
		switch with, root := on[device(d)], device(d) == device("/"); {
		case len(with) > 1:
			return fmt.Sprintf("%s are on one file system, and are lost together: is each mounted?", strings.Join(with, " and "))
		case root && len(on) > 1:
			return fmt.Sprintf("%s is on the file system of /, and the others are not: is it mounted?", d)
		}
	}
	return ""
}
