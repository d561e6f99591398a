// Package trend keeps a day of a cluster's measurements, with one point for each minute.
//
// Run reads the cluster's counters once a minute, and records the differences. A minute without a
// reading at each end has no point. The points are saved in the data directory, so that they
// survive a restart. They belong to this node, and do not depend on which node leads.
package trend

import (
	"context"
	"encoding/json"
	"errors"
	iofs "io/fs"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// Kept is how long a point is kept.
const Kept = 24 * time.Hour

const (
	file        = "trend.json"
	maxFileSize = 4 << 20
	// saveEvery bounds what a crash loses.
	saveEvery = 15 * time.Minute
	// readTimeout keeps a reading close to the start of its minute.
	readTimeout = 15 * time.Second
	// minMeasured keeps the first seconds after a start from standing for a whole minute.
	minMeasured = 30 * time.Second
)

// A Reading is the state of the cluster's counters.
type Reading struct {
	Applied uint64 // the index of the metadata's log
	Space   fs.StatFS
	Nodes   map[string]*admin.Traffic // by ID; nil for a node that has not reported

	at time.Time
}

// A Point is what has happened in a minute, or the sum of several. The zero value is a gap.
type Point struct {
	At      time.Time       `json:"at"`      // the start of the minute
	Seconds float64         `json:"seconds"` // for which it was measured
	Reads   admin.Transfers `json:"reads,omitzero"`
	Writes  admin.Transfers `json:"writes,omitzero"`
	Changes uint64          `json:"changes,omitempty"`
	// Used and Capacity are bytes of user data, at the end.
	Used     uint64 `json:"used"`
	Capacity uint64 `json:"capacity"`
	Partial  bool   `json:"partial,omitempty"` // Reads and Writes lack a node
}

// A Record holds the points. The zero value is empty. It is safe for concurrent use.
type Record struct {
	mu     sync.Mutex
	points []Point // oldest first
}

// Run loads the points from dir, and adds one each minute until ctx ends.
func (r *Record) Run(ctx context.Context, dir disk.FS, log *slog.Logger,
	read func(context.Context) (Reading, error),
) {
	if err := r.load(dir); err != nil {
		log.Warn("cannot read the measurements of the last day; the graphs begin anew", "err", err)
	}
	unsaved := time.Duration(0)
	for last := (Reading{}); ctx.Err() == nil; {
		soon, cancel := context.WithTimeout(ctx, readTimeout)
		now, err := read(soon)
		for err != nil && fs.Sleep(soon, time.Second) == nil { // the node is starting, or in an election
			now, err = read(soon)
		}
		cancel()
		now.at = time.Now()
		minute := now.at.Truncate(time.Minute)
		if err == nil { // else there is no quorum, which leaves a gap
			adjacent := minute.Sub(last.at.Truncate(time.Minute)) == time.Minute
			if adjacent && now.at.Sub(last.at) >= minMeasured {
				r.add(between(&last, &now))
				unsaved += time.Minute
			}
			last = now
		}
		stopping := fs.Sleep(ctx, time.Until(minute.Add(time.Minute))) != nil
		if unsaved >= saveEvery || stopping && unsaved > 0 {
			unsaved = 0
			if err := r.save(dir); err != nil {
				log.Warn("cannot save the measurements of the last day; a restart would lose them", "err", err)
			}
		}
	}
}

// between returns the point for the time from one reading to the next.
func between(from, to *Reading) Point {
	p := Point{
		At: from.at.Truncate(time.Minute), Seconds: to.at.Sub(from.at).Seconds(),
		Changes: to.Applied - min(from.Applied, to.Applied),
		Used:    to.Space.Capacity - min(to.Space.Free, to.Space.Capacity), Capacity: to.Space.Capacity,
	}
	for id, now := range to.Nodes {
		before := from.Nodes[id]
		if now == nil || before == nil || !now.Since.Equal(before.Since) {
			p.Partial = true
			continue
		}
		p.Reads = plus(p.Reads, minus(now.Reads, before.Reads))
		p.Writes = plus(p.Writes, minus(now.Writes, before.Writes))
	}
	return p
}

func plus(a, b admin.Transfers) admin.Transfers {
	return admin.Transfers{Count: a.Count + b.Count, Bytes: a.Bytes + b.Bytes, Took: a.Took + b.Took}
}

func minus(a, b admin.Transfers) admin.Transfers {
	return admin.Transfers{Count: a.Count - b.Count, Bytes: a.Bytes - b.Bytes, Took: a.Took - b.Took}
}

func (r *Record) add(p Point) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.points = slices.DeleteFunc(r.points, func(o Point) bool {
		age := p.At.Sub(o.At) // not positive if the clock was set back
		return age <= 0 || age >= Kept
	})
	r.points = append(r.points, p)
}

// Sums returns a point for each of n steps from a time on.
func (r *Record) Sums(from time.Time, step time.Duration, n int) []Point {
	r.mu.Lock()
	defer r.mu.Unlock()
	sums := make([]Point, n)
	for _, p := range r.points {
		i := int(p.At.Sub(from) / step)
		if p.At.Before(from) || i >= n {
			continue
		}
		p.Seconds += sums[i].Seconds
		p.Changes += sums[i].Changes
		p.Reads = plus(p.Reads, sums[i].Reads)
		p.Writes = plus(p.Writes, sums[i].Writes)
		p.Partial = p.Partial || sums[i].Partial
		sums[i] = p
	}
	return sums
}

func (r *Record) load(dir disk.FS) error {
	b, err := disk.ReadFile(dir, file, maxFileSize)
	if errors.Is(err, iofs.ErrNotExist) || fs.KindOf(err) == fs.KindNotFound {
		return nil
	} else if err != nil {
		return err
	}
	var points []Point
	if err := json.Unmarshal(b, &points); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.points = points
	return nil
}

func (r *Record) save(dir disk.FS) error {
	r.mu.Lock()
	b, err := json.Marshal(r.points)
	r.mu.Unlock()
	if err != nil {
		return err
	}
	return disk.WriteFile(dir, file, b)
}
