package placement

import (
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
)

// unblockRepairs moves the slots whose disks have no room for their missing shards. That happens
// when a small disk takes over from a lost one before its replacement is there.
func (p *planner) unblockRepairs(groups []fs.PG) {
	if !slices.ContainsFunc(p.servers, func(c conscience.Candidate) bool { return p.refusesShards(c.Info.ID) }) {
		return
	}
	missing := map[fs.PGID]uint32{}
	for _, row := range p.census() {
		missing[row.PG] |= row.Missing
	}
	for i := range groups {
		pg := &groups[i]
		for slot, id := range pg.Members {
			blocked := missing[pg.ID]&(1<<slot) != 0 && p.refusesShards(id)
			if blocked && len(pg.Next) == 0 && !slices.ContainsFunc(pg.Members, p.leaves) && p.mayStartMove(pg) {
				p.moveSlot(pg, slot)
			}
		}
	}
}

// refusesShards reports whether a server works, but has no room for the largest shard.
func (p *planner) refusesShards(id fs.ServerID) bool {
	free, works := p.free[id]
	return works && protection.IsFull(free)
}

// moveSlot starts to move one slot to a server that has room for it, if the target allows any.
func (p *planner) moveSlot(pg *fs.PG, slot int) {
	next := slices.Clone(pg.Members)
	for _, c := range p.ownClassFirst(pg, p.destinations(pg)) {
		next[slot] = c.Info.ID
		if p.hasRoomFor(pg, c) && p.meetsWith(pg, next) {
			p.startMove(pg, next)
			pg.Writable = false
			return
		}
	}
}
