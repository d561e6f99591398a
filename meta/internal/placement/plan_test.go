package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// scores returns candidates with IDs from 1. A negative score stands for a lost server.
func scores(list ...float64) []conscience.Candidate {
	var out []conscience.Candidate
	for i, s := range list {
		c := conscience.Candidate{
			Info: fs.ServerInfo{ID: fs.ServerID(i + 1), Domain: fmt.Sprintf("host/%d", i)}, Score: max(s, 0),
			Size: 1,
		}
		c.Info.Lost = s < 0
		out = append(out, c)
	}
	return out
}

// clusterOf returns a cluster without data, in which the servers with a score are nearly empty.
func clusterOf(servers []conscience.Candidate) cluster {
	c := cluster{servers: slices.Clone(servers), free: map[fs.ServerID]uint64{}}
	c.stored = func() map[fs.PGID]uint64 { return byteEach }
	c.kept = func() map[fs.PGID]uint64 { return nil }
	c.budget = func() *protection.Budget { return new(protection.Budget) }
	c.headroom = func() uint64 { return 0 } // so nothing is rewritten
	for i := range c.servers {
		if s := &c.servers[i]; s.Score > 0 {
			s.Free = s.Size << 40
			c.free[s.Info.ID] = s.Free
		}
	}
	return c
}

// byteEach gives some data to more groups than any of these tests has.
var byteEach = func() map[fs.PGID]uint64 {
	stored := map[fs.PGID]uint64{}
	for id := range fs.PGID(10_000) {
		stored[id] = 1
	}
	return stored
}()

// evolve applies one plan, and checks that a second plan is empty.
func evolve(t *testing.T, pgs []fs.PG, servers []conscience.Candidate, rng *rand.Rand) []fs.PG {
	t.Helper()
	out := planned(t, pgs, servers, rng)
	if again := plan(clusterOf(servers), out, rng); len(again) != 0 {
		t.Errorf("the plan does not settle: %+v", again)
	}
	return out
}

// planned applies a plan to the groups, as the state machine would.
func planned(t *testing.T, pgs []fs.PG, servers []conscience.Candidate, rng *rand.Rand) []fs.PG {
	t.Helper()
	return apply(t, pgs, plan(clusterOf(servers), pgs, rng))
}

func apply(t *testing.T, pgs, changes []fs.PG) []fs.PG {
	t.Helper()
	out := slices.Clone(pgs)
	for _, p := range changes {
		if n := len(p.Members); n != p.Scheme.Shards() || repeats(p.Members) || repeats(p.Next) ||
			len(p.Next) > 0 && len(p.Next) != n && len(p.Next) != n+1 {
			t.Fatalf("the metadata would refuse %+v", p)
		}
		if p.ID == 0 {
			p.ID = fs.PGID(len(out) + 1)
			out = append(out, p)
			continue
		}
		if p.Epoch != out[p.ID-1].Epoch+1 {
			t.Errorf("group %d goes from epoch %d to %d", p.ID, out[p.ID-1].Epoch, p.Epoch)
		}
		out[p.ID-1] = p
	}
	return out
}

func repeats(ids []fs.ServerID) bool {
	return len(slices.Compact(slices.Sorted(slices.Values(ids)))) < len(ids)
}

// writable returns the writable groups, without spares.
func writable(pgs []fs.PG) (out []fs.PG) {
	for _, p := range pgs {
		if p.Writable && p.Weight > 0 {
			out = append(out, p)
		}
	}
	return out
}

func TestPlanPolicy(t *testing.T) {
	rng := testkit.Rand(t)
	for _, c := range []struct {
		servers int
		scheme  fs.Scheme
	}{
		{1, fs.Scheme{K: 1}}, {2, fs.Scheme{K: 1, M: 1}}, {3, fs.Scheme{K: 2, M: 1}}, {5, fs.Scheme{K: 2, M: 1}},
		{6, fs.Scheme{K: 4, M: 2}}, {11, fs.Scheme{K: 8, M: 3}}, {30, fs.Scheme{K: 8, M: 3}},
	} {
		list := make([]float64, c.servers)
		for i := range list {
			list[i] = 50
		}
		pgs := writable(evolve(t, nil, scores(list...), rng))
		covered := map[fs.ServerID]bool{}
		for _, p := range pgs {
			if p.Scheme != c.scheme || len(p.Members) != c.scheme.Shards() {
				t.Errorf("%d servers: group %+v", c.servers, p)
			}
			for _, m := range p.Members {
				covered[m] = true
			}
		}
		if len(covered) != c.servers || len(pgs) < c.servers {
			t.Errorf("%d servers: %d groups over %d", c.servers, len(pgs), len(covered))
		}
	}
	if pgs := writable(evolve(t, nil, scores(50, 50, 50), rng)); len(pgs) != 3 ||
		pgs[0].Members[0] == pgs[1].Members[0] || pgs[1].Members[0] == pgs[2].Members[0] {
		t.Errorf("three disks: %+v", pgs)
	}
}

func TestPlanFailureAndReturn(t *testing.T) {
	rng := testkit.Rand(t)
	pgs := evolve(t, nil, scores(50, 50, 50), rng)
	pgs = evolve(t, pgs, scores(50, 0, 50), rng)
	for _, p := range writable(pgs) {
		if p.Scheme != (fs.Scheme{K: 1, M: 1}) || slices.Contains(p.Members, 2) {
			t.Errorf("while 2 is unhealthy: %+v", p)
		}
	}
	if len(writable(pgs)) != 2 {
		t.Errorf("while 2 is unhealthy there are %d groups", len(writable(pgs)))
	}
	if got := writable(evolve(t, pgs, scores(50, 0, 0), rng)); len(got) != 0 {
		t.Errorf("with one of three left, data would have no redundancy: %+v", got)
	}
	pgs = evolve(t, pgs, scores(50, 50, 50), rng)
	if got := writable(pgs); len(got) != 3 || got[0].Scheme != (fs.Scheme{K: 2, M: 1}) {
		t.Errorf("after its return: %+v", pgs)
	}
	before := len(pgs)
	pgs = evolve(t, pgs, scores(50, 0, 50), rng)
	if len(pgs) != before {
		t.Errorf("the second time there are %d groups: the old ones were not used again", len(pgs))
	}
}

func TestPlanReplacesLost(t *testing.T) {
	rng := testkit.Rand(t)
	pgs := evolve(t, nil, scores(50, 50, 50), rng)
	if got := evolve(t, pgs, scores(50, -1, 50), rng); !slices.ContainsFunc(got,
		func(p fs.PG) bool { return slices.Contains(p.Members, 2) }) {
		t.Error("a lost member was dropped without a replacement")
	}
	after := evolve(t, pgs, scores(50, -1, 50, 50), rng)
	for i, p := range writable(pgs) {
		for k, m := range p.Members {
			want := m
			if m == 2 {
				want = 4
			}
			if m == 2 && after[i].Past[k] != 2 {
				t.Errorf("group %v does not remember its lost member: %v", p.Members, after[i].Past)
			}
			if after[i].Members[k] != want {
				t.Errorf("group %v became %v", p.Members, after[i].Members)
			}
		}
	}
}
