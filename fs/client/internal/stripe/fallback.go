package stripe

import (
	"context"
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// readOrFetch reads from the disks or, if they have too few shards, from the off-site copy.
func (s *Store) readOrFetch(ctx context.Context, e *fs.Extent, skip int, dst []byte) error {
	if s.cfg.Fetch == nil {
		return s.read(ctx, e, skip, dst)
	}
	off := int(e.StripeOff) + skip
	if s.hasNoDisks(e.PG) { // as after a restore
		fetchErr := s.cfg.Fetch(ctx, e.Stripe, off, dst)
		if fetchErr == nil {
			return nil
		}
		return explainRead(s.read(ctx, e, skip, dst), fetchErr)
	}
	err := s.read(ctx, e, skip, dst)
	if _, short := errors.AsType[*shortageError](err); !short && !Gone(err) {
		return err
	}
	fetchErr := s.cfg.Fetch(ctx, e.Stripe, off, dst)
	if fetchErr == nil {
		return nil
	}
	return explainRead(err, fetchErr)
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
