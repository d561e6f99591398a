package dispatch

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/script"
)

// schedule queues the events of all schedules that are due. The metadata accepts each time once,
// even if several nodes try. Of several times missed while no node ran, only the last is queued.
func (d *Dispatcher) schedule(ctx context.Context) error {
	d.mu.Lock()
	var list []fs.Trigger
	for _, t := range d.mu.triggers {
		piledUp := registry.IsMissing(&t) && t.Stats.Backlog > 0
		if t.Every != "" && !t.Disabled && t.Version != "" && !piledUp {
			list = append(list, t)
		}
	}
	d.mu.Unlock()
	now := d.o.Clock()
	next, each := int64(0), make(map[string]int64, len(list))
	var failed error
	known := d.scheduled
	d.scheduled = make(map[string]*scheduledRuns, len(list))
	for i := range list {
		runs := cmp.Or(known[list[i].Name], new(scheduledRuns))
		d.scheduled[list[i].Name] = runs
		at, err := d.fireIfDue(ctx, &list[i], runs, now)
		if err != nil {
			failed = err
		}
		each[list[i].Name] = at
		if at != 0 && (next == 0 || at < next) {
			next = at
		}
	}
	d.mu.Lock()
	d.mu.nextDue, d.mu.nextRuns = next, each
	d.mu.Unlock()
	return failed
}

// fireIfDue queues a trigger's scheduled event if it is due, and returns the next time of its
// schedule.
func (d *Dispatcher) fireIfDue(ctx context.Context, t *fs.Trigger, runs *scheduledRuns, now int64) (int64, error) {
	s, ok := d.schedules[t.Every]
	if !ok {
		var err error
		if s, err = script.ParseSchedule(t.Every); err != nil {
			return 0, err // unexpected: it parsed when it was deployed
		}
		d.schedules[t.Every] = s
	}
	pos, err := d.positionOf(ctx, t, s, now)
	if err != nil {
		return 0, err
	}
	base := time.Unix(0, pos.last)
	if pos.last < runs.skipped && runs.skipped <= now {
		base = time.Unix(0, runs.skipped)
	}
	if due := s.Due(base, time.Unix(0, now)); !due.IsZero() {
		skip, err := d.skips(ctx, t, runs, due.UnixNano())
		if err == nil && !skip {
			err = d.fire(ctx, t, pos, due.UnixNano(), now)
		}
		if err != nil {
			return 0, err
		}
		base = due
	}
	if next := s.Next(base); !next.IsZero() {
		return next.UnixNano(), nil
	}
	return 0, nil
}

// fire queues the event for the scheduled time at.
func (d *Dispatcher) fire(ctx context.Context, t *fs.Trigger, pos position, at, now int64) error {
	due := max(at, t.Stats.Due+1)
	ops := []fs.Op{&fs.Enqueue{Trigger: t.Name, Due: due, Event: fs.Event{Type: fs.EventEvery, Time: at}}}
	if pos.rewound {
		ops = append(ops, pos.moveTo(t, at))
	}
	_, err := d.o.Meta.Propose(ctx, &fs.Tx{Time: now, Ops: ops}, fs.Accepted)
	if err != nil && fs.KindOf(err) != fs.KindConflict && fs.KindOf(err) != fs.KindNotFound {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if live, ok := d.mu.triggers[t.Name]; ok {
		live.Stats.Due = max(live.Stats.Due, due)
		d.mu.triggers[t.Name] = live
	}
	return nil
}

// A schedule continues from its last run or its beginning. If that time lies in the future, the
// clock of this leader or of an earlier one is wrong, and the schedule is rewound to the present.
// Stats.Due can only grow, so while it is ahead, each run adds a nanosecond to it, and a note in
// the metadata has the true position. A new leader continues from that note.

// maxSkew is how far the clocks of successive leaders may differ without a rewind, which could
// repeat a scheduled time.
const maxSkew = 10 * time.Second

// position is the time after which a schedule runs next.
type position struct {
	last    int64 // ns
	rewound bool  // last comes from the note
	note    []byte
}

// noteFormat is that of a schedule's note: the second of recordedTime to which it applies, and the
// position in ns.
const noteFormat = "%d %d"

func noteName(t *fs.Trigger) string { return "schedule/" + t.Name }

func recordedTime(t *fs.Trigger) time.Time { return time.Unix(0, registry.SchedulePosition(t)) }

// moveTo returns the operation that records a new position, unless another node was first.
func (p position) moveTo(t *fs.Trigger, last int64) *fs.PutNote {
	return &fs.PutNote{Name: noteName(t), Value: fmt.Appendf(nil, noteFormat, recordedTime(t).Unix(), last), Old: p.note}
}

// positionOf returns a schedule's position, and rewinds it if necessary.
func (d *Dispatcher) positionOf(ctx context.Context, t *fs.Trigger, s script.Schedule, now int64) (p position, err error) {
	recorded := recordedTime(t)
	p.last = recorded.UnixNano()
	if p.last <= now {
		return p, nil
	}
	if p.note, err = d.o.Meta.Note(ctx, noteName(t)); err != nil {
		return p, err
	}
	var second, last int64
	if _, err := fmt.Sscanf(string(p.note), noteFormat, &second, &last); err == nil && second == recorded.Unix() {
		p.last, p.rewound = last, true
	}
	// If the next time is the one that ran early, nothing is missed by waiting.
	next := s.Next(time.Unix(0, now))
	ranEarly := next.Unix() >= p.last/int64(time.Second)
	if p.last <= now+int64(maxSkew) || ranEarly {
		return p, nil
	}
	op := p.moveTo(t, now)
	if _, err := d.o.Meta.Propose(ctx, &fs.Tx{Time: now, Ops: []fs.Op{op}}, fs.Accepted); err != nil {
		return p, err
	}
	d.o.Log.Warn("a schedule's last run is in the future, so it continues from now; check the clocks of all nodes",
		"trigger", t.Name, "last", time.Unix(0, p.last).UTC())
	return position{last: now, rewound: true, note: op.Value}, nil
}

// NextRun returns the next time of a trigger's schedule, or zero if it is not known yet.
func (d *Dispatcher) NextRun(trigger string) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	if at := d.mu.nextRuns[trigger]; at != 0 {
		return time.Unix(0, at)
	}
	return time.Time{}
}
