package stripe

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// shunned are the servers that failed this process lately. It may be its own connection that is bad, so it goes around them for a while and leaves it to the
// leader whether others are to do the same.
type shunned map[fs.ServerID]absence

type absence struct {
	until time.Time
	last  time.Duration
}

// A server is shunned for shunLeast after it failed, and for twice the time when it fails again after that, up to shunMost.
const (
	shunLeast = time.Second
	shunMost  = 30 * time.Second
)

// judge takes in how the servers of a group did with a stripe.
func (s *Store) judge(members []fs.ServerID, failed []fs.ServerStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(failed) == 0 && len(s.mu.shunned) == 0 {
		return
	}
	now := time.Now()
	for _, m := range members {
		if !slices.ContainsFunc(failed, func(f fs.ServerStatus) bool { return f.ID == m }) {
			delete(s.mu.shunned, m)
			continue
		}
		if a := s.mu.shunned[m]; now.After(a.until) {
			a.last = min(max(2*a.last, shunLeast), shunMost)
			s.mu.shunned[m] = absence{now.Add(a.last), a.last}
		}
	}
}

// without are the groups that have none of the shunned.
func (s shunned) without(pgs []fs.PG, now time.Time) []fs.PG {
	return slices.DeleteFunc(slices.Clone(pgs), func(pg fs.PG) bool {
		return slices.ContainsFunc(pg.Members, func(id fs.ServerID) bool { return now.Before(s[id].until) })
	})
}
