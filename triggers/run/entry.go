package run

import (
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/worker"
)

func EntryOf(call []fs.Invocation, t *fs.Trigger, started int64) funcapi.Entry {
	e := funcapi.Entry{
		Reader:  &fs.Cred{UID: t.Owner.UID, GID: t.Owner.GID},
		Trigger: call[0].Trigger, Version: t.Version, Time: time.Unix(0, started), Latency: latency(call, started),
	}
	DescribeCall(&e, call)
	return e
}

// DescribeCall records the events of a call.
func DescribeCall(e *funcapi.Entry, call []fs.Invocation) {
	inv := &call[0]
	e.Invocation = uint64(inv.ID)
	e.Attempt = inv.Attempt + 1
	e.Event = inv.Event.Type.String()
	e.Path = inv.Event.Path
	e.Chain = chainOf(call)
	e.Step = inv.Event.Step

	e.Batch = nil
	e.Paths = nil
	for i := 0; len(call) > 1 && i < len(call); i++ {
		e.Batch = append(e.Batch, uint64(call[i].ID))
		e.Paths = append(e.Paths, call[i].Event.Path)
	}
}

// latency returns the age of a call's oldest event.
func latency(call []fs.Invocation, now int64) time.Duration {
	first := call[0].Event.Time
	for i := range call {
		first = min(first, call[i].Event.Time)
	}
	return time.Duration(now - first)
}

// ReportOf returns what the metadata stores about an attempt.
func ReportOf(e *funcapi.Entry) fs.Report {
	return fs.Report{
		Started: e.Time.UnixNano(), Wall: int64(e.Wall), CPU: int64(e.CPU), Memory: e.Memory, Read: e.Read,
		Written: e.Written, Ops: e.Ops,
	}
}

// NoteOutcome records an attempt's usage and output.
func NoteOutcome(e *funcapi.Entry, o *worker.Outcome) {
	e.Wall, e.CPU, e.Memory, e.Read, e.Written, e.Ops, e.Output = o.Wall, o.CPU, o.Memory, o.Read, o.Written, o.Ops, o.Output
	e.Cold = string(o.Cold)
}
