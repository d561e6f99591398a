package conscience

import "github.com/wakefs/wakefs/fs"

// FairShares returns the least part of all groups of a scheme that each server should be in: that
// of its size, or that of its free space if it is smaller. It ignores the scores, which change from
// second to second.
//
// Deprecated: placement goes by Shares.
func FairShares(servers []Candidate, scheme fs.Scheme) []float64 {
	bySize, byRoom := make([]Candidate, len(servers)), make([]Candidate, len(servers))
	for i, c := range servers {
		bySize[i] = Candidate{Score: 1, Size: c.Size}
		byRoom[i] = Candidate{Score: 1, Size: c.Free}
	}

	fair := shares(bySize, float64(scheme.Shards()))
	for i, share := range shares(byRoom, float64(scheme.Shards())) {
		fair[i] = min(fair[i], share)
	}
	return fair
}
