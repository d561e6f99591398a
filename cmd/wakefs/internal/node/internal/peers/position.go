package peers

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// PositionCall is the admin call that returns a Position. A node serves it while it starts.
const PositionCall = "meta.position"

// Position identifies a node's process and the raft index that it has applied.
type Position struct {
	Process string `json:"process"`
	Applied uint64 `json:"applied"`
}

// Process returns a random ID that distinguishes this process from a clone of the node.
func (s *Set) Process() string { return s.process }

// positionTimeout is how long PositionAt waits for a peer.
const positionTimeout = 3 * time.Second

// PositionAt asks the node at addr for its Position.
func (s *Set) PositionAt(ctx context.Context, addr string) (Position, error) {
	ctx, cancel := context.WithTimeout(ctx, positionTimeout)
	defer cancel()
	return Call[Position](ctx, s, addr, PositionCall, struct{}{})
}

// Furthest returns the highest applied index among the other nodes, and that node's address. It
// implements meta.Options.Furthest.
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
				log.Debug("cannot compare a node's raft position with this node's", "addr", o.Addr, "err", err)
			} else if p.Applied > index {
				index, addr = p.Applied, o.Addr
			}
		})
	}
	calls.Wait()
	return index, addr
}
