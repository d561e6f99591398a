package janitor

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// Refill replaces a stripe whose shards are lost by a new one, on disks of the same class.
// data is the whole stripe, as read from the off-site copy. The new stripe has the same bytes, and
// so keeps the location.
func (j *Janitor) Refill(ctx context.Context, lost fs.Stripe, data []byte) error {
	stored := j.clock()
	st, err := j.writeCopy(ctx, data, j.writerAfter(lost.PG))
	if err != nil {
		return err
	}
	whole := fs.MovedRange{From: lost.ID, StripeRange: fs.StripeRange{Len: lost.Len}}
	lost.Offsite.Damaged = false
	return j.repoint(ctx, []fs.MovedRange{whole}, st, stored, &fs.Locate{Stripe: st.ID, At: lost.Offsite})
}

// RefillRanges is Refill for data that is valid only in some ranges, which are sorted and do not
// overlap. The references to other ranges stay with the lost stripe.
func (j *Janitor) RefillRanges(ctx context.Context, lost fs.StripeID, data []byte, valid []fs.StripeRange) error {
	was, err := j.meta.Stripe(ctx, lost)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil // nothing refers to it any more
	}
	if err != nil {
		return err
	}
	stored := j.clock()
	st, err := j.writeCopy(ctx, data, j.writerAfter(was.PG))
	if err != nil {
		return err
	}
	moved := make([]fs.MovedRange, len(valid))
	for i, r := range valid {
		moved[i] = fs.MovedRange{From: lost, StripeRange: r, ToOff: r.Off}
	}
	return j.repoint(ctx, moved, st, stored)
}

// writeCopy stores data as a new stripe, and does not retain it.
func (j *Janitor) writeCopy(ctx context.Context, data []byte, write writer) (fs.Stripe, error) {
	_, id, err := j.meta.Alloc(ctx)
	if err != nil {
		return fs.Stripe{}, err
	}
	own := append(stripe.GetBuffer(len(data)), data...)
	st, busy, err := write(ctx, id, fs.Owner{}, own)
	if !busy {
		stripe.PutBuffer(own)
	}
	return st, err
}
