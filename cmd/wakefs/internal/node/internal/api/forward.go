package api

import (
	"context"
	"io"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/metarouter"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
)

// leaderWait is how long a call waits for an election to finish.
const leaderWait = 10 * time.Second

// leaderPoll is how often a handler checks for a change of leader or raft configuration.
const leaderPoll = 100 * time.Millisecond

// A forwarder sends calls to the leader.
type forwarder struct {
	router      *metarouter.Router
	peers       *peers.Set
	isLeader    func() bool
	dispatching func() bool // whether this node leads and has started its dispatcher
}

// toLeader returns a handler that calls here on the leader, and forwards the call to the leader on
// other nodes.
func (h *forwarder) toLeader(name string, here call) call {
	return func(ctx context.Context, req []byte) ([]byte, error) {
		leader, err := h.awaitLeader(ctx)
		if err != nil {
			return nil, err
		}
		if leader == nil {
			return here(ctx, req)
		}
		defer leader.Close()
		return leader.Call(ctx, name, req)
	}
}

// streamToLeader is like toLeader, for streams.
func (h *forwarder) streamToLeader(name string, here stream) stream {
	return func(ctx context.Context, req []byte, w io.Writer) error {
		leader, err := h.awaitLeader(ctx)
		if err != nil {
			return err
		}
		if leader == nil {
			return here(ctx, req, w)
		}
		defer leader.Close()
		return leader.Stream(ctx, name, req, func(part []byte) error {
			_, err := w.Write(part)
			return err
		})
	}
}

// awaitLeader returns a client for the leader, or nil if this node is the leader. It waits until a
// leader is elected and accepts connections, because a call cannot be retried once it is sent: it
// may have taken effect.
func (h *forwarder) awaitLeader(ctx context.Context) (*wire.Admin, error) {
	for deadline := time.Now().Add(leaderWait); !h.dispatching(); {
		leader, err := h.dialLeader(ctx)
		if err == nil || time.Now().After(deadline) || fs.Sleep(ctx, leaderPoll) != nil {
			return leader, err
		}
	}
	return nil, nil
}

func (h *forwarder) dialLeader(ctx context.Context) (*wire.Admin, error) {
	addr, err := h.router.Leader()
	if err != nil {
		return nil, err
	}
	if addr == h.peers.Addr() && h.peers.Addr() != "" || h.isLeader() {
		return nil, fs.Errorf("functions", fs.KindUnavailable, "", "the leader is starting them; try again")
	}
	leader := h.peers.Admin(addr)
	if _, err := leader.Call(ctx, peers.PositionCall, nil); fs.KindOf(err) == fs.KindUnavailable {
		leader.Close()
		return nil, err
	}
	return leader, nil
}
