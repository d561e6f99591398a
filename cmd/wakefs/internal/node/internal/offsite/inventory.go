package offsite

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
)

// An inventory knows the packs in the bucket. It takes about 2 MB for each terabyte of them.
type inventory struct {
	list []packInfo // by ID
	last fs.PackID  // that nextID has returned
}

type packInfo struct {
	id   fs.PackID
	size uint32
	// unused is the bytes that the last point of this writer did not need, or 0.
	unused uint32
}

// refresh lists the bucket.
func (v *inventory) refresh(ctx context.Context, r *repo.Repo) error {
	var list []packInfo
	err := r.EachPack(ctx, func(id fs.PackID, size int64) {
		p := packInfo{id: id, size: uint32(min(size, repo.MaxPack))}
		if i, known := v.index(id); known {
			p.unused = v.list[i].unused
		}
		list = append(list, p)
	})
	if err != nil {
		return err
	}
	slices.SortFunc(list, func(a, b packInfo) int { return cmp.Compare(a.id, b.id) })
	v.list = list
	return nil
}

// nextID returns the ID for a new pack. Each writer starts at a random distance above all others,
// which keeps it apart from a deposed leader or a clone without relying on metadata or clocks.
func (v *inventory) nextID() fs.PackID {
	if v.last == 0 {
		v.last = fs.PackID(1<<32 + rand.Uint64N(1<<42))
		if n := len(v.list); n > 0 {
			v.last += v.list[n-1].id
		}
	}
	v.last++
	return v.last
}

func (v *inventory) index(id fs.PackID) (i int, found bool) {
	return slices.BinarySearchFunc(v.list, id, func(p packInfo, id fs.PackID) int { return cmp.Compare(p.id, id) })
}

// add records a pack that has been stored.
func (v *inventory) add(id fs.PackID, size int) {
	i, _ := v.index(id)
	v.list = slices.Insert(v.list, i, packInfo{id: id, size: uint32(size)})
}

// has reports whether a point may refer to a location.
func (v *inventory) has(at fs.Location) bool {
	i, found := v.index(at.Pack)
	return at.Usable() && found && at.End() <= int64(v.list[i].size)
}

// keeps is like has, but false in a pack that is mostly unused. What is left of such a pack is sent
// again, so that it can be deleted.
func (v *inventory) keeps(at fs.Location) bool {
	i, _ := v.index(at.Pack)
	return v.has(at) && v.list[i].unused <= v.list[i].size/2
}

// A tally counts the bytes that are needed of each pack. The inventory must not change meanwhile.
type tally struct {
	of     *inventory
	needed []uint32 // as in of.list
}

func (v *inventory) newTally() *tally { return &tally{v, make([]uint32, len(v.list))} }

func (t *tally) add(at fs.Location) {
	if i, found := t.of.index(at.Pack); found {
		t.needed[i] = min(t.needed[i]+at.Len, repo.MaxPack)
	}
}

// packs returns the packs that are needed, or those that are not.
func (t *tally) packs(needed bool) (set repo.PackSet) {
	for i, bytes := range t.needed {
		if (bytes > 0) == needed {
			set.Add(t.of.list[i].id)
		}
	}
	return set
}

// record saves the counts for keeps.
func (t *tally) record() {
	for i, bytes := range t.needed {
		p := &t.of.list[i]
		p.unused = p.size - min(bytes, p.size)
	}
}
