package conscience

import (
	"math/rand/v2"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// policies lists the schemes with the minimum number of servers for each, best first.
var policies = []struct {
	servers int
	scheme  fs.Scheme
}{
	{11, fs.Scheme{K: 8, M: 3}},
	{6, fs.Scheme{K: 4, M: 2}},
	{3, fs.Scheme{K: 2, M: 1}},
	{2, fs.Scheme{K: 1, M: 1}},
	{1, fs.Scheme{K: 1, M: 0}},
}

// PolicyFor chooses the scheme for new stripes from the numbers of usable servers and hosts. It
// returns the widest scheme that the servers support and that, with more than one host, survives
// the loss of a whole host.
func PolicyFor(servers, hosts int) fs.Scheme {
	for _, p := range policies {
		if servers >= p.servers && (hosts <= 1 || hosts*int(p.scheme.M) >= p.scheme.Shards()) {
			return p.scheme
		}
	}
	return fs.Scheme{K: 1, M: 0}
}

// GroupsFor returns the minimum number of placement groups. That is about one per server, so that
// member orders differ; with thousands of servers, each is in two groups on average. With fewer
// groups, disks of different sizes could not get different shares. With more, more combinations of
// disk failures would lose data.
func GroupsFor(servers int, s fs.Scheme) int {
	return max(min(servers, 64), 2*servers/s.Shards())
}

// Weight returns the weight of a placement group, from 0 (not writable) to 100. It is the lowest
// score of its members, since a stripe is as slow as its slowest member and does not fit at all if
// one is full.
func Weight(scores []float64) float64 {
	if len(scores) == 0 {
		return 0
	}
	w := scores[0]
	for _, s := range scores[1:] {
		w = min(w, s)
	}
	return w
}

// PickPG chooses the group for a new stripe by the power of two choices: it samples two writable
// groups by weight, and takes the one with fewer bytes in flight per weight. If no group has any
// weight, it takes a spare one, which is writable with weight 0. It returns an index into pgs, or
// -1 if none is writable.
func PickPG(pgs []fs.PG, load func(fs.PGID) int64, rng *rand.Rand) int {
	total := uint64(0)
	for i := range pgs {
		total += weight(&pgs[i])
	}
	if total == 0 {
		return slices.IndexFunc(pgs, func(pg fs.PG) bool { return pg.Writable })
	}
	a, b := draw(pgs, rng.Uint64N(total)), draw(pgs, rng.Uint64N(total))
	if relative(&pgs[b], load) < relative(&pgs[a], load) {
		return b
	}
	return a
}

func weight(pg *fs.PG) uint64 {
	if !pg.Writable {
		return 0
	}
	return uint64(pg.Weight)
}

func draw(pgs []fs.PG, x uint64) int {
	for i := range pgs {
		w := weight(&pgs[i])
		if x < w {
			return i
		}
		x -= w
	}
	return len(pgs) - 1
}

func relative(pg *fs.PG, load func(fs.PGID) int64) float64 {
	return float64(load(pg.ID)) / float64(pg.Weight)
}
