package backup

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta"
)

// describeAside says how to restore a copy that was set aside before the restored one was taken. It
// returns "" if there is none. Each of the two may have changes that the other lacks, so only the
// operator can choose.
func describeAside(data string, restored meta.Copy, slots []datadir.Slot) (string, error) {
	var disks []disk.FS
	var paths []string
	for i := range slots {
		if slots[i].Err != nil || slots[i].ID.Blank() {
			continue
		}
		d, err := disk.OpenDir(slots[i].Path)
		if err != nil {
			return "", err
		}
		defer d.Close() // nothing is written
		disks = append(disks, d)
		paths = append(paths, slots[i].Path)
	}
	found, err := meta.FindCopies(disks)
	if err != nil {
		return "", err
	}
	// A backup has no place among the copies, so each may have changes that it lacks.
	fromFile := !slices.ContainsFunc(found, func(f meta.Found) bool { return f.Copy == restored })
	var preferred strings.Builder // the copies that a restore would take first
	older := false                // than the restored copy
	for _, f := range found {
		var dirs strings.Builder
		for i, on := range f.Where {
			dir, aside := f.Dir(i)
			dir = filepath.Join(paths[on], dir)
			if aside && f.Copy != restored && (older || fromFile) {
				return fmt.Sprintf(asideText, stamp(f.Taken), dir, datadir.MetaDir(data), preferred.String(),
					data, datadir.DiskFlags(slots)), nil
			}
			fmt.Fprintf(&dirs, "    %s\n", dir)
		}
		preferred.WriteString(dirs.String())
		older = older || f.Copy == restored
	}
	return "", nil
}

const asideText = `the disks have another copy, from %s: %s
  it was set aside when older metadata took its place: it has the changes before that, and none since
  the data that only that copy refers to is kept for a week after it was set aside
  to take that copy instead, move these folders elsewhere:
    %s
%s  and run: wakefs restore --data %s%s
`
