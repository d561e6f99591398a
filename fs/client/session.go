package client

import (
	"context"
	"log/slog"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/session"
)

// Mover is a metadata service that runs on this node and may lose leadership. A session opened by
// OpenReconnecting follows the leader and replays its unconfirmed Txs there.
type Mover interface {
	fs.MetaService
	// Others reports whether any other node can become the leader. If not, errors are not retried.
	Others() bool
	// Here reports whether a session talks directly to this node's metadata.
	Here(fs.Meta) bool
	// Move returns the same session, connected to the current leader.
	Move(s fs.Meta, name string) fs.Meta
}

var _ session.Mover = Mover(nil)

// OpenReconnecting opens a reconnecting session. Its requests are retried until the service
// responds or their context ends, and it reopens itself after it has expired. The name appears in
// status output.
func OpenReconnecting(ctx context.Context, service fs.MetaService, name string, log *slog.Logger) (fs.Meta, error) {
	return session.Open(ctx, service, name, log)
}

// session returns the client's session without its wrappers.
func (c *Client) session() fs.Meta {
	if c.o.Kept != nil {
		return c.o.Kept.Meta
	}
	return c.o.Meta
}

// ReturnKeptLocks gives back the locks that programs have released and the session has kept, so
// that no other mount has to wait for them during a pause.
func (c *Client) ReturnKeptLocks(ctx context.Context) {
	s, ok := c.session().(session.Delegations)
	if !ok {
		return
	}
	if err := s.ReturnDelegations(ctx); err != nil {
		c.o.Log.Warn("could not give back released locks; other mounts may have to wait for them", "err", err)
	}
}

// KeepSessionAlive sends a keep-alive for a session that has no open files, and releases all
// orphans.
func KeepSessionAlive(ctx context.Context, m fs.Meta) error {
	var released []fs.Orphan
	for range maxOrphanRounds {
		queried, err := m.KeepAlive(ctx, released)
		if err != nil || len(queried) == 0 {
			return err
		}
		released = queried
	}
	return nil
}
