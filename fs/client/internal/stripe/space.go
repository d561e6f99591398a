package stripe

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A write that finds the disks full waits while the leader is freeing space. An attempt on a full
// group stores some shards in vain, so once a disk has refused one, it is asked for its free space
// before each write.

const (
	// rememberFull is how long a disk that had no room is asked before each write.
	rememberFull = time.Minute
	// roomTimeout is how long it may take to respond. A silent disk is not taken for full.
	roomTimeout = 500 * time.Millisecond
	// spacePoll is the pause between the attempts of a write that waits for space.
	spacePoll = 20 * time.Millisecond
	// spaceGrace is how long a write waits although the leader frees nothing. The leader may learn
	// of the shortage only from the next heartbeat, and then form groups from the other disks.
	spaceGrace = 1500 * time.Millisecond
	// progressTimeout is how long a write waits for a leader that expects to free space, but does
	// not.
	progressTimeout = time.Minute
)

func errFull() error {
	return fs.Errorf("store stripe", fs.KindNoSpace, "", "the disks are full; see `wakefs status`")
}

// room holds the free bytes of the servers that have recently been full.
type room map[fs.ServerID]int64

// noteFull records that servers have no room.
func (s *Store) noteFull(servers []fs.ServerID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range servers {
		s.mu.full[id] = time.Now()
	}
}

// noteFullInMap calls noteFull for the working servers that have no room in the cluster map, and
// reports whether writes lack nothing but that room.
func (s *Store) noteFullInMap() bool {
	m := s.Map()
	var full []fs.ServerID
	staying, working := 0, 0
	for i, st := range m.Status {
		if m.Servers[i].Lost || m.Servers[i].Draining {
			continue
		}
		staying++
		if st.Failed == "" {
			working++
		}
		if st.Failed == "" && st.Free < fs.MaxStripe {
			full = append(full, m.Servers[i].ID)
		}
	}
	s.noteFull(full)
	return working == staying && len(s.recentlyFull()) > 0
}

func (s *Store) recentlyFull() []fs.ServerID {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.full) == 0 {
		return nil
	}
	maps.DeleteFunc(s.mu.full, func(_ fs.ServerID, at time.Time) bool { return time.Since(at) > rememberFull })
	return slices.Sorted(maps.Keys(s.mu.full))
}

// askForRoom returns the free space of the servers that have recently been full.
func (s *Store) askForRoom(ctx context.Context) room {
	servers := s.recentlyFull()
	if len(servers) == 0 || fs.MayUseReserve(ctx) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	free := room{}
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, id := range servers {
		store, err := s.cfg.Servers.Server(id)
		if err != nil || !s.Healthy(id) {
			continue
		}
		asked.Go(func() {
			st, err := store.Status(ctx)
			if err != nil || st.Failed != "" {
				return
			}
			if st.Free < fs.MaxStripe {
				s.noteFull([]fs.ServerID{id})
			}
			mu.Lock()
			defer mu.Unlock()
			free[id] = int64(st.Free)
		})
	}
	asked.Wait()
	return free
}

// awaitRegularRoom is askForRoom, but waits a moment while only spare groups can take n bytes. They
// are narrow, and need more space than df has promised. The leader is about to free some space, or
// to form groups without the full disk.
func (s *Store) awaitRegularRoom(ctx context.Context, n int) room {
	free := s.askForRoom(ctx)
	if len(free) == 0 {
		return nil
	}
	for began := time.Now(); s.avoidsSpares(n, free, began); free = s.askForRoom(ctx) {
		if _, err := s.reportFull(ctx); err != nil || fs.Sleep(ctx, spacePoll) != nil {
			break // a spare will do
		}
	}
	return free
}

// avoidsSpares reports whether only spare groups can take n bytes, and a write that has waited
// since began should go on waiting.
func (s *Store) avoidsSpares(n int, free room, began time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	usable := forAge(s.withRoomLocked(s.mu.m.PGs, n, free), newData)
	if !slices.ContainsFunc(usable, func(pg fs.PG) bool { return pg.Writable }) || slices.ContainsFunc(usable, isRegular) {
		return false
	}
	// The writes behind one that has waited in vain do not wait.
	if time.Since(began) < spaceGrace && time.Since(s.mu.tookSpare) > rememberFull {
		return true
	}
	s.mu.tookSpare = time.Now()
	return false
}

// withRoomLocked returns the groups that can take n more bytes, beside those in flight.
func (s *Store) withRoomLocked(pgs []fs.PG, n int, free room) []fs.PG {
	left := maps.Clone(free)
	for id, bytes := range s.mu.load {
		pg := s.mu.byID[id]
		for _, member := range pg.Members {
			if _, known := left[member]; known {
				left[member] -= int64(pg.Scheme.ShardLen(int(bytes)))
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(pgs), func(pg fs.PG) bool {
		return slices.ContainsFunc(pg.Members, func(id fs.ServerID) bool {
			bytes, known := left[id]
			return known && bytes < int64(pg.Scheme.ShardLen(n))
		})
	})
}

// lacksOnlyRoom reports whether some disks are full, and either all writable groups have one or
// there is no such group although no disk has failed.
func (s *Store) lacksOnlyRoom(n int, free room) bool {
	if len(free) == 0 {
		return false
	}
	writable := func(pg fs.PG) bool { return pg.Writable || pg.TakesOld }
	pgs := s.Map().PGs
	if !slices.ContainsFunc(pgs, writable) {
		return s.noteFullInMap()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return !slices.ContainsFunc(s.withRoomLocked(pgs, n, free), writable)
}

// complaints returns the reports that make the leader probe full servers.
func complaints(full []fs.ServerID) (list []fs.ServerStatus) {
	for _, id := range full {
		list = append(list, fs.ServerStatus{ID: id, Failed: "the disk is full"})
	}
	return list
}

// spaceWait is the state of a write that waits for space. The zero value has not waited yet.
type spaceWait struct {
	stored   uint64    // the bytes on all disks at the last poll
	progress time.Time // when that last fell
	hopeful  time.Time // when the leader was last freeing space
}

func (w *spaceWait) begun() bool { return !w.progress.IsZero() }

// awaitSpace pauses, and reports whether a write that has found the disks full should try again.
func (s *Store) awaitSpace(ctx context.Context, w *spaceWait) bool {
	m, err := s.reportFull(ctx)
	if err != nil {
		return false // the caller reports that the disks are full
	}
	return s.mayWait(w, &m, time.Now()) && fs.Sleep(ctx, spacePoll) == nil
}

// reportFull makes the leader probe the full servers, and adopts its cluster map.
func (s *Store) reportFull(ctx context.Context) (fs.ClusterMap, error) {
	m, err := s.cfg.Maintenance.ReportStatus(ctx, complaints(s.recentlyFull()))
	if fs.KindOf(err) == fs.KindPermission { // a mount without a node
		m, err = s.cfg.Maintenance.ClusterMap(ctx)
	}
	if err == nil {
		s.SetMap(m)
	}
	return m, err
}

func (s *Store) mayWait(w *spaceWait, m *fs.ClusterMap, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	stored := uint64(0)
	for _, st := range m.Status {
		stored += st.LiveBytes
	}
	first := !w.begun()
	// The cleaner does not settle for a single copy, so it waits for an absent node.
	if first || stored < w.stored || s.mu.absent {
		w.progress = now
	}
	w.stored = stored
	// The writes behind one that has given up need no grace period of their own.
	if m.Reclaiming || first && now.Sub(s.mu.gaveUp) > spaceGrace {
		w.hopeful = now
	}
	if now.Sub(w.hopeful) < spaceGrace && now.Sub(w.progress) < progressTimeout {
		return true
	}
	if !first {
		s.mu.gaveUp = now
	}
	return false
}

// Unflushed returns how many stripes a writer should store before it commits them, at most limit.
// The data that they overwrite becomes garbage only then, which small disks cannot wait for.
func (s *Store) Unflushed(limit int) int {
	if capacity := s.capacity.Load(); capacity > 0 {
		return int(min(max(capacity/128/fs.MaxStripe, 1), uint64(limit)))
	}
	return limit
}
