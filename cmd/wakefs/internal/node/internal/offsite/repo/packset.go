package repo

import (
	"sort"

	"github.com/wakefs/wakefs/fs"
)

// PackSet is a set of packs, as ascending runs of IDs. Packs are numbered in sequence, so millions
// of them take few runs.
type PackSet []Run

// Run is the packs from First to Last, inclusive.
type Run struct {
	First fs.PackID `json:"first"`
	Last  fs.PackID `json:"last"`
}

// Add adds a pack whose ID is higher than all in the set.
func (s *PackSet) Add(id fs.PackID) {
	if n := len(*s); n > 0 && (*s)[n-1].Last+1 == id {
		(*s)[n-1].Last = id
		return
	}
	*s = append(*s, Run{id, id})
}

// Has reports whether a pack is in the set.
func (s PackSet) Has(id fs.PackID) bool {
	i := sort.Search(len(s), func(i int) bool { return s[i].Last >= id })
	return i < len(s) && s[i].First <= id
}

// Last returns the highest ID in the set, or 0.
func (s PackSet) Last() fs.PackID {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1].Last
}

// All yields the packs in order.
func (s PackSet) All(yield func(fs.PackID) bool) {
	for _, run := range s {
		for id := run.First; id-run.First <= run.Last-run.First; id++ {
			if !yield(id) {
				return
			}
		}
	}
}
