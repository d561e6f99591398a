package watch

import (
	"context"
	"encoding/json"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// maxHolderText bounds the ID and the host of a Holder, in bytes.
const maxHolderText = 255

// Hold is like Next for the holder of a durable watch. Any other client learns at once who holds
// it, and does not change its rule. A request may be repeated.
func (w *Watches) Hold(ctx context.Context, q funcapi.WatchHoldRequest) (h funcapi.WatchHold, err error) {
	q.Keep = true
	name, err := triggerOf(q.Name)
	if err != nil {
		return h, err
	}
	rule, err := ruleOf(&q.WatchRequest)
	if err != nil {
		return h, err
	}
	if q.Client.ID == "" || max(len(q.Client.ID), len(q.Client.Host)) > maxHolderText {
		return h, fs.Errorf("watch", fs.KindInvalid, q.Name, "the client's ID or host name is invalid")
	}

	if err := w.done(ctx, name, q.Done, true); err != nil {
		return h, err
	}

	h = funcapi.WatchHold{Events: []funcapi.WatchEvent{}, Leadership: w.leadership}
	h.Holder, err = w.take(ctx, name, &q)
	if err != nil || h.Holder.ID != q.Client.ID {
		return h, err
	}
	if err := w.fail(ctx, name, q.Failed); err != nil || q.Busy {
		return h, err
	}

	if err := w.begin(ctx, name, registry.MatchOf(rule), &q.WatchRequest); err != nil {
		return h, err
	}
	events, err := w.poll(ctx, name, rule.Ready, &q.WatchRequest)
	if err != nil {
		return h, err
	}

	h.Holder, _, err = holderOf(ctx, w.meta, name) // a person may have ended the hold meanwhile
	if h.Holder.ID == q.Client.ID {
		h.Events = events
	}
	return h, err
}

// take returns the holder of a watch, after making the client that if it asks and may be.
func (w *Watches) take(ctx context.Context, name string, q *funcapi.WatchHoldRequest) (funcapi.WatchHolder, error) {
	for {
		holder, stored, err := holderOf(ctx, w.meta, name)
		isFree := holder.ID == "" || holder.ID == q.Replaces
		if err != nil || !q.Take || !isFree {
			return holder, err
		}

		holder = q.Client
		holder.Since = time.Unix(0, w.clock())
		value, err := json.Marshal(holder)
		if err != nil {
			return funcapi.WatchHolder{}, err
		}
		err = w.commit(ctx, &fs.PutNote{Name: holdNote(name), Value: value, Old: stored})
		if fs.KindOf(err) != fs.KindConflict {
			return holder, err
		}
	}
}

// Release ends a hold, and returns its holder, or the zero Holder if it has ended none.
func (w *Watches) Release(ctx context.Context, q funcapi.WatchReleaseRequest) (funcapi.WatchHolder, error) {
	name, err := triggerOf(q.Name)
	if err != nil {
		return funcapi.WatchHolder{}, err
	}
	return w.release(ctx, name, q.Holder)
}

func (w *Watches) release(ctx context.Context, name, id string) (funcapi.WatchHolder, error) {
	holder, stored, err := holderOf(ctx, w.meta, name)
	if err != nil || holder.ID == "" || (id != "" && holder.ID != id) {
		return funcapi.WatchHolder{}, err
	}

	err = w.commit(ctx, &fs.PutNote{Name: holdNote(name), Old: stored})
	if fs.KindOf(err) == fs.KindConflict { // that hold has ended meanwhile
		return funcapi.WatchHolder{}, nil
	}
	return holder, err
}

// HolderOf returns the holder of the watch with a trigger name, or the zero Holder.
func HolderOf(ctx context.Context, m fs.Meta, trigger string) (funcapi.WatchHolder, error) {
	holder, _, err := holderOf(ctx, m, trigger)
	return holder, err
}

func holderOf(ctx context.Context, m fs.Meta, trigger string) (holder funcapi.WatchHolder, stored []byte, err error) {
	stored, err = m.Note(ctx, holdNote(trigger))
	if err != nil || len(stored) == 0 {
		return holder, nil, err
	}
	err = json.Unmarshal(stored, &holder)
	return holder, stored, err
}

func holdNote(trigger string) string { return "holder/" + trigger }

// nextUnlessHeld serves a client of a durable watch that takes no hold, such as a Go program.
// It gets no events while another client holds the watch.
func (w *Watches) nextUnlessHeld(ctx context.Context, name string, q *funcapi.WatchRequest,
	next func() ([]funcapi.WatchEvent, error),
) ([]funcapi.WatchEvent, error) {
	holder, _, err := holderOf(ctx, w.meta, name)
	if err != nil {
		return nil, err
	}
	if holder.ID == "" {
		events, err := next()
		if err != nil || len(events) == 0 {
			return events, err
		}
		if holder, _, err = holderOf(ctx, w.meta, name); err != nil || holder.ID == "" {
			return events, err
		}
	}

	if q.NoWait { // an empty response would say that no events are left
		return nil, fs.Errorf("watch", fs.KindWouldBlock, q.Name,
			"process %d on %q holds this watch; try again when it has ended", holder.PID, holder.Host)
	}
	return []funcapi.WatchEvent{}, fs.Sleep(ctx, standbyPause)
}

// standbyPause keeps such a client from asking without a break.
const standbyPause = time.Second
