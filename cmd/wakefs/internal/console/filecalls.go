package console

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// Whoever may read a file learns which functions have run on it. Of another user's function that is
// its name, the time, the outcome and the written files that the reader may read. A fileCall has no
// field for anything else.

// A fileCall is a finished attempt of a function on a file.
type fileCall struct {
	Time     time.Time
	Function string
	Result   callResult
	Wrote    []string
	Own      *admin.Entry // nil for another user's function
}

// A callResult is how an attempt has ended, in the words of the states of files.
type callResult struct{ Label, Tone string }

var callResults = map[string]callResult{
	funcapi.ResultDone:      {"done", "ok"},
	funcapi.ResultFailed:    {"attempt failed", "bad"},
	funcapi.ResultDead:      {"failed", "bad"},
	funcapi.ResultPostponed: {"postponed", ""},
}

// resultFor returns how an attempt has ended for one of its events.
func resultFor(e *admin.Entry, id fs.InvocationID) callResult {
	if slices.ContainsFunc(e.Rejected, func(r funcapi.Rejection) bool { return r.Invocation == uint64(id) }) {
		return callResult{"rejected", "bad"}
	}
	if result, known := callResults[e.Result]; known {
		return result
	}
	return callResult{Label: "skipped"}
}

// invocationFor returns the event of a path in an attempt, which may be that of a batch.
func invocationFor(e *admin.Entry, p string) fs.InvocationID {
	if i := slices.Index(e.Paths, p); i >= 0 && i < len(e.Batch) {
		return fs.InvocationID(e.Batch[i])
	}
	return fs.InvocationID(e.Invocation)
}

// isHousekeeping reports whether an attempt has only followed a change of a file's permissions or
// time. Programs set those with each copy, so that one upload would show as several calls.
func isHousekeeping(e *admin.Entry) bool {
	hasEndedWell := e.Result == funcapi.ResultDone && len(e.Rejected) == 0 || e.Result == funcapi.ResultDropped
	return e.Event == fs.EventAttrib.String() && hasEndedWell
}

// addCalls adds the finished attempts on a path, and those on its file under a former one.
func (d *fileData) addCalls(r *request, readable bool) error {
	q := admin.RecentRequest{Path: []byte(d.Path), Last: 2 * historyVersions} // some are housekeeping
	if !readable {
		q.Owner = r.user.owner()
	}
	recent, err := call(r, admin.ShowRecent, q)
	if err != nil {
		return err
	}

	seen := map[fs.InvocationID]bool{0: true}
	entries := slices.DeleteFunc(recent.Entries, func(e admin.Entry) bool { return e.Invocation == 0 || isHousekeeping(&e) })
	for _, e := range entries[:min(len(entries), historyVersions)] {
		id := invocationFor(&e, d.Path)
		seen[id] = true
		d.addCall(r, &e, id, readable && e.Time.Add(e.Wall).UnixNano() >= d.Attr.Btime)
	}

	for i := range d.Results {
		o := &d.Results[i]
		if seen[o.Call] {
			continue
		}
		entries, err := r.attemptsOf(o.Function, o.Call)
		if err != nil {
			return err
		}
		for _, e := range entries {
			d.addCall(r, &e, o.Call, true)
		}
	}
	return nil
}

// addCall adds an attempt, if it is of the user's function or on a file that the user may read.
func (d *fileData) addCall(r *request, e *admin.Entry, id fs.InvocationID, onReadable bool) {
	c := &fileCall{Time: e.Time, Function: e.Trigger, Result: resultFor(e, id)}
	if own := r.user.entries([]admin.Entry{*e}); len(own) > 0 {
		c.Own = &own[0]
		c.Wrote = own[0].Wrote
	} else if onReadable {
		c.Wrote = r.readable(e.Wrote)
	} else {
		return
	}

	c.Wrote = slices.DeleteFunc(c.Wrote, func(p string) bool { return p == d.Path })
	d.Provenance = append(d.Provenance, fileEvent{at: e.Time, Call: c})
}
