package web

import (
	"path"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// Whoever may read a file learns which functions have run on it, and which will. Of another user's
// function that is its name, the time, the outcome and the written files that the reader may read.
// The types of this file have no field for anything else.

// A fileCall is a finished attempt of a function on a file.
type fileCall struct {
	Time     time.Time
	Function string
	Result   string
	Wrote    []string
	Own      *admin.Entry // nil for another user's function
}

// A pendingCall is an event for a file that a function has not finished yet.
type pendingCall struct {
	Function string
	Own      bool
	Running  bool
}

// How many functions are asked for their waiting events, and for how many each.
const maxQueues, maxQueued = 8, 500

// addCalls adds the finished calls on a file, and the pending ones.
func (d *fileData) addCalls(r *request) error {
	readable := r.user.files.CheckRead(r.Context(), d.Path) == nil
	if readable { // first, so that a call that ends meanwhile is in one of the lists
		if err := d.addPending(r); err != nil {
			return err
		}
	}
	q := admin.RecentRequest{Path: []byte(d.Path), Last: historyVersions}
	if !readable {
		q.Owner = r.user.owner()
	}
	recent, err := call(r, admin.ShowRecent, q)
	if err != nil {
		return err
	}
	for _, e := range recent.Entries {
		if e.Invocation == 0 {
			continue
		}
		c := &fileCall{Time: e.Time, Function: e.Trigger, Result: e.Result}
		wasOnThisFile := readable && e.Time.Add(e.Wall).UnixNano() >= d.Attr.Btime
		if own := r.user.entries([]admin.Entry{e}); len(own) > 0 {
			c.Own = &own[0]
			c.Wrote = own[0].Wrote
		} else if wasOnThisFile {
			c.Wrote = r.readableResults(&e)
		} else {
			continue
		}
		d.Provenance = append(d.Provenance, fileEvent{at: e.Time, Call: c})
	}
	return nil
}

// readableResults returns the files that a call has written and that the user may read now.
func (r *request) readableResults(e *admin.Entry) (paths []string) {
	for _, p := range e.Wrote {
		if path.IsAbs(p) && r.user.files.CheckRead(r.Context(), p) == nil {
			paths = append(paths, p)
		}
	}
	return paths
}

// addPending looks for the file in the queues of the functions that watch its folder.
func (d *fileData) addPending(r *request) error {
	all, err := r.allFunctions()
	if err != nil {
		return err
	}
	busy := slices.DeleteFunc(slices.Clone(all), func(a admin.Activity) bool {
		return a.Backlog == 0 || !watches(&a, path.Dir(d.Path))
	})
	d.MayWait = len(busy) > maxQueues
	for _, a := range busy[:min(len(busy), maxQueues)] {
		queue, err := call(r, admin.ListWaiting, admin.WaitingRequest{Trigger: a.Name, Limit: maxQueued})
		if fs.KindOf(err) == fs.KindNotFound { // it has just been removed
			continue
		}
		if err != nil {
			return err
		}
		isFull := len(queue.Invocations) == maxQueued || queue.Next != 0
		events := slices.DeleteFunc(queue.Invocations, func(i admin.Invocation) bool { return i.Event.Path != d.Path })
		if len(events) == 0 {
			d.MayWait = d.MayWait || isFull
			continue
		}
		running := slices.ContainsFunc(events, func(i admin.Invocation) bool { return !i.Since.IsZero() })
		d.Pending = append(d.Pending, pendingCall{a.Name, r.user.owns(a.Owner), running})
	}
	return nil
}
