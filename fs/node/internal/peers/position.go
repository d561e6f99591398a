package peers

import (
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"time"
)

// positionCall is answered even while a node starts.
const PositionCall = "meta.position"

// position tells a peer which process it has reached, and how far that has applied the log.
type Position struct {
	Process string `json:"process"`
	Applied uint64 `json:"applied"`
}

// processID tells this process from another that runs on a copy of the data directory.
func ProcessID() string { return processID() }

var processID = sync.OnceValue(rand.Text)

// positionTimeout is how long a node that starts waits for a peer that does not respond.
const positionTimeout = 3 * time.Second

func (s *Set) PositionAt(ctx context.Context, addr string) (Position, error) {
	ctx, cancel := context.WithTimeout(ctx, positionTimeout)
	defer cancel()
	return Call[Position](ctx, s, addr, PositionCall, struct{}{})
}

// furthestPeer implements meta.Options.Furthest.
func (s *Set) Furthest(ctx context.Context, log *slog.Logger) (index uint64, addr string) {
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, o := range s.trust.Nodes() {
		if o.ID == s.self || o.Addr == "" || o.Addr == s.addr {
			continue
		}
		calls.Go(func() {
			p, err := s.PositionAt(ctx, o.Addr)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				log.Debug("a node's metadata was not compared with this one's", "addr", o.Addr, "err", err)
			} else if p.Applied > index {
				index, addr = p.Applied, o.Addr
			}
		})
	}
	calls.Wait()
	return index, addr
}
