package diagnosis

import (
	"fmt"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// checkDisks reports a node's failed, full and unchecked disks.
func (d *diagnosis) checkDisks(n *Node) {
	for _, disk := range n.BadDisks {
		name := fmt.Sprintf("disk %d of %s", disk.ID, n.label())
		if disk.Failed != "" {
			replace := admin.CommandLine("disk", "replace", fmt.Sprint(disk.ID), "--data", d.Status.Data.Path)
			d.add(admin.ProblemDiskFailed, n.ID, name+" cannot be used: "+disk.Failed,
				"bring it back, or put an empty disk in its place and run `"+replace+"`; for details run",
				"explain", fmt.Sprint(disk.ID)).about(disk.ID)
		} else {
			d.add(admin.ProblemDiskFull, n.ID, name+" is full", d.fullAdvice()).about(disk.ID)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(n.Unwritable)) {
		d.add(admin.ProblemDiskFailed, n.ID, fmt.Sprintf("disk %d of %s rejects writes: %s", id, n.label(), n.Unwritable[id]),
			"check the disk, its quota and free inodes (`df -i`), and the node's limits on file size and open files; "+
				"the node tries again by itself").about(id)
	}
	for _, id := range n.Unchecked {
		d.add(admin.ProblemDiskUnchecked, n.ID, fmt.Sprintf("disk %d of %s is being checked for missing shards", id, n.label()),
			"take no other disk or node away meanwhile, and follow that with", "status", "--watch").about(id)
	}
}
