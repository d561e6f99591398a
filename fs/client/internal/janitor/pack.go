package janitor

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// Packing moves the inline data of small files from the metadata into shared stripes. The data then
// costs the erasure code's overhead instead of a copy on every metadata node. A shared stripe is
// deleted with its last file. A mostly dead one is emptied by packing its remaining files again.
const (
	smallFile  = 64 << 10         // bytes; files up to this size are packed
	packAfter  = 10 * time.Minute // idle time before a file is packed
	packFiles  = 256              // maximum files per stripe and per Tx
	minPack    = 1 << 20          // bytes; a smaller pack waits for more files
	maxInlined = 1 << 17          // maximum queued files; Reclaim finds the rest
	packTries  = 4
)

// QueuePacking queues a file with inline data for packing. It never blocks.
func (j *Janitor) QueuePacking(ino fs.Ino) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.inlined) < maxInlined {
		j.inlined[ino] = j.clock()
	}
}

// packIdle packs the files reported to QueuePacking that have been idle for packAfter.
func (j *Janitor) packIdle(ctx context.Context) error {
	old := j.clock() - int64(packAfter)
	var ready []fs.Ino
	j.mu.Lock()
	for ino, at := range j.inlined {
		if at < old {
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
	p := &pack{}
	for _, ino := range inos {
		op, err := j.relocation(ctx, ino)
		if err != nil && fs.KindOf(err) != fs.KindNotFound && fs.KindOf(err) != fs.KindInvalid {
			return nil, err
		}
		if err != nil || op == nil {
			continue // the file is gone or has nothing to move
		}
		if p.size+total(op.Extents) > fs.MaxStripe || len(p.ops) == packFiles {
			if err := j.writePack(ctx, p); err != nil {
				return nil, err
			}
			p = &pack{}
		}
		p.ops = append(p.ops, op)
		p.size += total(op.Extents)
	}
	if p.size < int64(least) {
		for _, op := range p.ops {
			left = append(left, op.Ino)
		}
		return left, nil
	}
	return nil, j.writePack(ctx, p)
}

// pack holds the files for one new stripe. Until it is written, the extents in ops describe the
// data's current location.
type pack struct {
	ops  []*fs.Relocate
	size int64
}

func total(extents []fs.Extent) (n int64) {
	for i := range extents {
		n += extents[i].Len
	}
	return n
}

// relocation returns the extents of a small file that should be packed, or nil if there are none.
func (j *Janitor) relocation(ctx context.Context, ino fs.Ino) (*fs.Relocate, error) {
	attr, extents, err := j.meta.Extents(ctx, ino, 0, smallFile)
	if err != nil || attr.Size > smallFile {
		return nil, err
	}
	op := &fs.Relocate{Ino: ino, IfData: attr.DataVersion}
	for i := range extents {
		if extents[i].Inline != nil || j.mostlyDead(ctx, extents[i].Stripe) {
			op.Extents = append(op.Extents, extents[i])
		}
	}
	if len(op.Extents) == 0 {
		return nil, nil
	}
	return op, nil
}

func (j *Janitor) mostlyDead(ctx context.Context, id fs.StripeID) bool {
	st, err := j.meta.Stripe(ctx, id)
	return err == nil && st.MostlyDead()
}

// writePack writes a pack's stripe and moves its files there in one Tx.
func (j *Janitor) writePack(ctx context.Context, p *pack) error {
	if p.size == 0 {
		return nil
	}
	data := stripe.GetBuffer(int(p.size))[:p.size]
	busy := false
	defer func() {
		if !busy {
			stripe.PutBuffer(data)
		}
	}()
	pos := int64(0)
	for _, op := range p.ops {
		for i := range op.Extents {
			e := &op.Extents[i]
			if err := j.readExtent(ctx, e, data[pos:pos+e.Len]); err != nil {
				return err
			}
			*e = fs.Extent{Off: e.Off, Len: e.Len, StripeOff: uint32(pos), StripeLen: uint32(p.size)}
			pos += e.Len
		}
	}
	_, id, err := j.meta.Alloc(ctx)
	if err != nil {
		return err
	}
	var st fs.Stripe
	st, busy, err = j.stripes.Write(ctx, id, fs.Owner{Ino: p.ops[0].Ino}, data)
	if err != nil {
		return err
	}
	for _, op := range p.ops {
		for i := range op.Extents {
			op.Extents[i].PG, op.Extents[i].Stripe = st.PG, st.ID
		}
	}
	if err := j.relocate(ctx, p.ops, st); err != nil {
		j.abandon(ctx, st, err)
		if fs.KindOf(err) == fs.KindConflict || fs.KindOf(err) == fs.KindNotFound {
			return nil // the files are changing too often
		}
		return err
	}
	j.count(func(c *Counts) { c.Packed += uint64(len(p.ops)) })
	return nil
}

func (j *Janitor) readExtent(ctx context.Context, e *fs.Extent, dst []byte) error {
	if e.Inline != nil {
		copy(dst, e.Inline)
		return nil
	}
	return j.stripes.Read(ctx, e, 0, dst)
}

// relocate proposes the relocations. After a conflict it retries without the files that have
// changed.
func (j *Janitor) relocate(ctx context.Context, ops []*fs.Relocate, st fs.Stripe) error {
	var err error
	for range packTries {
		if len(ops) == 0 {
			return fs.E("pack", fs.KindConflict, "", nil)
		}
		list := make([]fs.Op, len(ops))
		for i, op := range ops {
			op.Stripes = nil
			list[i] = op
		}
		ops[0].Stripes = []fs.Stripe{st}
		err = j.commit(ctx, list...)
		if fs.KindOf(err) != fs.KindConflict && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
		same := ops[:0]
		for _, op := range ops {
			if a, gone := j.meta.GetAttr(ctx, op.Ino); gone == nil && a.DataVersion == op.IfData {
				same = append(same, op)
			}
		}
		ops = same
	}
	return err
}
