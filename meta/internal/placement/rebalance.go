package placement

import (
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

const (
	// maxMoving limits how many groups with data are moved at a time, and maxMovingEmpty how many
	// others. Those may be many more, and cost little.
	maxMoving      = 4
	maxMovingEmpty = 32
	// maxShards is the width of fs.Stripe.Missing.
	maxShards = 32
	// minMoveRoom is the free space below which a server is no destination for moves, in bytes. Its
	// disk refuses a shard before it reports no free space at all.
	minMoveRoom = 2 * fs.MaxStripe
)

// A prospect is what will become of a group's members.
type prospect uint8

const (
	sound  prospect = iota // they meet the target, and stay
	moving                 // they are being moved, or wait for their turn
	stuck                  // no move helps, so the data must be rewritten
)

// rebalance sets pg.Next to the group's next step towards the target, if it needs one and there is
// one. The width of a group and the balance of the disks never start a move.
func (p *planner) rebalance(pg *fs.PG) prospect {
	// A move is no longer needed once a drain is canceled, or an unreachable host is back.
	isSound := !slices.ContainsFunc(pg.Members, p.leaves) && p.layout.Meets(pg, p.target)
	if len(pg.Next) > 0 && p.movePossible(pg) && (!isSound || p.makesRoom(pg)) {
		return moving
	}
	p.cancelMove(pg)
	switch {
	case isSound:
		return sound
	case slices.ContainsFunc(pg.Members, p.lost): // to be replaced, not moved
		return stuck
	}
	goal, found := p.goalFor(pg)
	if !found {
		return stuck
	}
	if p.mayStartMove(pg) {
		p.startMove(pg, p.nextMembers(pg, goal))
	}
	return moving
}

// startMove begins to give a group other members.
func (p *planner) startMove(pg *fs.PG, next []fs.ServerID) {
	pg.Next = next
	p.moves = append(p.moves, *pg)
	p.charge(pg, next)
}

// charge takes the space that a group's new members need from the budget.
func (p *planner) charge(pg *fs.PG, members []fs.ServerID) {
	for _, id := range members {
		if !slices.Contains(pg.Members, id) {
			p.budget().Take(id, p.keptBytes(pg))
		}
	}
}

// mayStartMove reports whether it is a group's turn. Data never waits for empty groups.
func (p *planner) mayStartMove(pg *fs.PG) bool {
	empty := 0
	for i := range p.moves {
		if p.stored()[p.moves[i].ID] == 0 {
			empty++
		}
	}
	if p.stored()[pg.ID] == 0 {
		return empty < maxMovingEmpty
	}
	return len(p.moves)-empty < maxMoving
}

// leaves reports whether a server is lost or draining.
func (p *planner) leaves(id fs.ServerID) bool {
	c := p.byID[id]
	return c == nil || c.Info.Lost || c.Info.Draining
}

// A goal is what a group becomes after one or more steps.
type goal struct {
	scheme       fs.Scheme
	keep         []fs.ServerID          // the members that stay
	destinations []conscience.Candidate // enough for the other slots
}

// goalFor returns the goal of a group that is not sound, unless no move helps.
func (p *planner) goalFor(pg *fs.PG) (g goal, found bool) {
	leaving := slices.ContainsFunc(pg.Members, p.leaves)
	all := p.destinations(pg)
	g.scheme = p.leastScheme(pg, all)
	if g.scheme.K == 0 && !leaving {
		return g, false // known without the census
	}
	g.destinations = slices.DeleteFunc(all, func(c conscience.Candidate) bool { return !p.hasRoomFor(pg, c) })
	if len(g.destinations) < len(all) {
		g.scheme = p.leastScheme(pg, g.destinations)
	}
	if g.scheme.K > 0 {
		g.keep = p.inPlace(pg, g.scheme)
		return g, true
	}
	// Members that leave must go somewhere, even if the group is then below the target.
	g.scheme, g.keep = pg.Scheme, slices.DeleteFunc(slices.Clone(pg.Members), p.leaves)
	enough := len(g.keep)+len(g.destinations) >= len(pg.Members)
	return g, leaving && enough && !p.betterRewritten(pg)
}

// nextMembers returns the members of a group after its next step towards a goal.
func (p *planner) nextMembers(pg *fs.PG, g goal) []fs.ServerID {
	for _, id := range g.keep {
		g.destinations = append(g.destinations, *p.byID[id])
	}
	placed, err := p.placeInClass(pg, g.destinations, g.scheme, g.keep)
	if err != nil {
		return nil // not with enough destinations
	}
	fresh := placed[len(g.keep):]
	if g.scheme != pg.Scheme { // add a parity shard first, so that no move lowers the tolerance
		return append(slices.Clone(pg.Members), fresh[0])
	}
	return p.assignSlots(pg.Members, g.keep, fresh)
}

// assignSlots returns members, with fresh servers in place of those that are not kept. Slots are
// taken over in any order. So that no node or zone holds an extra shard meanwhile, a slot stays in
// its node or zone if it can.
func (p *planner) assignSlots(members, keep, fresh []fs.ServerID) []fs.ServerID {
	next := slices.Clone(members)
	anywhere := func(*fs.ServerInfo) string { return "" }
	for _, domain := range []func(*fs.ServerInfo) string{(*fs.ServerInfo).Node, (*fs.ServerInfo).Zone, anywhere} {
		for i, old := range members {
			near := func(id fs.ServerID) bool { return domain(&p.byID[id].Info) == domain(&p.byID[old].Info) }
			at := slices.IndexFunc(fresh, near)
			if at >= 0 && next[i] == old && !slices.Contains(keep, old) {
				next[i] = fresh[at]
				fresh = slices.Delete(fresh, at, at+1)
			}
		}
	}
	return next
}

// destinations returns the servers outside a group that can take over one of its slots, if it fits.
func (p *planner) destinations(pg *fs.PG) []conscience.Candidate {
	return slices.DeleteFunc(slices.Clone(p.servers), func(c conscience.Candidate) bool {
		return c.Score == 0 || p.full(c.Info.ID) || slices.Contains(pg.Members, c.Info.ID)
	})
}

// full reports whether a server works, but has no room for the shards of a move.
func (p *planner) full(id fs.ServerID) bool {
	free, works := p.free[id]
	return works && free < minMoveRoom
}

// hasRoomFor reports whether a slot of a group fits on a server, beside those that move there,
// and leaves the writers their room.
func (p *planner) hasRoomFor(pg *fs.PG, c conscience.Candidate) bool {
	return c.Free >= p.slotBytes(pg)+p.incoming(c.Info.ID)+minMoveRoom && p.affords(pg, c.Info.ID)
}

// affords reports whether the budget for rebuilds lets a server take a slot of a group.
func (p *planner) affords(pg *fs.PG, id fs.ServerID) bool {
	bytes := p.keptBytes(pg)
	return bytes == 0 || p.budget().Allows(id, bytes)
}

// keptBytes is slotBytes without what is evicted when the disks fill up.
func (p *planner) keptBytes(pg *fs.PG) uint64 { return p.kept()[pg.ID] / uint64(pg.Scheme.K) }

// slotBytes returns the bytes of shards that each member of a group holds.
func (p *planner) slotBytes(pg *fs.PG) uint64 { return p.stored()[pg.ID] / uint64(pg.Scheme.K) }

// incoming returns at most how many bytes the moves in progress have yet to bring to a server.
func (p *planner) incoming(id fs.ServerID) (bytes uint64) {
	for i := range p.moves {
		if pg := &p.moves[i]; slices.Contains(pg.Next, id) && !slices.Contains(pg.Members, id) {
			bytes += p.slotBytes(pg)
		}
	}
	return bytes
}

// leastScheme returns the group's scheme with the least added parity that meets the target on its
// members and the destinations, or zero if there is none. Full and unreachable members count: they
// still have their shards.
func (p *planner) leastScheme(pg *fs.PG, destinations []conscience.Candidate) fs.Scheme {
	servers := slices.Clone(destinations)
	for _, id := range pg.Members {
		if !p.leaves(id) {
			servers = append(servers, *p.byID[id])
		}
	}
	for s := pg.Scheme; s.Shards() <= min(len(servers), maxShards); s.M++ {
		if conscience.Supports(servers, s, p.target) {
			return s
		}
	}
	return fs.Scheme{}
}

// inPlace returns the members that may stay where they are under a scheme.
func (p *planner) inPlace(pg *fs.PG, s fs.Scheme) (keep []fs.ServerID) {
	onNode, inZone := map[string]int{}, map[string]int{}
	for _, id := range pg.Members {
		if p.leaves(id) {
			continue
		}
		node, zone := p.byID[id].Info.Node(), p.byID[id].Info.Zone()
		if onNode[node] < conscience.Limit(s, p.target.Nodes) && inZone[zone] < conscience.Limit(s, p.target.Zones) {
			onNode[node]++
			inZone[zone]++
			keep = append(keep, id)
		}
	}
	return keep
}

// betterRewritten reports whether the data of a group that an operator drains should be rewritten,
// instead of being moved to servers on which it is below the target. That takes room for all the
// data of such groups.
func (p *planner) betterRewritten(pg *fs.PG) bool {
	if !slices.ContainsFunc(pg.Members, p.givenUp) || p.stored()[pg.ID] == 0 {
		return false
	}
	bytes := uint64(0)
	for i := range p.pgs {
		if slices.ContainsFunc(p.pgs[i].Members, p.givenUp) {
			bytes += p.stored()[p.pgs[i].ID]
		}
	}
	return bytes <= p.headroom()
}

// givenUp reports whether an operator has drained a server or declared it lost.
func (p *planner) givenUp(id fs.ServerID) bool { return p.leaves(id) && !p.overdue[id] }

func (p *planner) cancelMove(pg *fs.PG) {
	if len(pg.Next) > 0 {
		pg.Next = nil
		p.moves = slices.DeleteFunc(p.moves, func(o fs.PG) bool { return o.ID == pg.ID })
	}
}

// movePossible reports whether a move in progress can still complete: some server has yet to take
// over a slot, and each one can.
func (p *planner) movePossible(pg *fs.PG) bool {
	for i, m := range pg.Next {
		if p.byID[m] == nil || p.lost(m) || slices.Index(pg.Next, m) != i {
			return false
		}
		incoming := i >= len(pg.Members) || m != pg.Members[i]
		if incoming && (p.leaves(m) || p.full(m) || slices.Contains(pg.Members, m)) {
			return false
		}
	}
	return !slices.Equal(pg.Next, pg.Members)
}
