package web

import (
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// samples has the cluster's counters at the start of each of the last minutes.
type samples struct {
	mu   sync.Mutex
	list []sample // oldest first; at most admin.Minutes
}

type sample struct {
	at             time.Time
	applied        uint64 // Txs
	capacity, free uint64 // bytes
}

func (s *samples) run(ctx context.Context, m fs.Meta) {
	for ctx.Err() == nil {
		soon, cancel := context.WithTimeout(ctx, metaTimeout)
		st, err := m.Status(soon)
		var space fs.StatFS
		if err == nil {
			space, err = m.StatFS(soon)
		}
		cancel()
		if err == nil { // else there is no quorum, and nothing changes
			s.add(sample{time.Now(), st.Applied, space.Capacity, space.Free})
		}
		_ = fs.Sleep(ctx, time.Until(time.Now().Truncate(time.Minute).Add(time.Minute)))
	}
}

func (s *samples) add(x sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list[max(0, len(s.list)+1-admin.Minutes):], x)
}

// hour returns the Txs in each minute up to now, and by how many bytes the files have grown.
func (s *samples) hour(now sample) (changes [admin.Minutes]uint64, grown int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := now
	for i := len(s.list) - 1; i >= 0; i-- {
		x := s.list[i]
		ago := int(now.at.Truncate(time.Minute).Sub(x.at.Truncate(time.Minute)) / time.Minute)
		if ago < 0 || ago >= admin.Minutes {
			break
		}
		changes[admin.Minutes-1-ago] += next.applied - min(x.applied, next.applied)
		next = x
		if x.capacity == now.capacity { // else disks have come or gone
			grown = int64(x.free - now.free)
		}
	}
	return changes, grown
}
