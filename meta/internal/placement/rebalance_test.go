package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// hostsWithDisks returns candidates, with the given number of disks on each host.
func hostsWithDisks(disks ...int) []conscience.Candidate {
	var out []conscience.Candidate
	for host, n := range disks {
		for disk := range n {
			id := fs.ServerID(len(out) + 1)
			out = append(out, conscience.Candidate{
				Info: fs.ServerInfo{ID: id, Domain: fmt.Sprintf("box%d/%d", host, disk)}, Score: 50, Size: 1,
			})
		}
	}
	return out
}

// settle plans and completes moves, as the nodes would, until none is left.
func settle(t *testing.T, pgs []fs.PG, servers []conscience.Candidate, rng *rand.Rand) []fs.PG {
	t.Helper()
	for range 1000 {
		pgs = evolve(t, pgs, servers, rng)
		moving := 0
		for i := range pgs {
			pg := &pgs[i]
			if len(pg.Next) == 0 {
				continue
			}
			if pg.Writable {
				t.Errorf("group %d is writable while it moves: %+v", pg.ID, pg)
			}
			moving++
			pg.Members, pg.Next = pg.Next, nil
			pg.Scheme.M = uint8(len(pg.Members)) - pg.Scheme.K
			pg.Epoch++
		}
		if moving > maxMoving {
			t.Errorf("%d groups move at a time", moving)
		}
		if moving == 0 {
			return pgs
		}
	}
	t.Fatalf("the groups never stop moving: %+v", pgs)
	return nil
}

// endangered counts the groups that would lose data if one host failed.
func endangered(pgs []fs.PG, servers []conscience.Candidate) (n int) {
	for _, pg := range pgs {
		on := map[string]int{}
		for _, m := range pg.Members {
			host := servers[m-1].Info.Node()
			on[host]++
			if on[host] > int(pg.Scheme.M) {
				n++
				break
			}
		}
	}
	return n
}

// TestRebalanceAfterHostsJoin checks that data written on one host comes to survive the loss of any
// host, once other hosts have room for it.
func TestRebalanceAfterHostsJoin(t *testing.T) {
	rng := testkit.Rand(t)
	for _, c := range []struct{ before, after []int }{
		{[]int{1}, []int{1, 1}},
		{[]int{1}, []int{1, 1, 1}},
		{[]int{3}, []int{3, 2}},
		{[]int{3}, []int{3, 1, 1}},
		{[]int{6}, []int{6, 6}},
		{[]int{6}, []int{6, 2, 2}},
		{nil, []int{1, 5, 5}},
		{[]int{5, 5}, []int{5, 5, 1}},
		{[]int{2, 2}, []int{2, 2, 2, 2}},
	} {
		pgs := settle(t, nil, hostsWithDisks(c.before...), rng)
		pgs = settle(t, pgs, hostsWithDisks(c.after...), rng)
		if n := endangered(pgs, hostsWithDisks(c.after...)); n > 0 {
			t.Errorf("%v, then %v: %d groups would lose data with one host: %+v", c.before, c.after, n, pgs)
		}
		if len(writable(pgs)) == 0 {
			t.Errorf("%v, then %v: nothing can be written", c.before, c.after)
		}
	}
	pgs := settle(t, settle(t, nil, hostsWithDisks(3), rng), hostsWithDisks(3, 1), rng)
	if len(writable(pgs)) == 0 || slices.ContainsFunc(pgs, func(p fs.PG) bool { return len(p.Next) > 0 }) {
		t.Errorf("three disks and one, which has no room for two shards of each stripe: %+v", pgs)
	}
}

// TestDrain checks that a draining host ends up in no group, if the others have room.
func TestDrain(t *testing.T) {
	rng := testkit.Rand(t)
	for _, disks := range [][]int{{1, 1, 1, 1}, {3, 3, 3}, {4}} {
		servers := hostsWithDisks(disks...)
		pgs := settle(t, nil, servers, rng)
		gone := servers[0].Info.Node()
		for i := range servers {
			if servers[i].Info.Node() == gone && (len(disks) > 1 || i == 0) {
				servers[i].Info.Draining, servers[i].Score = true, 0
			}
		}
		for _, pg := range settle(t, pgs, servers, rng) {
			for _, m := range pg.Members {
				if servers[m-1].Info.Draining {
					t.Errorf("%v: group %+v is still on a draining server", disks, pg)
				}
			}
		}
	}
}

// TestFullOrUnreachableHostMovesNothing checks that groups that survive the loss of any host do not
// change while a host is full or unreachable. Extra parity would go where space is short, and be
// useless once the host is back.
func TestFullOrUnreachableHostMovesNothing(t *testing.T) {
	rng := testkit.Rand(t)
	for _, disks := range [][]int{{1, 1, 1}, {5, 5, 5}, {1, 5, 5}, {4, 4, 4, 4}} {
		servers := hostsWithDisks(disks...)
		pgs := settle(t, nil, servers, rng)
		for i := range disks[0] {
			servers[i].Score = 0
		}
		for _, pg := range settle(t, pgs, servers, rng)[:len(pgs)] {
			if old := pgs[pg.ID-1]; pg.Scheme != old.Scheme || !slices.Equal(pg.Members, old.Members) {
				t.Errorf("%v: group %d went from %v on %v to %v on %v", disks, pg.ID, old.Scheme, old.Members, pg.Scheme,
					pg.Members)
			}
		}
	}
}

// TestGroupsWithDataMoveFirst drains a disk that is in many groups, of which the last has data.
func TestGroupsWithDataMoveFirst(t *testing.T) {
	const groups = 3 * maxMovingEmpty
	servers := hostsWithDisks(1, 1, 1)
	servers[0].Info.Draining, servers[0].Score = true, 0
	members := []fs.ServerID{servers[0].Info.ID, servers[1].Info.ID}
	var pgs []fs.PG
	for id := range fs.PGID(groups) {
		pgs = append(pgs, fs.PG{ID: id + 1, Epoch: 1, Scheme: fs.Scheme{K: 1, M: 1}, Members: members, Weight: 1})
	}
	state := clusterOf(servers)
	state.stored = func() map[fs.PGID]uint64 { return map[fs.PGID]uint64{groups: 1} }
	var moving []fs.PGID
	for _, pg := range plan(state, pgs, rand.New(rand.NewPCG(1, 0))) {
		if len(pg.Next) > 0 {
			moving = append(moving, pg.ID)
		}
	}
	if len(moving) != maxMovingEmpty+1 || !slices.Contains(moving, groups) {
		t.Errorf("the groups %v move", moving)
	}
}
