package janitor

import (
	"cmp"
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// relocation is a part of a file that is to be moved into a new stripe.
type relocation struct {
	ino     fs.Ino
	version fs.Version  // the DataVersion at which the file had these extents
	from    []fs.Extent // sorted by offset
	to      []uint32    // where each one begins in the new stripe
}

func (r *relocation) size() (n int64) {
	for i := range r.from {
		n += r.from[i].Len
	}
	return n
}

// op returns the operation that points the file to the stripe st.
func (r *relocation) op(st *fs.Stripe) *fs.Relocate {
	op := &fs.Relocate{Ino: r.ino, IfData: r.version}
	for i, e := range r.from {
		if n := len(op.Extents); n > 0 {
			if last := &op.Extents[n-1]; last.End() == e.Off && last.StripeOff+uint32(last.Len) == r.to[i] {
				last.Len += e.Len
				continue
			}
		}
		op.Extents = append(op.Extents,
			fs.Extent{Off: e.Off, Len: e.Len, PG: st.PG, Stripe: st.ID, StripeLen: st.Len, StripeOff: r.to[i]})
	}
	return op
}

// narrow reduces a relocation to the ranges that a newer version of the file, with the extents now,
// still has in the same place of the same stripe.
func (r *relocation) narrow(version fs.Version, now []fs.Extent) {
	old := *r
	r.version, r.from, r.to = version, nil, nil
	for i, k := 0, 0; i < len(old.from) && k < len(now); {
		was, is := &old.from[i], &now[k]
		off, end := max(was.Off, is.Off), min(was.End(), is.End())
		if off < end && was.Inline == nil && is.Inline == nil && was.Stripe == is.Stripe &&
			was.Off-int64(was.StripeOff) == is.Off-int64(is.StripeOff) {
			r.from, r.to = append(r.from, was.Slice(off, end)), append(r.to, old.to[i]+uint32(off-was.Off))
		}
		if was.End() == end {
			i++
		} else {
			k++
		}
	}
}

// rewrite stores the data of files, at most fs.MaxStripe bytes, as one new stripe, and points their
// extents to it. It returns how many files were moved. One that is unreadable stays where it is,
// and its error is returned after the others have moved. One that changes in the meantime gets
// retries further attempts, for the ranges that were not overwritten.
func (j *Janitor) rewrite(ctx context.Context, files []*relocation, retries int) (moved int, err error) {
	size := int64(0)
	for _, r := range files {
		size += r.size()
	}
	if size == 0 {
		return 0, nil
	}
	data, busy := stripe.GetBuffer(int(size))[:0], false
	defer func() {
		if !busy {
			stripe.PutBuffer(data)
		}
	}()
	var unreadable error
	files = slices.DeleteFunc(files, func(r *relocation) bool {
		var err error
		data, err = j.appendData(ctx, data, r)
		unreadable = cmp.Or(unreadable, err)
		return err != nil
	})
	if len(files) == 0 {
		return 0, unreadable
	}
	_, id, err := j.meta.Alloc(ctx)
	if err != nil {
		return 0, err
	}
	var st fs.Stripe
	stored := j.clock()
	write := j.writerAfter(groupsOfFiles(files)...)
	st, busy, err = write(ctx, id, fs.Owner{Ino: files[0].ino, Off: files[0].from[0].Off}, data)
	if err != nil {
		return 0, err
	}
	inTime, cancel := j.beforeSweep(ctx, stored)
	defer cancel()
	moved, err = j.relocate(inTime, files, st, retries)
	if moved == 0 && !fs.Undecided(err) {
		_ = j.stripes.Delete(ctx, st) // Sweep removes any shards that remain
	}
	return moved, cmp.Or(err, unreadable)
}

// appendData reads a file's extents into the spare capacity of data, and sets r.to. After an error
// it returns data unchanged.
func (j *Janitor) appendData(ctx context.Context, data []byte, r *relocation) ([]byte, error) {
	end := len(data)
	for i := range r.from {
		e := &r.from[i]
		part := data[end : end+int(e.Len)]
		if e.Inline != nil {
			copy(part, e.Inline)
		} else if err := j.stripes.TryRead(ctx, e, 0, part); err != nil {
			return data, err
		}
		r.to = append(r.to, uint32(end))
		end += len(part)
	}
	return data[:end], nil
}

// changeRetries is how often the move of a file that keeps changing is retried, if it must move.
const changeRetries = 16

// batchTries is how often a Tx for several files is proposed, each time without those that have
// changed.
const batchTries = 4

// relocate points files to the new stripe st, and returns how many were moved. Those that are
// unchanged share one Tx. Each of the others gets up to retries Txs of its own, which follow the
// read of its extents at once, so that even a file that is written all the time is moved.
func (j *Janitor) relocate(ctx context.Context, files []*relocation, st fs.Stripe, retries int) (moved int, err error) {
	propose := func(files ...*relocation) (done bool, err error) {
		ops := make([]fs.Op, len(files))
		for i, r := range files {
			op := r.op(&st)
			if i == 0 && moved == 0 {
				op.Stripes = []fs.Stripe{st}
			}
			ops[i] = op
		}
		if err = j.commit(ctx, ops...); err == nil {
			moved += len(files)
			return true, nil
		}
		if k := fs.KindOf(err); k == fs.KindConflict || k == fs.KindNotFound {
			return false, nil
		}
		return false, err
	}
	var changed []*relocation
	for try := 0; try < batchTries && len(files) > 0; try++ {
		if done, err := propose(files...); err != nil {
			return moved, err
		} else if done {
			break
		}
		files = slices.DeleteFunc(files, func(r *relocation) bool {
			a, err := j.meta.GetAttr(ctx, r.ino)
			if err == nil && a.DataVersion != r.version {
				changed = append(changed, r)
			}
			return err != nil || a.DataVersion != r.version
		})
	}
	for _, r := range changed {
		for try, done := 0, false; try < retries && !done; try++ {
			off := r.from[0].Off
			a, now, err := j.meta.Extents(ctx, r.ino, off, r.from[len(r.from)-1].End()-off)
			if err != nil && fs.KindOf(err) != fs.KindNotFound {
				return moved, err
			}
			r.narrow(a.DataVersion, now)
			if len(r.from) == 0 {
				break
			}
			if done, err = propose(r); err != nil {
				return moved, err
			}
		}
	}
	return moved, nil
}
