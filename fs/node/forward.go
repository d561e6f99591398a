package node

import (
	"context"
	"io"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
)

// leaderWait is how long an administration call waits for an election to end.
const leaderWait = 10 * time.Second

// where answers an administration call here if the functions run here, and forwards it to the
// leader otherwise.
func (n *Node) where(name string, here func(context.Context, []byte) ([]byte, error)) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, req []byte) ([]byte, error) {
		leader, err := n.awaitLeader(ctx)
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

// whereStream is where for calls with an answer of many parts.
func (n *Node) whereStream(name string, here func(context.Context, []byte, io.Writer) error) func(context.Context, []byte, io.Writer) error {
	return func(ctx context.Context, req []byte, w io.Writer) error {
		leader, err := n.awaitLeader(ctx)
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

// awaitLeader returns a client of the leader; nil if this node is the one to answer. It waits for an
// election to end, and for a leader that accepts connections: a call that was sent cannot be
// repeated, since it may have had its effect.
func (n *Node) awaitLeader(ctx context.Context) (*wire.Admin, error) {
	for deadline := time.Now().Add(leaderWait); !n.running(); {
		leader, err := n.dialLeader(ctx)
		if err == nil || time.Now().After(deadline) || fs.Sleep(ctx, lookForLead) != nil {
			return leader, err
		}
	}
	return nil, nil
}

func (n *Node) dialLeader(ctx context.Context) (*wire.Admin, error) {
	addr, err := n.home.leader()
	if err != nil {
		return nil, err
	}
	if addr == n.addr && n.addr != "" || n.meta.Leads() {
		return nil, fs.Errorf("functions", fs.KindUnavailable, "", "they are starting; try again")
	}
	leader := wire.NewAdmin(n.options, addr)
	// Any response will do; an older release does not know the call.
	if _, err := leader.Call(ctx, positionCall, nil); fs.KindOf(err) == fs.KindUnavailable {
		leader.Close()
		return nil, err
	}
	return leader, nil
}
