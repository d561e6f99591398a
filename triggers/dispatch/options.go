package dispatch

import (
	"context"
	"log/slog"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/run"
)

// Options configure a Dispatcher. triggers.Options documents the fields and their defaults.
type Options struct {
	run.Options // of its own Runner

	Output *calllog.Log
	Log    *slog.Logger
	Feed   fs.Meta
	Meter  Meter // nil: nothing is counted

	Idle, Quiet  func() float64
	Busy         func() bool
	MetadataFull func() bool
	Window       int
	OwnerLimits  []fs.Limit
	OwnerBudget  fs.Budget

	ID, Name string
	Near     func(ctx context.Context, call []fs.Invocation) map[string]int64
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
