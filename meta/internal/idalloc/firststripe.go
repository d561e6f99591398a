package idalloc

import (
	"time"

	"github.com/wakefs/wakefs/fs"
)

// stripeEpoch is the origin of time-based stripe IDs, in Unix seconds. It must not change.
var stripeEpoch = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).Unix()

// From high to low, a time-based stripe ID has the seconds, a random part, and one BlockSize.
const (
	secondShift = 30
	blockShift  = 16
)

// FirstStripe returns the ID from which a term allocates stripes.
//
// Restored metadata does not know the IDs that were used after it was saved, and the disks that
// have them may be unreachable. So each term starts at an ID derived from the time, which exceeds
// all IDs reserved earlier by any copy of the metadata: one second has room for 16,384
// reservations. The random part separates two copies that start in the same second, as cloned
// machines do.
func FirstStripe(now int64, random uint64) fs.StripeID {
	seconds := now/int64(time.Second) - stripeEpoch
	if seconds <= 0 { // the clock is not set; continue after the last ID
		return 0
	}
	return fs.StripeID(uint64(seconds)<<secondShift | random<<blockShift&(1<<secondShift-1))
}
