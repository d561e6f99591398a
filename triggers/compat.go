package triggers

import "context"

// This file keeps the names of earlier releases compiling.

// Deprecated: Use SetPeers.
func (d *Dispatcher) Meet(ctx context.Context, now []Peer) { d.SetPeers(ctx, now) }

// Deprecated: Use Reload.
func (s *Secrets) Renew() error { return s.Reload() }
