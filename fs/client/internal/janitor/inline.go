package janitor

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// The leader chooses the inline data that leaves the metadata, and its own janitor moves it. That
// takes an fs.Move, which depends on no file's version, so it conflicts with no writer.

func (j *Janitor) runInline(ctx context.Context, source fs.InlineSource) {
	for pause := time.Duration(0); fs.Sleep(ctx, pause) == nil; pause = janitorEvery {
		err := source.DueInline(ctx, func(batch []fs.InlineRecord) error { return j.moveInline(ctx, batch) })
		if fs.KindOf(err) != fs.KindNotLeader {
			j.warn("moving data from the metadata to the disks", err)
		}
	}
}

// moveInline copies the data of records, at most fs.MaxStripe bytes, into a new stripe, and points
// those that have not changed meanwhile to it.
func (j *Janitor) moveInline(ctx context.Context, batch []fs.InlineRecord) error {
	size := 0
	for i := range batch {
		size += len(batch[i].Data)
	}
	data, busy := stripe.GetBuffer(size)[:0], false
	defer func() {
		if !busy {
			stripe.PutBuffer(data)
		}
	}()
	op := new(fs.Move)
	files := map[fs.Ino]bool{}
	for i := range batch {
		op.Inline = append(op.Inline, batch[i].CopiedTo(uint32(len(data))))
		data = append(data, batch[i].Data...)
		files[batch[i].Ino] = true
	}

	_, id, err := j.meta.Alloc(ctx)
	if err != nil {
		return err
	}
	var st fs.Stripe
	stored := j.clock()
	st, busy, err = j.stripes.TryWrite(ctx, id, fs.Owner{Ino: batch[0].Ino, Off: batch[0].Off}, data)
	if err != nil {
		return err
	}

	inTime, cancel := j.beforeSweep(ctx, stored)
	defer cancel()
	op.To = st.ID
	op.Stripes = []fs.Stripe{st}
	if err := j.commit(inTime, op); err != nil {
		if !fs.Undecided(err) {
			_ = j.stripes.Delete(ctx, st) // Sweep removes any shards that remain
		}
		return err
	}
	j.count(func(c *Counts) { c.Packed += uint64(len(files)) })
	return nil
}
