package run

import (
	"context"
	"runtime"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A Pool executes functions. *worker.Pool implements it with processes, and documents the methods.
type Pool interface {
	InvokeBatch(ctx context.Context, prog *script.Program, events []wake.Event, attempt int, budget wake.Budget,
		host worker.Host) (worker.Outcome, error)
	Load(ctx context.Context, prog *script.Program) (worker.Outcome, error)
	Warm()
}

// Options configure a Runner. A field is required unless its comment gives a default.
type Options struct {
	Meta    fs.Meta         // a session for the calls alone
	Stripes *client.Stripes // shared with the rest of the node
	Pool    Pool
	Clock   func() int64 // ns since the Unix epoch
	// Workers is the number of slots for calls on this node. The default is twice the CPUs, at
	// least 4. The Pool should allow dispatch.MaxCalls(Workers) invocations.
	Workers int
	// Writing reports whether this node's mount has a file open for writing. Programs keep away
	// from such a database. nil: never.
	Writing func(fs.Ino) bool

	Accounts registry.Accounts // nil: no user has one
	HTTP     *egress.Outbound  // nil: functions cannot make requests
	Secrets  *egress.Secrets   // nil: no secrets
	// Runnable returns the sorted names of the programs that functions can run on this node. The
	// result changes when a program is installed or removed. nil: none.
	Runnable func() worker.Grants
	// Attention returns what needs a person, for the functions of root and of NodeUser. nil:
	// nothing.
	Attention func(context.Context) ([]wake.Problem, error)
	NodeUser  uint32
}

// SetDefaults fills in the optional fields.
func SetDefaults(o *Options) {
	o.Workers = WorkersOrDefault(o.Workers)
	if o.Runnable == nil {
		o.Runnable = func() worker.Grants { return worker.Grants{} }
	}
	if o.Accounts == nil {
		o.Accounts = registry.NoAccounts{}
	}
	if o.HTTP == nil {
		o.HTTP = &egress.Outbound{}
	}
}

// NodeGrants returns what this node grants at present.
func NodeGrants(o *Options) worker.Grants {
	var tcp worker.Grants
	for _, destination := range o.HTTP.Destinations() {
		tcp.Add(worker.Grant{Kind: worker.GrantTCP, Name: destination})
	}
	return o.Runnable().With(tcp)
}

func WorkersOrDefault(workers int) int {
	if workers == 0 {
		return max(4, 2*runtime.NumCPU())
	}
	return workers
}
