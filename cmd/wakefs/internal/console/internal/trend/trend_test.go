package trend

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// writing returns the counters of a node that has written a byte each second.
func writing(since time.Time) *admin.Traffic {
	return &admin.Traffic{
		Since: since, Writes: admin.Transfers{Bytes: uint64(time.Since(since).Seconds())},
	}
}

// rates shows the bytes per second of each point, - for a gap, and ? after a partial one.
func rates(points []Point) string {
	var list []string
	for _, p := range points {
		text := fmt.Sprint(float64(p.Writes.Bytes) / p.Seconds)
		if p.Seconds == 0 {
			text = "-"
		} else if p.Partial {
			text += "?"
		}
		list = append(list, text)
	}
	return strings.Join(list, " ")
}

func TestOutagesAndRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin, dir, readings := time.Now(), disk.NewMem(), 0
		read := func(context.Context) (Reading, error) {
			readings++
			nodes := map[string]*admin.Traffic{"a": writing(begin), "b": writing(begin)}
			switch minute := time.Since(begin) / time.Minute; {
			case minute == 2:
				return Reading{}, fs.KindUnavailable
			case minute == 5:
				nodes["b"] = nil
			case minute >= 8: // it has restarted
				nodes["b"] = writing(begin.Add(8 * time.Minute))
			}
			return Reading{Nodes: nodes}, nil
		}
		run := func(d time.Duration) *Record {
			ctx, cancel := context.WithTimeout(t.Context(), d+time.Second)
			defer cancel()
			r := new(Record)
			r.Run(ctx, dir, slog.New(slog.DiscardHandler), read)
			return r
		}
		if err := disk.WriteFile(dir, file, []byte("[{corrupt")); err != nil {
			t.Fatal(err)
		}
		run(9 * time.Minute)
		time.Sleep(2 * time.Minute)
		r := run(time.Minute)
		if got := rates(r.Sums(begin, time.Minute, 13)); got != "2 - - 2 1? 1? 2 1? 2 - - 2 -" {
			t.Errorf("by the minute: %s", got)
		}
		if got := rates(r.Sums(begin, 4*time.Minute, 4)); got != "2 1.25? 2 -" {
			t.Errorf("a gap must not lower a mean: %s", got)
		}
		readings = 0
		r = run(25 * time.Hour)
		if len(r.points) != 24*60 || readings != 25*60+1 {
			t.Errorf("%d points from %d readings", len(r.points), readings)
		}
	})
}
