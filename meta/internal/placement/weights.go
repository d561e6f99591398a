package placement

import (
	"math"
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// Writers choose among the writable groups by their weights. The weights are fitted so that each
// server gets its share of the shards (conscience.Shares), as far as those groups allow.

const (
	evenWeight = 100 // the mean weight of the writable groups
	fitRounds  = 100
	// weightTolerance is the part of its share that a server may miss before weights are changed.
	weightTolerance = 0.1
)

// A weighing holds the members of the writable groups, as indexes of planner.healthy.
type weighing struct {
	members [][]int
	servers int
}

// weigh sets the weights of the writable groups. It leaves them alone if they are good enough.
func (p *planner) weigh(groups []fs.PG) {
	if !p.hasChoice() {
		return
	}

	index := map[fs.ServerID]int{}
	servers := p.byStanding(p.healthy)
	for i := range servers {
		index[servers[i].Info.ID] = i
		// A drop counts at once if it is sharper than busy CPUs alone can make it.
		servers[i].Score = min(servers[i].Score, 4*p.healthy[i].Score)
	}

	w := weighing{servers: len(servers)}
	var open []*fs.PG
	var stored []float64
	opened := false
	for i := range groups {
		pg := &groups[i]
		if !pg.Writable {
			continue
		}
		w.add(pg.Members, index)
		open = append(open, pg)
		stored = append(stored, float64(pg.Weight))
		opened = opened || i >= len(p.pgs) || !p.pgs[i].Writable
	}

	weights := w.fit(conscience.Shares(servers, p.scheme, p.writeTarget))
	if !opened && w.alike(stored, weights) {
		return
	}
	if even := w.even(); w.alike(even, weights) {
		weights = even
	}
	for i, pg := range open {
		pg.Weight = uint32(weights[i])
	}
}

// add adds a group, given the index of each server.
func (w *weighing) add(ids []fs.ServerID, index map[fs.ServerID]int) {
	var members []int
	for _, id := range ids {
		members = append(members, index[id])
	}
	w.members = append(w.members, members)
}

func (w *weighing) even() []float64 { return slices.Repeat([]float64{evenWeight}, len(w.members)) }

// shares returns the part of all stripes that has a shard on each server.
func (w *weighing) shares(weights []float64) []float64 {
	total := 0.0
	for _, weight := range weights {
		total += weight
	}

	shares := make([]float64, w.servers)
	for g, members := range w.members {
		for _, i := range members {
			shares[i] += weights[g] / total
		}
	}
	return shares
}

// fit returns whole weights that approach the due shares, by generalized iterative scaling (Darroch
// and Ratcliff, 1972). None is 0, which would make its group a spare.
func (w *weighing) fit(due []float64) []float64 {
	weights := w.even()
	if areEven(due) {
		return weights // evenOut has done enough
	}

	for range fitRounds {
		lacks := w.shares(weights) // becomes the logarithm of the factor that each server lacks
		for i, has := range lacks {
			lacks[i] = math.Log(due[i] / has)
		}

		total := 0.0
		for g, members := range w.members {
			sum := 0.0
			for _, i := range members {
				sum += lacks[i]
			}
			weights[g] *= math.Exp(sum / float64(len(members)))
			total += weights[g]
		}
		for g := range weights {
			weights[g] = max(1, weights[g]/total*evenWeight*float64(len(weights)))
		}
	}

	for g := range weights {
		weights[g] = math.Round(weights[g])
	}
	return weights
}

func areEven(shares []float64) bool {
	return slices.Max(shares) <= (1+weightTolerance)*slices.Min(shares)
}

// alike reports whether some weights give each server about the share that the best ones do.
func (w *weighing) alike(weights, best []float64) bool {
	return meets(w.shares(weights), w.shares(best), weightTolerance)
}

// meets reports whether no server misses its due share by more than a part of that.
func meets(has, due []float64, part float64) bool {
	small := slices.Max(due) / 4 // smaller shares need not be met more closely
	for i := range due {
		if math.Abs(has[i]-due[i]) > part*max(due[i], small) {
			return false
		}
	}
	return true
}
