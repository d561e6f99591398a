package backup

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs/disk"
)

// TestGraceLastsAWeekOfRunning restarts the node each day, with a clock that is wrong from then on.
func TestGraceLastsAWeekOfRunning(t *testing.T) {
	const day = 24 * time.Hour
	for _, jump := range []time.Duration{0, 365 * day, -365 * day} {
		synctest.Test(t, func(t *testing.T) {
			dir, deadline := disk.NewMem(), datadir.SweepDeadline(time.Now().UnixNano())
			for days, skew := 0, time.Duration(0); days < 9; days, skew = days+1, jump {
				g := OpenGrace(dir, deadline, time.Now().Add(skew).UnixNano(), slog.Default())
				if g.Lasts() != (days < 7) {
					t.Errorf("after a jump of %v and %d days, it lasts: %v", jump, days, g.Lasts())
				}
				ctx, stop := context.WithTimeout(t.Context(), day+time.Minute)
				g.Run(ctx)
				stop()
			}
		})
	}
}
