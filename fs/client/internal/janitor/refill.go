package janitor

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// Refill replaces a stripe whose shards are lost by a new one, which is placed like any new data.
// data is the whole stripe, as read from the off-site copy. The new stripe has the same bytes, and
// so keeps the location.
func (j *Janitor) Refill(ctx context.Context, lost fs.Stripe, data []byte) error {
	_, id, err := j.meta.Alloc(ctx)
	if err != nil {
		return err
	}
	own := append(stripe.GetBuffer(len(data)), data...)
	st, busy, err := j.stripes.TryWrite(ctx, id, fs.Owner{}, own)
	if !busy {
		stripe.PutBuffer(own)
	}
	if err != nil {
		return err
	}
	whole := fs.MovedRange{From: lost.ID, StripeRange: fs.StripeRange{Len: lost.Len}}
	lost.Offsite.Damaged = false
	return j.repoint(ctx, []fs.MovedRange{whole}, st, &fs.Locate{Stripe: id, At: lost.Offsite})
}
