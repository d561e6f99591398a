package backup

import (
	"context"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// graceFile holds a graceRecord, in the data directory.
const graceFile = "grace.json"

type graceRecord struct {
	Deadline time.Time     `json:"deadline"` // the Layout.SweepAfter that it counts for
	Left     time.Duration `json:"left_ns"`
}

// A Grace is the time for which shards stay that restored metadata does not know. It counts the
// hours in which the node runs, so that a clock which jumps neither ends it nor prolongs it.
type Grace struct {
	dir      disk.FS
	deadline time.Time
	ends     time.Time // on the monotonic clock
	log      *slog.Logger
}

// OpenGrace continues the grace that ends at a deadline, or begins it if the deadline is new. now
// is in ns since the Unix epoch.
func OpenGrace(dir disk.FS, deadline time.Time, now int64, log *slog.Logger) *Grace {
	var r graceRecord
	b, err := disk.ReadFile(dir, graceFile, 4096)
	if err != nil || json.Unmarshal(b, &r) != nil || !r.Deadline.Equal(deadline) {
		r.Left = min(max(deadline.Sub(time.Unix(0, now)), 0), datadir.KeepUnknown)
	}

	g := &Grace{dir: dir, deadline: deadline, ends: time.Now().Add(r.Left), log: log}
	if g.Lasts() {
		g.save()
	}
	return g
}

// Ends returns when the grace ends if the node keeps running.
func (g *Grace) Ends() time.Time { return g.ends }

// Lasts reports whether the shards must still stay.
func (g *Grace) Lasts() bool { return time.Now().Before(g.ends) }

// Run records what is left every hour, until the grace or ctx ends.
func (g *Grace) Run(ctx context.Context) {
	for g.Lasts() && fs.Sleep(ctx, time.Hour) == nil {
		g.save()
	}
}

func (g *Grace) save() {
	b, err := json.Marshal(graceRecord{g.deadline, max(time.Until(g.ends), 0)})
	if err == nil {
		err = disk.WriteFile(g.dir, graceFile, b)
	}
	if err != nil {
		g.log.Warn("cannot record how long unknown shards must stay; retrying in an hour", "err", err)
	}
}
