package triggers

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Options configure a Dispatcher. A field is required unless its comment gives a default.
type Options struct {
	Meta    fs.Meta         // a session for the dispatcher alone
	Stripes *client.Stripes // shared with the rest of the node
	Pool    Pool
	Output  *Log
	Clock   func() int64 // ns since the Unix epoch
	Log     *slog.Logger // nil: discard
	// Workers is the number of slots for calls on this node. The default is twice the CPUs, at
	// least 4. The Pool should allow MaxCalls(Workers) invocations.
	Workers int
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
	// OwnerLimits are cluster-wide rate limits on the functions of each owner except root.
	OwnerLimits []fs.Limit
	// OwnerBudget caps the budget of each call of every owner except root. A zero field caps
	// nothing.
	OwnerBudget fs.Budget
	// Feed is a session that changes no files of users. Its change feed ends the waits for files.
	// The default is Meta, whose feed omits what functions do on this node.
	Feed fs.Meta
	// MetadataFull reports whether the leader refuses Txs that need space. nil: never.
	MetadataFull func() bool
	// Window is how many of a function's events are in memory and ready to run. The default is 512.
	Window int
	// Writing reports whether this node's mount has a file open for writing. Programs keep away
	// from such a database. nil: never.
	Writing func(fs.Ino) bool
	// Deprecated: The dispatcher reads the record of writers through Meta.
	RecordedWriter func(fs.Ino) bool

	Accounts Accounts  // nil: no user has one
	HTTP     *Outbound // nil: functions cannot make requests
	Secrets  *Secrets  // nil: no secrets
	// Runnable returns the sorted names of the programs that functions can run on this node. The
	// result changes when a program is installed or removed. nil: none.
	Runnable func() []string
	// Attention returns what needs a person, for the functions of root and of NodeUser. nil:
	// nothing.
	Attention func(context.Context) ([]wake.Problem, error)
	NodeUser  uint32
	// Meter counts the calls, and learns which folders functions ask about. The default stores
	// nothing.
	Meter *Meter

	ID, Name string // of this node, for log entries; empty outside a cluster
	// Near returns how many bytes of a call's files each node stores, by node ID. nil: unknown.
	Near func(ctx context.Context, call []fs.Invocation) map[string]int64
}

// MayReadUsage reports whether the functions of an owner may learn what all users have used.
func (o *Options) MayReadUsage(owner uint32) bool { return new(o.ofRunner()).MayReadUsage(owner) }

func (o *Options) ofRunner() run.Options {
	return run.Options{
		Meta: o.Meta, Stripes: o.Stripes, Pool: o.Pool, Clock: o.Clock, Workers: o.Workers, Writing: o.Writing,
		Accounts: o.Accounts, HTTP: o.HTTP, Secrets: o.Secrets, Runnable: o.Runnable,
		Attention: o.Attention, NodeUser: o.NodeUser,
	}
}

func (o *Options) ofDispatcher() dispatch.Options {
	return dispatch.Options{
		Options: o.ofRunner(), Output: o.Output, Log: o.Log, Feed: o.Feed, Meter: cmp.Or(o.Meter, new(Meter)),
		Idle: o.Idle, Quiet: o.Quiet, Busy: o.Busy, MetadataFull: o.MetadataFull, Window: o.Window,
		OwnerLimits: o.OwnerLimits, OwnerBudget: o.OwnerBudget, ID: o.ID, Name: o.Name, Near: o.Near,
	}
}
