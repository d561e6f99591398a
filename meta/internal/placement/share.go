package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// A server that joins or returns is in few of the writable groups, and would get little of the new
// data. So groups without it are closed, and groups with it take their places, until it has its
// fair share. No data moves.
//
// Groups are never deleted, so they must not be made freely. A closed group that could be written
// is kept in reserve, and is used before a new one is made. A new disk then costs about as many
// groups as a stripe has shards, whatever the size of the cluster.

// hasChoice reports whether groups can differ in their members.
func (p *planner) hasChoice() bool {
	return p.scheme.K > 0 && len(p.absent) == 0 && len(p.healthy) > p.scheme.Shards()
}

// holdBack keeps closed groups closed, although revise has found them fit, as long as enough others
// are writable. It returns their indexes.
func (p *planner) holdBack(groups []fs.PG) (reserve []int) {
	if !p.hasChoice() {
		return nil
	}

	lacking := conscience.GroupsFor(len(p.healthy), p.scheme)
	covered := map[fs.ServerID]bool{}
	use := func(pg *fs.PG) {
		lacking--
		for _, id := range pg.Members {
			covered[id] = true
		}
	}
	for i := range groups {
		if groups[i].Writable && p.pgs[i].Writable {
			use(&groups[i])
		}
	}

	uncovered := func(id fs.ServerID) bool { return !covered[id] }
	for i := len(groups) - 1; i >= 0; i-- { // later groups have more of today's servers
		switch pg := &groups[i]; {
		case !pg.Writable || p.pgs[i].Writable:
		case lacking > 0 || slices.ContainsFunc(pg.Members, uncovered):
			use(pg)
		default:
			groups[i].Writable = false
			reserve = append(reserve, i)
		}
	}
	return reserve
}

// A sharing is the set of writable groups while evenOut changes it.
type sharing struct {
	*planner
	groups        []fs.PG
	open, reserve []int // indexes of groups
	// has counts the open groups of each healthy server. due is its fair share of them, which is
	// rounded up for the newest server, and down for the others.
	has, due map[fs.ServerID]int
}

// surplus is negative for a server that is in too few groups.
func (s *sharing) surplus(id fs.ServerID) int { return s.has[id] - s.due[id] }

// evenOut exchanges writable groups until each server is in its fair share of them, as far as the
// protection allows. Each exchange reduces the sum of what the servers lack, so a plan settles.
func (p *planner) evenOut(groups []fs.PG, reserve []int) []fs.PG {
	if !p.hasChoice() {
		return groups
	}

	s := sharing{planner: p, groups: groups, reserve: reserve, has: map[fs.ServerID]int{}, due: map[fs.ServerID]int{}}
	for i := range groups {
		if groups[i].Writable {
			s.open = append(s.open, i)
			s.count(groups[i].Members, 1)
		}
	}

	shares := conscience.Shares(p.byStanding(p.healthy), p.scheme, p.writeTarget)
	s.exchange(shares)
	for s.widen(shares) {
		s.exchange(shares)
	}

	made := slices.DeleteFunc(s.groups[len(p.pgs):], func(pg fs.PG) bool { return !pg.Writable })
	return s.groups[:len(p.pgs)+len(made)]
}

// exchange is evenOut for the present number of open groups.
func (s *sharing) exchange(shares []float64) {
	newest := slices.MaxFunc(s.healthy, func(a, b conscience.Candidate) int { return cmp.Compare(a.Info.ID, b.Info.ID) })
	for i, share := range shares {
		id := s.healthy[i].Info.ID
		s.due[id] = wholeGroups(share*float64(len(s.open)), id == newest.Info.ID)
	}

	for again := true; again; {
		again = false
		for _, c := range s.healthy {
			if s.surplus(c.Info.ID) < 0 && s.admit(c.Info.ID) {
				again = true
			}
		}
	}
}

// wholeGroups rounds a share of the groups up or down, to at least one. Equal disks differ a little
// in their free space, so a share near a whole number counts as that.
func wholeGroups(share float64, up bool) int {
	const near = 0.1
	if up {
		return max(1, int(math.Ceil(share-near)))
	}
	return max(1, int(share+near))
}

func (s *sharing) count(members []fs.ServerID, n int) {
	for _, id := range members {
		s.has[id] += n
	}
}

// admit puts a server into one more writable group, and reports whether that was possible.
func (s *sharing) admit(id fs.ServerID) bool {
	at, members := s.bestPlace(id)
	if members == nil {
		return false
	}
	if s.reopenWith(id) {
		return true
	}

	old := s.open[at]
	pg := s.revise(fs.PG{Epoch: 1, Scheme: s.scheme, Members: members, Weight: evenWeight})
	if !pg.Writable {
		return false
	}
	s.count(s.groups[old].Members, -1)
	s.count(members, 1)
	s.groups[old].Writable = false
	s.reserve = append(s.reserve, old)
	s.open[at] = len(s.groups)
	s.groups = append(s.groups, pg)
	return true
}

// bestPlace returns the position of an open group, and its members with a server in place of one
// that has a surplus. It prefers a group with few members on the server's node, and then the
// largest surplus. members is nil if there is no such place.
func (s *sharing) bestPlace(id fs.ServerID) (at int, members []fs.ServerID) {
	node := s.byID[id].Info.Node()
	fewest, largest := 0, 0
	for position, i := range s.open {
		pg := &s.groups[i]
		if slices.Contains(pg.Members, id) {
			continue
		}

		for slot, donor := range pg.Members {
			if s.surplus(donor) <= 0 {
				continue
			}
			next := slices.Clone(pg.Members)
			next[slot] = id
			neighbors := s.onNode(next, node)
			better := members == nil || neighbors < fewest || neighbors == fewest && s.surplus(donor) > largest
			if better && neighbors <= conscience.Limit(s.scheme, s.writeTarget.Nodes) && s.suits(next) {
				at, members = position, next
				fewest, largest = neighbors, s.surplus(donor)
			}
		}
	}
	return at, members
}

func (s *sharing) onNode(members []fs.ServerID, node string) (n int) {
	for _, id := range members {
		if s.byID[id].Info.Node() == node {
			n++
		}
	}
	return n
}

func (s *sharing) suits(members []fs.ServerID) bool {
	pg := fs.PG{Scheme: s.scheme, Members: members}
	return s.layout.Meets(&pg, s.writeTarget) && s.fillsBottlenecks(&pg)
}

// reopenWith exchanges an open group for one of the reserve that has a server, if that reduces what
// all servers lack. It reports whether it did.
func (s *sharing) reopenWith(id fs.ServerID) bool {
	most, from, to := 0, 0, 0
	for r, closed := range s.reserve {
		if !slices.Contains(s.groups[closed].Members, id) {
			continue
		}
		for position, open := range s.open {
			if gain := s.gain(s.groups[open].Members, s.groups[closed].Members); gain > most {
				most, from, to = gain, r, position
			}
		}
	}
	if most == 0 {
		return false
	}

	opened, closed := s.reserve[from], s.open[to]
	s.count(s.groups[closed].Members, -1)
	s.count(s.groups[opened].Members, 1)
	s.groups[opened] = s.revise(s.groups[opened])
	s.open[to] = opened
	s.reserve[from] = closed
	s.groups[closed].Writable = false
	return true
}

// gain returns by how much the servers would lack less with one group in place of another. It is 0
// if a server would be left in no group.
func (s *sharing) gain(out, in []fs.ServerID) (gain int) {
	for _, id := range in {
		if s.surplus(id) < 0 && !slices.Contains(out, id) {
			gain++
		}
	}
	for _, id := range out {
		if s.surplus(id) <= 0 && !slices.Contains(in, id) {
			gain--
			if s.has[id] == 1 {
				return 0
			}
		}
	}
	return gain
}
