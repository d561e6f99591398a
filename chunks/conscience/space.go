package conscience

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Usable returns how many bytes of data fit on servers with the given free bytes, spread over the
// given number of hosts. It assumes that the hosts are alike; Capacity does not.
//
// Servers differ in size. While all have room, stripes use the scheme for that many servers. When
// the smallest are full, they use the scheme for those that remain, as long as it has redundancy. A
// stripe has at most one shard per server, so the larger servers can be filled only if the others
// together have enough room.
func Usable(room []uint64, hosts int) uint64 {
	room = slices.Clone(room)
	alone := len(room) == 1
	var data float64
	for {
		room = slices.DeleteFunc(room, func(r uint64) bool { return r == 0 })
		if len(room) == 0 {
			return uint64(data)
		}
		scheme := PolicyFor(len(room), min(hosts, len(room)))
		if scheme.K == 0 || scheme.M == 0 && !alone {
			return uint64(data)
		}
		each := perServer(room, scheme)
		if each == 0 {
			return uint64(data)
		}
		data += float64(each) * float64(scheme.K)
		for i := range room {
			room[i] -= min(room[i], each)
		}
	}
}

// perServer returns the most bytes that one server takes under the scheme: the largest shard length
// that a single huge stripe could have.
func perServer(room []uint64, scheme fs.Scheme) uint64 {
	n := float64(scheme.Shards())
	sorted := slices.Sorted(slices.Values(room))
	// For shard length s, servers smaller than s are full and the others hold s each. Solve for a
	// total of n·s.
	var below float64
	for i, r := range sorted {
		above := float64(len(sorted) - i)
		if above < n { // the smaller servers are the limit
			if s := below / (n - above); s <= float64(r) {
				return uint64(s)
			}
		}
		below += float64(r)
	}
	return uint64(below / n)
}
