package sched

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
)

// A node can be slow at a function, as a disk is at writing, and by the same rule: even its fastest
// recent call takes several times as long as those of most other nodes. Calls differ in their
// files, which a mean would blame on the node. Such a node still gets calls when the others are
// busy, and so shows when it has recovered.

// paceCalls is how many of a node's latest calls its pace is the fastest of.
const paceCalls = 8

// paces holds the CPU times of a function's latest calls, by Node.ID.
type paces map[string][]time.Duration

func (p paces) note(node string, cpu time.Duration) {
	times := append(p[node], cpu)
	p[node] = times[max(0, len(times)-paceCalls):]
}

// slowNodes returns how many times as long as on the others a call takes on each slow node.
func (p paces) slowNodes() (slow map[string]float64) {
	var all []time.Duration
	for _, times := range p {
		if len(times) == paceCalls {
			all = append(all, slices.Min(times))
		}
	}
	if len(all) < 2 {
		return nil
	}
	slices.Sort(all)
	peers := all[(len(all)-1)/2] // what most of the others reach, for a node that is slower

	for node, times := range p {
		pace := slices.Min(times)
		if len(times) == paceCalls && pace >= max(conscience.SlowFloor, conscience.SlowFactor*peers) {
			if slow == nil {
				slow = map[string]float64{}
			}
			slow[node] = float64(pace) / float64(peers)
		}
	}
	return slow
}
