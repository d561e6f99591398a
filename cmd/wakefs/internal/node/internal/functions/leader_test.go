package functions

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A change during a call is not lost, a failure is retried, and nothing else causes a call.
func TestOnEachChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var changed chan struct{}
		nextChange := func() <-chan struct{} {
			changed = make(chan struct{})
			return changed
		}
		var calls []time.Duration
		began := time.Now()
		onEachChange(ctx, nextChange, func() bool {
			calls = append(calls, time.Since(began))
			switch current := changed; len(calls) {
			case 1:
				close(current)
			case 2:
				return false
			case 3:
				time.AfterFunc(time.Minute, func() { close(current) })
			}
			return true
		})
		want := []time.Duration{0, 0, leadRetry, leadRetry + time.Minute}
		if !slices.Equal(calls, want) {
			t.Errorf("called at %v, want %v", calls, want)
		}
	})
}
