package stripe

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/wakefs/wakefs/fs"
)

func TestBudgetRefusesWhatItCanNeverGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reclaim := func(context.Context) (bool, error) { return false, fs.KindWouldBlock }
		for _, b := range []*Budget{{size: 10}, {size: 20, parent: &Budget{size: 10}}} {
			if err := b.Acquire(t.Context(), 11, reclaim); fs.KindOf(err) != fs.KindTooBig {
				t.Errorf("more than there is: %v", err)
			}
			if err := b.Acquire(t.Context(), 10, reclaim); err != nil {
				t.Errorf("all that there is: %v", err)
			}
		}
	})
}
