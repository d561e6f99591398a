package placement

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// Servers can be in their fair numbers of groups, and still no weights give them their shares: one
// that is due much may occur only together with one that is due little. Then a further group is
// opened, with the servers that get too little. There are at most half as many again as otherwise.

// missedShare is the part of its share that a server must miss for that.
const missedShare = 1.5 * weightTolerance

// widen opens one further group if the shares need that, and reports whether it has.
func (s *sharing) widen(due []float64) bool {
	if areEven(due) || 2*len(s.open) >= 3*conscience.GroupsFor(len(s.healthy), s.scheme) {
		return false
	}
	lacks := s.lacksAtBest(due)
	if lacks == nil {
		return false
	}

	best, members := 0.0, []fs.ServerID(nil)
	for _, next := range s.candidates(lacks) {
		sum := 0.0
		for _, id := range next {
			sum += lacks[id]
		}
		if sum > best && s.indexOf(s.open, next) < 0 && s.suits(next) {
			best, members = sum, next
		}
	}
	return members != nil && s.openGroup(members)
}

// candidates returns the members of the groups in reserve, and those of the open groups with the
// server that lacks most in each slot.
func (s *sharing) candidates(lacks map[fs.ServerID]float64) (lists [][]fs.ServerID) {
	for _, i := range s.reserve {
		lists = append(lists, s.groups[i].Members)
	}

	neediest := slices.MaxFunc(s.healthy, func(a, b conscience.Candidate) int { return cmp.Compare(lacks[a.Info.ID], lacks[b.Info.ID]) }).Info
	for _, i := range s.open {
		if slices.Contains(s.groups[i].Members, neediest.ID) {
			continue
		}
		for slot := range s.groups[i].Members {
			next := slices.Clone(s.groups[i].Members)
			next[slot] = neediest.ID
			if s.onNode(next, neediest.Node()) <= conscience.Limit(s.scheme, s.writeTarget.Nodes) {
				lists = append(lists, next)
			}
		}
	}
	return lists
}

// lacksAtBest returns what each server lacks of its share under the best weights, which is negative
// for a surplus. It returns nil if they are good enough.
func (s *sharing) lacksAtBest(due []float64) map[fs.ServerID]float64 {
	index := map[fs.ServerID]int{}
	for i, c := range s.healthy {
		index[c.Info.ID] = i
	}
	w := weighing{servers: len(s.healthy)}
	for _, i := range s.open {
		w.add(s.groups[i].Members, index)
	}

	has := w.shares(w.fit(due))
	if meets(has, due, missedShare) {
		return nil
	}
	lacks := map[fs.ServerID]float64{}
	for id, i := range index {
		lacks[id] = due[i] - has[i]
	}
	return lacks
}

// indexOf returns the position in a list of a group with these members, in any order, or -1.
func (s *sharing) indexOf(list []int, members []fs.ServerID) int {
	sorted := slices.Sorted(slices.Values(members))
	return slices.IndexFunc(list, func(i int) bool { return slices.Equal(slices.Sorted(slices.Values(s.groups[i].Members)), sorted) })
}

// openGroup takes a group from the reserve, or makes one, and reports whether that is writable.
func (s *sharing) openGroup(members []fs.ServerID) bool {
	at, pg := len(s.groups), fs.PG{Epoch: 1, Scheme: s.scheme, Members: members, Weight: evenWeight}
	r := s.indexOf(s.reserve, members)
	if r >= 0 {
		at, pg = s.reserve[r], s.groups[s.reserve[r]]
	}
	pg = s.revise(pg)
	if !pg.Writable {
		return false
	}

	if r >= 0 {
		s.groups[at], s.reserve = pg, slices.Delete(s.reserve, r, r+1)
	} else {
		s.groups = append(s.groups, pg)
	}
	s.open = append(s.open, at)
	s.count(pg.Members, 1)
	return true
}
