package triggers

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// This file keeps the names of earlier releases compiling.

// Deprecated: Use SetPeers.
func (d *Dispatcher) Meet(ctx context.Context, now []Peer) { d.SetPeers(ctx, now) }

// Deprecated: Use Reload.
func (s *Secrets) Renew() error { return s.Reload() }

// Deprecated: The dispatcher learns from the change feed that a file is closed.
func (d *Dispatcher) Released(ino fs.Ino) { d.changed(fs.Change{Ino: ino}) }

// Deprecated: Arrivals are merged whether or not they have been fetched.
func (d *Dispatcher) AwaitFetch(ctx context.Context) error { return ctx.Err() }
