package placement

import (
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// maxMoving limits how many groups are moved at a time.
const maxMoving = 4

// rebalance sets pg.Next to the servers that the group's members must move to. It reports whether
// they can stay where they are.
func (p *planner) rebalance(pg *fs.PG) (settled bool) {
	// A move is no longer needed once a drain is canceled, or an unreachable host is back.
	if len(pg.Next) > 0 && p.movePossible(pg) && !p.toleratesHostLoss(pg) {
		return false
	}
	p.cancelMove(pg)
	keep, target := p.inPlace(pg)
	if len(keep) == len(pg.Members) && target == pg.Scheme {
		return true
	}
	if p.moving >= maxMoving {
		return false
	}
	grow := target != pg.Scheme
	if grow { // add a parity shard first, which gives misplaced members somewhere to go
		keep, target = pg.Members, fs.Scheme{K: pg.Scheme.K, M: pg.Scheme.M + 1}
	}
	placed, err := conscience.Place(p.targets, target, p.rng, keep...)
	if err != nil {
		return true // there is no better place
	}
	fresh := placed[len(keep):]
	next := slices.Clone(pg.Members)
	for i, m := range next {
		if !slices.Contains(keep, m) {
			next[i], fresh = fresh[0], fresh[1:]
		}
	}
	next = append(next, fresh...)
	if !grow && p.hostTolerantScheme(target) == target && !p.spreadOverHosts(next, target) {
		return true // the result would have to be moved again
	}
	pg.Next = next
	p.moving++
	return false
}

func (p *planner) cancelMove(pg *fs.PG) {
	if len(pg.Next) > 0 {
		pg.Next = nil
		p.moving--
	}
}

// movePossible reports whether a move in progress can still complete: some server has yet to take
// over a slot, and each one can.
func (p *planner) movePossible(pg *fs.PG) bool {
	for i, m := range pg.Next {
		c := p.byID[m]
		if c == nil || c.Info.Lost || slices.Index(pg.Next, m) != i {
			return false
		}
		incoming := i >= len(pg.Members) || m != pg.Members[i]
		if incoming && (c.Info.Draining || p.full[m] || slices.Contains(pg.Members, m)) {
			return false
		}
	}
	return !slices.Equal(pg.Next, pg.Members)
}

// inPlace returns the members that may stay where they are, and the scheme that the group needs to
// tolerate the loss of any host.
func (p *planner) inPlace(pg *fs.PG) (keep []fs.ServerID, scheme fs.Scheme) {
	if p.toleratesHostLoss(pg) {
		return pg.Members, pg.Scheme
	}
	scheme = p.hostTolerantScheme(pg.Scheme)
	on := map[string]int{}
	for _, m := range pg.Members {
		c := p.byID[m]
		if c == nil || c.Info.Lost { // to be replaced, not moved
			return pg.Members, pg.Scheme
		}
		host := hostOf(c.Info.Domain)
		if c.Info.Draining || scheme.K != 0 && on[host] >= int(scheme.M) {
			continue
		}
		on[host]++
		keep = append(keep, m)
	}
	if scheme.K == 0 {
		scheme = pg.Scheme
	}
	return keep, scheme
}

// toleratesHostLoss reports whether a group, as it is, survives the loss of any host. Full and
// unreachable hosts count as members: they still have their shards, and temporary copies would use
// up space on the others.
func (p *planner) toleratesHostLoss(pg *fs.PG) bool {
	for _, m := range pg.Members {
		if c := p.byID[m]; c == nil || c.Info.Lost || c.Info.Draining {
			return false
		}
	}
	return p.spreadOverHosts(pg.Members, pg.Scheme)
}

// hostTolerantScheme returns s with the least added parity that survives the loss of any host. It
// returns the zero scheme if there are too few hosts or disks for that.
func (p *planner) hostTolerantScheme(s fs.Scheme) fs.Scheme {
	if len(p.hosts) < 2 {
		return fs.Scheme{}
	}
	for conscience.Room(p.hosts, int(s.M)) < s.Shards() {
		if int(s.M) >= slices.Max(p.hosts) {
			return fs.Scheme{} // more parity would not help
		}
		s.M++
	}
	possible, known := p.possible[s]
	if !known {
		placed, err := conscience.Place(p.healthy, s, p.rng)
		possible = err == nil && p.spreadOverHosts(placed, s)
		p.possible[s] = possible
	}
	if !possible {
		return fs.Scheme{}
	}
	return s
}

// spreadOverHosts reports whether no host has more of the members than parity covers.
func (p *planner) spreadOverHosts(members []fs.ServerID, s fs.Scheme) bool {
	on := map[string]int{}
	for _, m := range members {
		host := hostOf(p.byID[m].Info.Domain)
		if on[host]++; on[host] > int(s.M) {
			return false
		}
	}
	return true
}
