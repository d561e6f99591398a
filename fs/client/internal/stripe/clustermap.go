package stripe

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Refresh fetches the cluster map.
func (s *Store) Refresh(ctx context.Context) error {
	m, err := s.cfg.Maintenance.ClusterMap(ctx)
	if err != nil {
		return err
	}
	s.SetMap(m)
	return nil
}

// SetMap adopts a cluster map, unless the cached one is newer.
func (s *Store) SetMap(m fs.ClusterMap) {
	byID := make(map[fs.PGID]fs.PG, len(m.PGs))
	for _, pg := range m.PGs {
		byID[pg.ID] = pg
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.loaded && m.Index < s.mu.m.Index {
		return
	}
	s.mu.m, s.mu.byID, s.mu.loaded, s.mu.fetched = m, byID, true, time.Now()
	s.mu.absent = slices.ContainsFunc(m.PGs, hasAbsent)
	s.mu.diskless = disklessGroups(&m)
	capacity := uint64(0)
	for _, st := range m.Status {
		capacity += st.Capacity
	}
	s.capacity.Store(capacity)
}

func hasAbsent(pg fs.PG) bool { return pg.Absent != 0 }

// needsMap reports whether a write must fetch the cluster map first. Only a recent map justifies
// skipping a member.
func (s *Store) needsMap() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.mu.loaded || s.mu.absent && time.Since(s.mu.fetched) > mapMaxAge
}

// skipped returns the members of a group that a write leaves out, as a bit mask. A member may have
// returned before the leader has cleared its bit in fs.PG.Absent.
func (s *Store) skipped(pg *fs.PG) (mask uint32) {
	for i, id := range pg.Members {
		if pg.Absent&(1<<i) != 0 && !s.Healthy(id) {
			mask |= 1 << i
		}
	}
	return mask
}

// mapMaxAge is the age from which a failed shard read, or a write of a single copy, causes a
// refresh of the cluster map.
const mapMaxAge = time.Second

// refreshGroup returns the current state of a placement group, and reports whether its epoch has
// changed.
func (s *Store) refreshGroup(ctx context.Context, pg fs.PG) (fs.PG, bool) {
	s.mu.Lock()
	old := time.Since(s.mu.fetched) > mapMaxAge
	s.mu.Unlock()
	if old {
		if err := s.Refresh(ctx); err != nil {
			return pg, false
		}
	}
	now, err := s.Group(ctx, pg.ID)
	return now, err == nil && now.Epoch != pg.Epoch
}

// Map returns the cached cluster map.
func (s *Store) Map() fs.ClusterMap {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.m
}

// Group returns a placement group. It refreshes the cluster map if the group is unknown.
func (s *Store) Group(ctx context.Context, id fs.PGID) (fs.PG, error) {
	for range 2 {
		s.mu.Lock()
		pg, ok := s.mu.byID[id]
		s.mu.Unlock()
		if ok {
			return pg, nil
		}
		if err := s.Refresh(ctx); err != nil {
			return fs.PG{}, err
		}
	}
	return fs.PG{}, fs.Errorf("placement group", fs.KindUnavailable, "", "placement group %d is unknown", id)
}

// Healthy reports whether the cached cluster map shows a server as healthy.
func (s *Store) Healthy(id fs.ServerID) bool {
	m := s.Map()
	i := slices.IndexFunc(m.Servers, func(x fs.ServerInfo) bool { return x.ID == id })
	return i >= 0 && i < len(m.Status) && m.Status[i].Failed == "" && !m.Servers[i].Lost
}

// lost reports whether a server has been declared lost.
func (s *Store) lost(id fs.ServerID) bool {
	return slices.ContainsFunc(s.Map().Servers, func(x fs.ServerInfo) bool { return x.ID == id && x.Lost })
}
