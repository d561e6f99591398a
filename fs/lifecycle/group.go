// Package lifecycle stops the parts of a process in a fixed order.
//
// A Group collects goroutines and cleanup functions while a part starts. Close first stops the
// goroutines and then releases the resources, last opened first, so that no goroutine outlives
// anything it uses. A start that fails halfway is undone by the same Close. Each goroutine and
// cleanup has a name that completes "the stop waits for".
package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// A Group is the goroutines and open resources of one part of a process. OnClose, Deadline and
// Close must not be called concurrently.
type Group struct {
	log      *slog.Logger
	ctx      context.Context
	cancel   context.CancelFunc
	failures *failures
	running  sync.WaitGroup
	active   activeSet
	closers  []closer
	deadline time.Time // see Deadline
}

type closer struct {
	name  string
	close func(context.Context) error
}

// New returns an empty Group whose goroutines also stop when parent is canceled.
func New(parent context.Context, log *slog.Logger) *Group {
	g := &Group{log: log}
	parent, g.failures = withFailures(parent)
	g.ctx, g.cancel = context.WithCancel(parent)
	return g
}

// Context returns the context of the group's goroutines.
func (g *Group) Context() context.Context { return g.ctx }

// Cancel tells the goroutines to stop, without waiting for them.
func (g *Group) Cancel() { g.cancel() }

// Go runs f in a goroutine. f must return soon after its context is canceled.
func (g *Group) Go(name string, f func(context.Context)) {
	ended := g.active.add(name)
	g.running.Go(func() {
		defer ended()
		f(g.ctx)
	})
}

// GoLogged is like Go. If f fails before the group is canceled, it logs the error, and keeps it for
// Failures.
func (g *Group) GoLogged(part string, f func(context.Context) error) {
	g.Go("the "+part, func(ctx context.Context) {
		if err := f(ctx); err != nil && ctx.Err() == nil {
			g.log.Error("a background task has failed", "part", part, "err", err)
			g.noteFailure(part, err)
		}
	})
}

// OnClose registers a function for Close to call.
func (g *Group) OnClose(name string, f func(context.Context) error) {
	g.closers = append(g.closers, closer{name, f})
}

// Deadline returns a deadline that all of the group's closers share. The first caller sets it to
// proposed.
func (g *Group) Deadline(proposed time.Time) time.Time {
	if g.deadline.IsZero() {
		g.deadline = proposed
	}
	return g.deadline
}

// Close cancels the goroutines, waits for them, and then calls the closers in reverse order of
// registration. It returns all their errors.
func (g *Group) Close(ctx context.Context) error {
	g.cancel()
	g.running.Wait()
	var err error
	for _, c := range slices.Backward(g.closers) {
		ended := g.active.add(c.name)
		err = errors.Join(err, c.close(ctx))
		ended()
	}
	g.closers, g.deadline = nil, time.Time{}
	return err
}

// KeepAlive renews sessions that have no client to renew them, until the group is canceled.
func (g *Group) KeepAlive(sessions ...fs.Meta) {
	g.Go("a session with the leader", func(ctx context.Context) {
		for {
			select {
			case <-time.After(fs.UntilTick(2 * time.Second)):
				for _, s := range sessions {
					if err := client.KeepSessionAlive(ctx, s); err != nil && ctx.Err() == nil {
						g.log.Warn("session keep-alive failed", "session", s.Session(), "err", err)
					}
				}
			case <-ctx.Done():
				return
			}
		}
	})
}
