package api

import (
	"context"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// maxSnapshotNames is how many named snapshots a report on space lists.
const maxSnapshotNames = 3

// spaceOf returns what takes the space, or nil if the replica does not lead.
func spaceOf(replica *meta.Node) *admin.Space {
	r, err := replica.SpaceReport()
	if err != nil {
		return nil
	}
	s := &admin.Space{
		Files: r.Files, Snapshots: r.Snapshots, History: r.History, Garbage: r.Garbage,
		Full: r.Capacity > 0 && r.Free == 0, Short: r.Short,
		Inline: r.Inline, InlinePartial: r.InlinePartial,
	}
	if !r.Short {
		return s
	}
	ctx, cancel := context.WithTimeout(context.Background(), reportTimeout/2)
	defer cancel()
	snapshots, err := replica.Snapshots(ctx)
	if err != nil {
		return s // the sizes are right without the names
	}
	for _, snapshot := range snapshots {
		if !snapshot.Automatic && len(s.SnapshotNames) < maxSnapshotNames {
			s.SnapshotNames = append(s.SnapshotNames, snapshot.Name)
		}
	}
	return s
}

// isCleaning reports whether a writer that finds a disk full only has to wait. No node counts as
// full then. space may be nil.
func isCleaning(m *fs.ClusterMap, space *admin.Space) bool {
	return space.Reclaiming() && !awaitsDisks(m)
}

// fullDisks returns the disks whose lack of space needs an operator. The smaller and older disks
// fill up with shards first, which is no fault while the others can take new data.
func fullDisks(m *fs.ClusterMap, space *admin.Space) map[fs.ServerID]bool {
	if isCleaning(m, space) {
		return nil
	}
	whole := protection.Measure(m)
	hasRoom := whole.Free >= max(whole.Capacity/10, 2*admin.FullBelow) && space != nil && !space.Full
	full := map[fs.ServerID]bool{}
	for i, st := range m.Status {
		ofShards := st.LiveBytes > st.Capacity/4*3
		full[m.Servers[i].ID] = protection.IsFull(st.Free) && !(ofShards && hasRoom)
	}
	return full
}
