package run

import (
	"context"
	"runtime"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A Pool executes functions. *worker.Pool implements it with processes, and documents the methods.
type Pool interface {
	InvokeBatch(ctx context.Context, prog *script.Program, events []wake.Event, attempt int, budget wake.Budget,
		host wake.Host) (worker.Outcome, error)
	Load(ctx context.Context, prog *script.Program) (worker.Outcome, error)
	Warm()
}

// Options configure a Runner. triggers.Options documents the fields and their defaults.
type Options struct {
	Meta    fs.Meta
	Stripes *client.Stripes
	Pool    Pool
	Clock   func() int64
	Workers int
	Writing func(fs.Ino) bool

	Accounts  registry.Accounts
	HTTP      *Outbound
	Secrets   *Secrets
	Runnable  func() []string
	Attention func(context.Context) ([]wake.Problem, error)
	NodeUser  uint32
}

// SetDefaults fills in the optional fields.
func SetDefaults(o *Options) {
	o.Workers = WorkersOrDefault(o.Workers)
	if o.Runnable == nil {
		o.Runnable = func() []string { return nil }
	}
	if o.Accounts == nil {
		o.Accounts = registry.NoAccounts{}
	}
	if o.HTTP == nil {
		o.HTTP = &Outbound{}
	}
}

// NodeGrants returns what this node grants at present.
func NodeGrants(o *Options) []string {
	list := slices.Clip(o.Runnable())
	for _, destination := range o.HTTP.impl().Destinations() {
		list = append(list, grantTCP+destination)
	}
	return list
}

func WorkersOrDefault(workers int) int {
	if workers == 0 {
		return max(4, 2*runtime.NumCPU())
	}
	return workers
}
