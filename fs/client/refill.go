package client

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// RefillRanges is Refill for data that is valid only in some ranges, which are sorted and do not
// overlap. The references to other ranges stay with the lost stripe.
func (j *Janitor) RefillRanges(ctx context.Context, lost fs.StripeID, data []byte, valid []fs.StripeRange) error {
	return j.tasks.RefillRanges(ctx, lost, data, valid)
}
