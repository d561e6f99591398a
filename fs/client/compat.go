package client

import (
	"context"
	"log/slog"

	"github.com/wakefs/wakefs/fs"
)

// This file keeps the names of earlier releases compiling.

// Deprecated: Use OpenReconnecting.
func Lasting(ctx context.Context, service fs.MetaService, name string, log *slog.Logger) (fs.Meta, error) {
	return OpenReconnecting(ctx, service, name, log)
}

// Deprecated: Use WithTimeouts.
func Timely(servers fs.Servers) fs.Servers { return WithTimeouts(servers) }

// Deprecated: Use KeepSessionAlive.
func KeepSession(ctx context.Context, m fs.Meta) error { return KeepSessionAlive(ctx, m) }

// Deprecated: Use Caching.
func (c *Client) Keeps() bool { return c.Caching() }

// Deprecated: Use DeferSetAttr.
func (c *Client) Postpone(cred *fs.Cred, op *fs.SetAttr) (fs.Attr, bool) {
	return c.DeferSetAttr(cred, op)
}

// Deprecated: Use Revalidate.
func (c *Client) Renew(ctx context.Context, ino fs.Ino, drop func(fs.Ino)) {
	c.Revalidate(ctx, ino, drop)
}

// Deprecated: Use Forget.
func (c *Client) LetGo(ctx context.Context, ino fs.Ino) { c.Forget(ctx, ino) }

// Deprecated: Use Dirty.
func (c *Client) Changing(ino fs.Ino) bool { return c.Dirty(ino) }

// Deprecated: Use Stat.
func (d *Dir) Look(ctx context.Context, p *Place) (fs.Attr, error) { return d.Stat(ctx, p) }

// Deprecated: Use SetMap.
func (s *Stripes) Learn(m fs.ClusterMap) { s.SetMap(m) }

// Deprecated: Use QueueRepair.
func (j *Janitor) Degraded(id fs.StripeID) { j.QueueRepair(id) }

// Deprecated: Use QueueCompaction.
func (j *Janitor) Ragged(ino fs.Ino) { j.QueueCompaction(ino) }

// Deprecated: Use QueuePacking.
func (j *Janitor) Inlined(ino fs.Ino) { j.QueuePacking(ino) }

// Deprecated: Use Pack.
func (j *Janitor) Destage(ctx context.Context, inos []fs.Ino, least int) (left []fs.Ino, err error) {
	return j.Pack(ctx, inos, least)
}
