package conscience

import (
	"math"

	"github.com/wakefs/wakefs/fs"
)

// Shares returns, for each server, the part of all new stripes that should have a shard on it. That
// is in proportion to its score times its size, with two exceptions. No disk, node or zone gets
// more shards of a stripe than t allows. And each of the Bottlenecks gets that many whatever its
// score, so that no capacity is wasted. The servers must support the scheme.
func Shares(servers []Candidate, scheme fs.Scheme, t fs.Tolerance) []float64 {
	const precedence = 1e9 // the factor for a bottleneck, which puts it above all others
	first := map[fs.ServerID]bool{}
	for _, b := range Bottlenecks(servers, scheme, t) {
		for _, id := range b.Servers {
			first[id] = true
		}
	}

	d := division{filling: newFilling(servers, t), weights: weightsOf(servers), shares: make([]float64, len(servers))}
	d.scheme = scheme
	for i := range servers {
		if first[servers[i].Info.ID] {
			d.weights[i] *= precedence
		}
	}
	d.divide(d.root, float64(scheme.Shards()))
	return d.shares
}

// A division distributes the slots of a stripe over the parts of a cluster.
type division struct {
	*filling
	weights, shares []float64 // of each server
}

// divide finds the rate at which the inner parts of p claim its slots, and gives each its claim.
func (d *division) divide(p *part, slots float64) {
	if p.isDisk() {
		d.shares[p.servers[0]] = slots
		return
	}

	low, high := 1e-50, 1e10
	for range 32 {
		if rate := math.Sqrt(low * high); d.innerClaims(p, rate) < slots {
			low = rate
		} else {
			high = rate
		}
	}
	for _, inner := range p.inner {
		d.divide(inner, d.claim(inner, low))
	}
}

// claim returns the slots that a part takes at a rate of slots per weight.
func (d *division) claim(p *part, rate float64) float64 {
	if p.isDisk() {
		return min(1, rate*d.weights[p.servers[0]])
	}
	return min(float64(d.limit(p)), d.innerClaims(p, rate))
}

func (d *division) innerClaims(p *part, rate float64) (slots float64) {
	for _, inner := range p.inner {
		slots += d.claim(inner, rate)
	}
	return slots
}
