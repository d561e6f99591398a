// Package activity sums up the function log as it is written: how often each function was called in
// the last hour, and into which folders it writes. A new leader inherits the calls of former ones
// from the functions' journals in the file system.
package activity

import (
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/glob"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// maxOutputs is how many folders are told apart for one function.
const maxOutputs = 3

// A Record holds the activity of all functions. The zero value is empty. It is safe for concurrent
// use.
type Record struct {
	mu        sync.Mutex
	functions map[string]*function
	// inherited has calls of former leaders, newest first. None is missing from completeSince on.
	inherited     []funcapi.Entry
	completeSince time.Time
}

type function struct {
	owner   uint32
	minutes [admin.Minutes]minute
	lastAt  time.Time
	last    string
	outputs []admin.Output
}

type minute struct {
	number        int64 // since the Unix epoch
	calls, failed uint32
}

func minuteOf(t time.Time) int64 { return max(t.Unix(), 0) / 60 }

// Add counts an entry of the log.
func (r *Record) Add(e *funcapi.Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addLocked(e, false)
}

// addLocked counts an entry. An inherited one may be older than those before it.
func (r *Record) addLocked(e *funcapi.Entry, inherited bool) {
	if e.Result == funcapi.ResultRemoved {
		delete(r.functions, e.Trigger)
	}
	if e.Invocation == 0 || e.Result == funcapi.ResultDropped || e.Owner == nil {
		return
	}
	f := r.functions[e.Trigger]
	if f == nil || f.owner != *e.Owner { // a new owner must not learn the former one's paths
		f = (&function{owner: *e.Owner})
		if r.functions == nil {
			r.functions = make(map[string]*function)
		}
		r.functions[e.Trigger] = f
	}
	if !inherited || end(e).After(f.lastAt) {
		f.lastAt, f.last = end(e), e.Path
	}
	n := minuteOf(end(e))
	m := &f.minutes[n%admin.Minutes]
	if inherited && m.number > n {
		return
	}
	if m.number != n {
		*m = minute{number: n}
	}
	m.calls++
	if e.Result == funcapi.ResultFailed || e.Result == funcapi.ResultDead {
		m.failed++
	}
	if e.Result == funcapi.ResultDone {
		f.addOutputs(e.Wrote)
	}
}

// addOutputs counts one call. Files below the same folder in / form one output.
func (f *function) addOutputs(files []string) {
	var counted [maxOutputs]bool
	for _, file := range files {
		dir := path.Dir(file)
		i := slices.IndexFunc(f.outputs, func(o admin.Output) bool { return top(o.Folder) == top(dir) })
		if i < 0 && len(f.outputs) < maxOutputs {
			i, f.outputs = len(f.outputs), append(f.outputs, admin.Output{Folder: dir})
		} else if i < 0 {
			i = maxOutputs - 1 // it becomes /
		}
		o := &f.outputs[i]
		for o.Folder != "/" && !glob.Within(dir, o.Folder) {
			o.Folder = path.Dir(o.Folder)
		}
		if !counted[i] {
			o.Calls, o.Last, counted[i] = o.Calls+1, file, true
		}
	}
}

func top(dir string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(dir, "/"), "/")
	return name
}

// eachMinute calls do for the minutes of the hour up to now that had calls. The oldest has index 0.
func (f *function) eachMinute(now time.Time, do func(index int, m minute)) {
	for _, m := range f.minutes {
		if i := m.number - minuteOf(now) + admin.Minutes - 1; m.calls > 0 && i >= 0 && i < admin.Minutes {
			do(int(i), m)
		}
	}
}

// Fill adds what is known of the function with a's name and owner.
func (r *Record) Fill(a *admin.Activity, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f := r.functions[a.Name]; f != nil && f.owner == a.Owner {
		a.LastAt, a.Last, a.Outputs = f.lastAt, f.last, slices.Clone(f.outputs)
		f.eachMinute(now, func(_ int, m minute) { a.Calls, a.Failed = a.Calls+uint64(m.calls), a.Failed+uint64(m.failed) })
	}
}

// Hour returns the attempts and the failures by minute of the functions that q selects by name and
// owner.
func (r *Record) Hour(q *admin.RecentRequest, now time.Time) (calls, failed [admin.Minutes]uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, f := range r.functions {
		if (q.Owner == nil || *q.Owner == f.owner) && (q.Trigger == "" || q.Trigger == name) {
			f.eachMinute(now, func(i int, m minute) { calls[i], failed[i] = calls[i]+uint64(m.calls), failed[i]+uint64(m.failed) })
		}
	}
	return calls, failed
}
