package idalloc

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
)

func TestFirstStripe(t *testing.T) {
	at := func(s int64) int64 { return (stripeEpoch + s) * int64(time.Second) }
	for _, c := range []struct {
		now    int64
		random uint64
		want   fs.StripeID
	}{
		{0, 7, 0}, {at(0), 7, 0}, {at(1), 0, 1 << 30}, {at(1), 3, 1<<30 | 3<<16}, {at(1), 1<<64 - 1, 2<<30 - 1<<16},
		{at(1 << 32), 0, 1 << 62},
	} {
		if got := FirstStripe(c.now, c.random); got != c.want {
			t.Errorf("FirstStripe(%d, %x) = %x, want %x", c.now, c.random, uint64(got), uint64(c.want))
		}
	}
}
