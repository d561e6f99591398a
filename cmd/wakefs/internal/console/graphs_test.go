package console

import (
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/trend"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestGraphs draws a busy minute, two idle ones, a gap, and another busy one.
func TestGraphs(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 20, 30, 0, time.UTC)
	g := graphsOf(func(from time.Time, step time.Duration, n int) []trend.Point {
		if from.Format("15:04:05") != "02:20:00" || step != time.Minute {
			t.Errorf("steps of %v from %v", step, from)
		}
		idle := trend.Point{Seconds: 60}
		busy := trend.Point{
			Seconds: 60, Writes: admin.Transfers{Count: 100, Bytes: 180 << 20, Took: time.Second},
		}
		return append(make([]trend.Point, n-5), busy, idle, idle, trend.Point{}, busy)
	}, now, true)
	throughput, latency := g.List[0], g.List[1]
	got := []string{
		g.Gaps, g.Ticks[0].Format("15:04"),
		throughput.Top, throughput.Lines[0].Peak, throughput.Lines[0].Path,
		latency.Top, latency.Lines[0].Path, latency.Lines[1].Path,
	}
	want := []string{
		"M0 0V100H55V0zM58 0V100H59V0z", "03:15",
		"4.0\u00a0MiB/s", "3.0\u00a0MiB/s", "M55 25H56V100H58M59 25H60",
		"10\u00a0ms", "M55 0H56M59 0H60", "",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
