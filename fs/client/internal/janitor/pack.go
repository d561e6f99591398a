package janitor

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Packing moves the inline data of small files from the metadata into shared stripes. The data then
// costs the erasure code's overhead instead of a copy on every metadata node. A shared stripe is
// deleted with its last file. A mostly dead one is emptied by packing its remaining files again.
//
// The leader usually moves inline data before it is packed here (inline.go). It does not if only
// this node's metadata disk is short of space.
const (
	smallFile  = 64 << 10         // bytes; files up to this size are packed
	packAfter  = 10 * time.Minute // idle time before a file is packed
	packSoon   = 5 * time.Second  // the same, if inline data fills the metadata's disk
	packFiles  = 256              // maximum files per stripe and per Tx
	minPack    = 1 << 20          // bytes; a smaller pack waits for more files
	maxInlined = 1 << 17          // maximum queued files; Reclaim finds the rest
)

// QueuePacking queues a file with inline data for packing. It never blocks.
func (j *Janitor) QueuePacking(ino fs.Ino) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.inlined) < maxInlined {
		j.inlined[ino] = time.Now()
	}
}

// packIdle packs the files reported to QueuePacking that have been idle for packAfter, or for
// packSoon while the metadata's disk is short of space.
func (j *Janitor) packIdle(ctx context.Context) error {
	old := time.Now().Add(-packAfter)
	if j.metadataShort() {
		old = time.Now().Add(-packSoon)
	}
	var ready []fs.Ino
	j.mu.Lock()
	for ino, at := range j.inlined {
		if at.Before(old) {
			ready = append(ready, ino)
			delete(j.inlined, ino)
		}
	}
	j.mu.Unlock()
	left, err := j.Pack(ctx, ready, minPack)
	for _, ino := range left {
		j.QueuePacking(ino)
	}
	return err
}

// Pack packs those small files among inos that have inline data, or data in mostly dead stripes.
// If the last stripe would hold fewer than least bytes, Pack does not write it and returns its
// files. It skips files that change in the meantime.
func (j *Janitor) Pack(ctx context.Context, inos []fs.Ino, least int) (left []fs.Ino, err error) {
	var p pack
	write := func() error {
		moved, err := j.rewrite(ctx, p.take(), 0)
		j.count(func(c *Counts) { c.Packed += uint64(moved) })
		return err
	}
	for _, ino := range inos {
		r, err := j.unpacked(ctx, ino)
		if err != nil && fs.KindOf(err) != fs.KindNotFound && fs.KindOf(err) != fs.KindInvalid {
			return nil, err
		}
		if r == nil {
			continue // the file is gone or has nothing to move
		}
		if !p.fits(r) {
			if err := write(); err != nil {
				return nil, err
			}
		}
		p.add(r)
	}
	if p.size < int64(least) {
		for _, r := range p.files {
			left = append(left, r.ino)
		}
		return left, nil
	}
	return nil, write()
}

// pack collects the data of several files for one new stripe.
type pack struct {
	files []*relocation
	size  int64
}

func (p *pack) fits(r *relocation) bool {
	return p.size+r.size() <= fs.MaxStripe && len(p.files) < packFiles
}

func (p *pack) add(r *relocation) { p.files, p.size = append(p.files, r), p.size+r.size() }

// take empties the pack and returns its files.
func (p *pack) take() []*relocation {
	files := p.files
	*p = pack{}
	return files
}

// unpacked returns the extents of a small file that should be packed, or nil if there are none.
func (j *Janitor) unpacked(ctx context.Context, ino fs.Ino) (*relocation, error) {
	attr, extents, err := j.meta.Extents(ctx, ino, 0, smallFile)
	if err != nil || attr.Size > smallFile {
		return nil, err
	}
	r := &relocation{ino: ino, version: attr.DataVersion}
	for i := range extents {
		if extents[i].Inline != nil || j.mostlyDead(ctx, extents[i].Stripe) {
			r.from = append(r.from, extents[i])
		}
	}
	if len(r.from) == 0 {
		return nil, nil
	}
	return r, nil
}

func (j *Janitor) mostlyDead(ctx context.Context, id fs.StripeID) bool {
	st, err := j.meta.Stripe(ctx, id)
	return err == nil && st.MostlyDead() && !isShared(&st)
}
