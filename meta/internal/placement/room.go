package placement

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// A stripe needs room on several disks, so an empty disk among full ones is of no use by itself.
// When a cluster runs short of space, slots therefore move from its full disks into space that no
// stripe could use. Writers lose nothing by that, not even during a move. Each round of moves adds
// to the space that can be written, so the rounds end.

// lowMark returns the free bytes below which a disk or a cluster of some size is short of space.
func lowMark(size uint64) uint64 { return max(size/10, minMoveRoom) }

// maxMoveCost is how many bytes may move for each byte that can be written afterwards.
const maxMoveCost = 4

// makeRoom starts the moves in groups that let writers use more of the free space. Repairs and
// drains come first.
func (p *planner) makeRoom(groups []fs.PG) {
	if len(p.moves) > 0 {
		return
	}
	r, needed := p.newRoomPlan(groups)
	if !needed {
		return
	}
	for _, m := range r.bestRound() {
		m.pg.Next = m.next
		m.pg.Writable = false
		p.moves = append(p.moves, *m.pg)
	}
}

// makesRoom reports whether a sound group's move is worth completing, because it relieves a full
// disk. The mark is higher than for its start, so that a few deletions do not cancel it.
func (p *planner) makesRoom(pg *fs.PG) bool {
	if len(pg.Next) != len(pg.Members) || !p.meetsWith(pg, pg.Next) {
		return false
	}
	for i, id := range pg.Members {
		from, to := p.byID[id], p.byID[pg.Next[i]]
		relieves := from.Free < 2*lowMark(from.Size) && from.Free < to.Free
		if from != to && !relieves {
			return false
		}
	}
	return true
}

// meetsWith reports whether a group would meet the target with other members.
func (p *planner) meetsWith(pg *fs.PG, members []fs.ServerID) bool {
	return p.layout.Meets(&fs.PG{Scheme: pg.Scheme, Members: members}, p.target)
}

// A roomPlan is the cluster as it will be after the moves that were chosen so far.
type roomPlan struct {
	*planner
	disks    []conscience.Candidate
	unusable []uint64 // the bytes of each disk that neither writers nor those moves can use
	room     uint64   // the bytes of data that can be written before any move
	movable  []*fs.PG
}

// A slotMove gives one slot of a group to another disk.
type slotMove struct {
	pg       *fs.PG
	next     []fs.ServerID
	from, to int    // indexes of roomPlan.disks
	bytes    uint64 // of the slot's shards
	room     uint64 // the bytes of data that can be written after it
}

// newRoomPlan returns a plan without moves. None is needed unless all disks work and stay, and the
// cluster is short of space although some disk has plenty.
func (p *planner) newRoomPlan(groups []fs.PG) (r roomPlan, needed bool) {
	r.planner = p
	var empty []conscience.Candidate
	for _, c := range p.servers {
		if c.Info.Lost {
			continue
		}
		if _, works := p.free[c.Info.ID]; !works || c.Info.Draining {
			return r, false
		}
		r.disks = append(r.disks, c)
		empty = append(empty, conscience.Candidate{Info: c.Info, Free: c.Size})
	}
	if !slices.ContainsFunc(r.disks, isShort) {
		return r, false
	}
	for i := range r.disks { // a disk that has replaced a lost one is about to fill up
		disk := &r.disks[i]
		disk.Free -= min(disk.Free, p.budget().Awaited(disk.Info.ID))
	}
	for i := range groups {
		pg := &groups[i]
		if !slices.ContainsFunc(pg.Members, p.leaves) {
			r.movable = append(r.movable, pg)
		}
	}
	size, _ := conscience.Capacity(empty, p.target)
	r.room, r.unusable = conscience.Capacity(r.disks, p.target)

	// A rebuild stops just above the low mark, and may go on after the moves.
	isShortOfRoom := r.room < lowMark(size) || p.budget().Headroom() == 0
	return r, isShortOfRoom && slices.Max(r.unusable) > minMoveRoom
}

func isShort(c conscience.Candidate) bool { return c.Free < lowMark(c.Size) }

// bestRound returns the moves to make at once. It looks beyond one that gains nothing by itself,
// since a stripe may need room on more than two disks.
func (r *roomPlan) bestRound() (best []slotMove) {
	var round []slotMove
	moved, most := uint64(0), r.room+fs.MaxStripe
	for range maxMoving {
		options := r.options()
		if len(options) == 0 {
			break
		}
		m := slices.MaxFunc(options, r.compare)
		r.disks = r.after(&m)
		r.unusable[m.to] -= m.bytes
		r.movable = slices.DeleteFunc(r.movable, func(pg *fs.PG) bool { return pg == m.pg })
		round = append(round, m)
		moved += m.bytes
		if m.room > most && moved <= maxMoveCost*(m.room-r.room) {
			best = round
			most = m.room
		}
	}
	return best
}

// options returns the possible moves from a full disk to the one with the most unusable space.
func (r *roomPlan) options() (moves []slotMove) {
	to := slices.Index(r.unusable, slices.Max(r.unusable))
	destination := r.disks[to]
	for _, pg := range r.movable {
		bytes := r.slotBytes(pg)
		fits := bytes+minMoveRoom <= min(r.unusable[to], r.free[destination.Info.ID])
		if bytes == 0 || !fits || slices.Contains(pg.Members, destination.Info.ID) {
			continue
		}
		for from, source := range r.disks {
			slot := slices.Index(pg.Members, source.Info.ID)
			if slot < 0 || !isShort(source) || source.Free >= destination.Free-bytes {
				continue
			}
			m := slotMove{pg: pg, next: slices.Clone(pg.Members), from: from, to: to, bytes: bytes}
			m.next[slot] = destination.Info.ID
			if r.meetsWith(pg, m.next) {
				m.room, _ = conscience.Capacity(r.after(&m), r.target)
				moves = append(moves, m)
			}
		}
	}
	return moves
}

// after returns the disks as a move leaves them.
func (r *roomPlan) after(m *slotMove) []conscience.Candidate {
	disks := slices.Clone(r.disks)
	disks[m.from].Free += m.bytes
	disks[m.to].Free -= m.bytes
	return disks
}

// compare orders moves by the room that they leave. Among equals, it prefers the fullest node and
// then the largest slot, which help the next move most.
func (r *roomPlan) compare(a, b slotMove) int {
	return cmp.Or(
		cmp.Compare(a.room, b.room),
		cmp.Compare(r.freeOnNodeOf(b.from), r.freeOnNodeOf(a.from)),
		cmp.Compare(a.bytes, b.bytes),
	)
}

func (r *roomPlan) freeOnNodeOf(disk int) (bytes uint64) {
	node := r.disks[disk].Info.Node()
	for _, c := range r.disks {
		if c.Info.Node() == node {
			bytes += c.Free
		}
	}
	return bytes
}
