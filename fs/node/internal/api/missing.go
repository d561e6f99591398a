package api

import (
	"context"
	"encoding/json"
	"io"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers"
)

// A run over missing files is a call of its own, and no pass: a leader of release 0.8.0 would
// ignore a new field in the request or in the record of a pass, and run all files.

// runMissing serves "trigger.run-missing".
func (h *fileHandlers) runMissing(ctx context.Context, req []byte, w io.Writer) error {
	b := &backfill{h: h.triggers, out: w}
	if err := json.Unmarshal(req, &b.q); err != nil {
		return fs.E("call", fs.KindInvalid, "", err)
	}
	if err := checkOver(b.q.Over); err != nil {
		return err
	}

	if !b.q.DryRun {
		select { // two runs would both find a file missing
		case h.queueing <- struct{}{}:
			defer func() { <-h.queueing }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	f, err := h.findLive(ctx, b.q.Trigger)
	if err != nil {
		return err
	}
	b.t = &f.trigger

	run := missingRun{backfill: b}
	err = h.meta.OutcomesOf(ctx, b.q.Trigger, func(o *fs.Outcome) error {
		f.complete(o)
		return run.visit(ctx, o)
	})
	if err == nil {
		err = run.flush(ctx)
	}
	if err != nil {
		return err
	}

	b.r.Done = true
	return writeLine(w, &b.r)
}

// A missingRun queues the missing files of one function.
type missingRun struct {
	*backfill
	page []fs.Event
}

func (m *missingRun) visit(ctx context.Context, o *fs.Outcome) error {
	m.r.Scanned++
	isAsked := m.q.Over == "" || doublestar.MatchUnvalidated(m.q.Over, o.Path) ||
		(o.Attr.IsDir() && doublestar.MatchUnvalidated(m.q.Over, o.Path+"/"))
	if isAsked && o.State == fs.FileUnknown {
		m.r.Unknown++
	}

	if isAsked && o.State == fs.FileMissing {
		entry := triggers.PassEntry{Path: o.Path, Attr: &o.Attr}
		arrival := entry.Arrival(m.h.clock())
		m.page = append(m.page, arrival)
		if err := m.note(ctx, arrival); err != nil {
			return err
		}
	}

	if len(m.r.Previews) > 0 || len(m.page) == runPage || m.r.Scanned-m.reported >= countedAtOnce {
		return m.flush(ctx)
	}
	return nil
}

// flush queues the page, and reports the progress.
func (m *missingRun) flush(ctx context.Context) error {
	if !m.q.DryRun {
		if err := m.queue(ctx, m.page); err != nil {
			return err
		}
	}

	m.page = m.page[:0]
	return m.backfill.flush()
}

// queue queues the arrivals whose files are unchanged. Any other file may have got an event since
// it was found, and is left to the next run.
func (m *missingRun) queue(ctx context.Context, arrivals []fs.Event) error {
	if len(arrivals) == 0 {
		return nil
	}

	tx := &fs.Tx{Time: m.h.clock()}
	for _, e := range arrivals {
		tx.Pre = append(tx.Pre, fs.Pre{Kind: fs.PreVersion, Ino: e.Ino, Version: e.Version})
		tx.Ops = append(tx.Ops, &fs.Enqueue{Trigger: m.t.Name, Event: e})
	}

	res, err := m.h.session.Propose(ctx, tx, fs.Committed)
	if fs.KindOf(err) != fs.KindConflict {
		for _, queued := range res.Ops {
			if queued.ID != 0 { // else it has just been hidden from the function's owner
				m.r.Queued++
			}
		}
		return err
	}

	if len(arrivals) == 1 {
		return nil
	}
	half := len(arrivals) / 2
	if err := m.queue(ctx, arrivals[:half]); err != nil {
		return err
	}
	return m.queue(ctx, arrivals[half:])
}
