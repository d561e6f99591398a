package protection

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// MakingRoom reports whether groups move although they have their protection and all their disks
// stay, which they do only to relieve full disks. left estimates the bytes of shards that have yet
// to be copied.
func MakingRoom(m *fs.ClusterMap, census []fs.CensusRow) (left uint64, moving bool) {
	layout := NewLayout(m)
	target := Target(m.Protection, m.Servers)
	stored := map[fs.PGID]uint64{}
	for _, row := range census {
		stored[row.PG] += row.Bytes
	}
	draining := func(id fs.ServerID) bool { return layout.servers[id].Draining }
	held := map[fs.ServerID]uint64{}
	incoming := map[fs.ServerID]uint64{}
	for _, pg := range m.PGs {
		slot := stored[pg.ID] / uint64(pg.Scheme.K)
		for _, id := range pg.Members {
			held[id] += slot
		}
		stays := layout.Unavailable(&pg) == 0 && !slices.ContainsFunc(pg.Members, draining)
		for _, id := range pg.Next {
			if stays && layout.Meets(&pg, target) && !slices.Contains(pg.Members, id) {
				incoming[id] += slot
			}
		}
	}
	for i, st := range m.Status {
		id := m.Servers[i].ID
		copied := st.LiveBytes - min(held[id], st.LiveBytes)
		left += incoming[id] - min(copied, incoming[id])
	}
	return left, len(incoming) > 0
}
