package dispatch

import (
	"context"
	"log/slog"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/run"
)

// Options configure a Dispatcher. A field is required unless its comment gives a default.
type Options struct {
	run.Options // of its own Runner

	Output *calllog.Log
	Log    *slog.Logger // nil: discard
	// Feed is a session that changes no files of users. Its change feed ends the waits for files.
	// The default is Meta, whose feed omits what functions do on this node.
	Feed fs.Meta
	// Acks must be told of the leader's Txs. Only a Dispatcher with peers needs it.
	Acks *run.Acks
	// Meter counts the calls, and learns which folders functions ask about. nil: nothing is counted.
	Meter Meter

	// Idle returns the fraction of the node's CPU, 0 to 1, that is unused. It drives //wake:idle.
	// One goroutine calls it, at most a few times a second. nil: always 1.
	Idle func() float64
	// Quiet returns the fraction of the recent time, 0 to 1, without requests of users. It counts
	// like Idle, but on every node: they share the leader and the disks. It must be safe for
	// concurrent use. nil: always 1.
	Quiet func() float64
	// Busy reports whether a user has just made a request. Passes and steps then slow down. It must
	// be fast, and safe for concurrent use. nil: never.
	Busy func() bool
	// MetadataFull reports whether the leader refuses Txs that need space. nil: never.
	MetadataFull func() bool
	// Window is how many of a function's events are in memory and ready to run. The default is 512.
	Window int
	// OwnerLimits are cluster-wide rate limits on the functions of each owner except root.
	OwnerLimits []fs.Limit
	// OwnerBudget caps the budget of each call of every owner except root. A zero field caps
	// nothing.
	OwnerBudget fs.Budget

	ID, Name string // of this node, for log entries; empty outside a cluster
	// Near returns how many bytes of a call's files each node stores, by node ID. nil: unknown.
	Near func(ctx context.Context, call []fs.Invocation) map[string]int64
}

func (o *Options) setDefaults() {
	run.SetDefaults(&o.Options)
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Feed == nil {
		o.Feed = o.Meta
	}
	if o.Idle == nil {
		o.Idle = func() float64 { return 1 }
	}
	if o.Quiet == nil {
		o.Quiet = func() float64 { return 1 }
	}
}
