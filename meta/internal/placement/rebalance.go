package placement

import (
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// maxMoving bounds the groups whose members move at a time.
const maxMoving = 4

// rebalance says where a group's members are to go, in Next. It tells whether they are where they should be.
func (p *planner) rebalance(pg *fs.PG) (settled bool) {
	if len(pg.Next) > 0 {
		if p.movePossible(pg) {
			return false
		}
		pg.Next = nil
		p.moving--
	}
	keep, target := p.inPlace(pg)
	if len(keep) == len(pg.Members) && target == pg.Scheme {
		return true
	}
	if p.moving >= maxMoving {
		return false
	}
	grow := target != pg.Scheme
	if grow { // one more parity shard first; those in wrong places then have where to go
		keep, target = pg.Members, fs.Scheme{K: pg.Scheme.K, M: pg.Scheme.M + 1}
	}
	placed, err := conscience.Place(p.servers, target, p.rng, keep...)
	if err != nil {
		return true // there is nowhere to go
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
		return true // it would be moved again and again
	}
	pg.Next = next
	p.moving++
	return false
}

// movePossible tells whether a move that has begun is still possible.
func (p *planner) movePossible(pg *fs.PG) bool {
	for i, m := range pg.Next {
		c := p.byID[m]
		if c == nil || c.Info.Lost || i < len(pg.Members) && m != pg.Members[i] && c.Info.Draining || slices.Index(pg.Next, m) != i {
			return false
		}
	}
	return true
}

// inPlace returns the members that may stay where they are, and the scheme that the group needs so that any host may be lost.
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

// toleratesHostLoss tells whether a group bears the loss of any host as it is. Hosts that are full or away count: what they have is still theirs, and copies
// made for the time being would take the others' room.
func (p *planner) toleratesHostLoss(pg *fs.PG) bool {
	for _, m := range pg.Members {
		if c := p.byID[m]; c == nil || c.Info.Lost || c.Info.Draining {
			return false
		}
	}
	return p.spreadOverHosts(pg.Members, pg.Scheme)
}

// hostTolerantScheme is the scheme with the least parity, but no less than there is, whose stripes survive the loss of any host; zero if there
// are too few hosts or disks for that.
func (p *planner) hostTolerantScheme(s fs.Scheme) fs.Scheme {
	if len(p.hosts) < 2 {
		return fs.Scheme{}
	}
	for conscience.Room(p.hosts, int(s.M)) < s.Shards() {
		if int(s.M) >= slices.Max(p.hosts) {
			return fs.Scheme{} // more parity finds no more room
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

// spreadOverHosts tells whether the loss of any host leaves enough of the members.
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
