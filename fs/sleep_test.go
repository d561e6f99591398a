package fs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		began := time.Now()
		for _, c := range []struct {
			sleep, until time.Duration
			want         error
		}{
			{time.Second, time.Second, nil},
			{-time.Second, time.Second, nil},
			{time.Hour, 3 * time.Second, context.DeadlineExceeded},
			{0, 3 * time.Second, context.DeadlineExceeded},
		} {
			if err := Sleep(ctx, c.sleep); !errors.Is(err, c.want) || time.Since(began) != c.until {
				t.Errorf("Sleep(%v) returns %v at %v", c.sleep, err, time.Since(began))
			}
		}
	})
}

func TestUntilTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now() // a full hour
		for _, c := range []struct{ work, period, until time.Duration }{
			{0, time.Second, time.Second},
			{300 * time.Millisecond, time.Second, 2 * time.Second},
			{time.Second - 1, time.Second, 3 * time.Second},
			{0, 2 * time.Second, 4 * time.Second},
			{2500 * time.Millisecond, time.Second, 7 * time.Second},
		} {
			time.Sleep(c.work)
			time.Sleep(UntilTick(c.period))
			if got := time.Since(began); got != c.until {
				t.Errorf("%+v: the tick came at %v", c, got)
			}
		}
	})
}
