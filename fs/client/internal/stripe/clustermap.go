package stripe

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Refresh fetches the cluster map.
func (s *Store) Refresh(ctx context.Context) error {
	m, err := s.maintenance.ClusterMap(ctx)
	if err != nil {
		return err
	}
	s.Learn(m)
	return nil
}

// Learn takes over a cluster map, if it is not older than the one known.
func (s *Store) Learn(m fs.ClusterMap) {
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
}

func (s *Store) hasMap() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.loaded
}

// mapMaxAge is how old the map may be when a shard is not where it says.
const mapMaxAge = time.Second

// refreshGroup returns a placement group as it is now, if its members have changed since.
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

// clusterMap returns the map as it is known.
func (s *Store) Map() fs.ClusterMap {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.m
}

// group returns a placement group, fetching the map if it is not known.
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

// well tells whether a server is, as far as the map says.
func (s *Store) Healthy(id fs.ServerID) bool {
	m := s.Map()
	i := slices.IndexFunc(m.Servers, func(x fs.ServerInfo) bool { return x.ID == id })
	return i >= 0 && i < len(m.Status) && m.Status[i].Failed == "" && !m.Servers[i].Lost
}

// lost tells whether a server was declared lost.
func (s *Store) lost(id fs.ServerID) bool {
	return slices.ContainsFunc(s.Map().Servers, func(x fs.ServerInfo) bool { return x.ID == id && x.Lost })
}
