package stripe

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// readOrFetch reads from the disks or, if they have too few shards, from the off-site copy.
func (s *Store) readOrFetch(ctx context.Context, e *fs.Extent, skip int, dst []byte) error {
	if s.cfg.Fetch == nil {
		return s.read(ctx, e, skip, dst)
	}
	if s.hasNoDisks(e.PG) { // as after a restore
		fetchErr := s.cfg.Fetch(ctx, e.Stripe, int(e.StripeOff)+skip, dst)
		if fetchErr == nil {
			return nil
		}
		return explainRead(s.read(ctx, e, skip, dst), fetchErr)
	}
	err := s.read(ctx, e, skip, dst)
	if _, short := errors.AsType[*shortageError](err); !short && !Gone(err) {
		return err
	}
	fetchErr := s.fetchUntilReadable(ctx, e, skip, dst)
	if fetchErr == nil {
		return nil
	}
	return explainRead(err, fetchErr)
}

// fetchUntilReadable fills dst from the off-site copy, or from the disks if they return first. The
// fault that has cut them off may also have silenced the bucket.
func (s *Store) fetchUntilReadable(ctx context.Context, e *fs.Extent, skip int, dst []byte) error {
	ctx, cancel := context.WithCancel(ctx)
	var fromDisks []byte
	var polling sync.WaitGroup
	polling.Go(func() {
		for fs.Sleep(ctx, maxOutageRetry) == nil {
			if buf := make([]byte, len(dst)); s.read(ctx, e, skip, buf) == nil {
				fromDisks = buf
				cancel()
				return
			}
		}
	})
	err := s.cfg.Fetch(ctx, e.Stripe, int(e.StripeOff)+skip, dst)
	cancel()
	polling.Wait()
	if fromDisks != nil {
		copy(dst, fromDisks)
		return nil
	}
	return err
}

// explainRead returns the outcome of a read that the off-site copy could not serve. The copy's
// error matters only if it was the last hope.
func explainRead(readErr, fetchErr error) error {
	if Gone(readErr) && fs.KindOf(fetchErr) != fs.KindNotFound {
		return fetchErr
	}
	return readErr
}

// hasNoDisks reports whether all members of a group are lost.
func (s *Store) hasNoDisks(id fs.PGID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.diskless[id]
}

// disklessGroups returns the groups whose members are all lost.
func disklessGroups(m *fs.ClusterMap) map[fs.PGID]bool {
	lost := map[fs.ServerID]bool{}
	for _, server := range m.Servers {
		lost[server.ID] = server.Lost
	}
	groups := map[fs.PGID]bool{}
	for _, pg := range m.PGs {
		if !slices.ContainsFunc(pg.Members, func(id fs.ServerID) bool { return !lost[id] }) {
			groups[pg.ID] = true
		}
	}
	return groups
}
