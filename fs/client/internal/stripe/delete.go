package stripe

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/fs"
)

// Delete deletes all shards of a stripe. It tries every server and returns the errors of those that
// failed.
func (s *Store) Delete(ctx context.Context, st fs.Stripe) error {
	pg, err := s.Group(ctx, st.PG)
	if err != nil {
		return err
	}
	var all error
	for i, m := range pg.Members {
		store, err := s.cfg.Servers.Server(m)
		if err == nil {
			err = store.Delete(ctx, []fs.ShardAddr{{PG: pg.ID, Stripe: st.ID, Index: uint8(i)}})
		}
		all = errors.Join(all, err)
	}
	return all
}

// DeleteShards deletes shards from one server.
func (s *Store) DeleteShards(ctx context.Context, server fs.ServerID, addrs []fs.ShardAddr) error {
	store, err := s.cfg.Servers.Server(server)
	if err != nil {
		return err
	}
	return store.Delete(ctx, addrs)
}
