package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

// This file refuses machines that exist twice, or that were restored from an older image. Package
// meta notices a contradiction between logs; the scrub finds the shards that such a machine lacks.

// conflictError says that a node cannot go on beside another, and that an operator must choose.
type conflictError struct{ error }

func (e conflictError) Unwrap() error { return e.error }

// positionCall is answered even while a node starts.
const positionCall = "meta.position"

// position tells a peer which process it has reached, and how far that has applied the log.
type position struct {
	Process string `json:"process"`
	Applied uint64 `json:"applied"`
}

// processID tells this process from another that runs on a copy of the data directory.
var processID = sync.OnceValue(rand.Text)

func (n *Node) position(context.Context, struct{}) (position, error) {
	return position{Process: processID(), Applied: n.meta.Position()}, nil
}

// positionTimeout is how long a node that starts waits for a peer that does not respond.
const positionTimeout = 3 * time.Second

func (n *Node) positionAt(ctx context.Context, addr string) (position, error) {
	ctx, cancel := context.WithTimeout(ctx, positionTimeout)
	defer cancel()
	return callPeer[position](ctx, n, addr, positionCall, struct{}{})
}

// callPeer makes an administration call to another node.
func callPeer[A any](ctx context.Context, n *Node, addr, name string, request any) (A, error) {
	peer := wire.NewAdmin(n.options, addr)
	defer peer.Close()
	return admin.Call[A](ctx, peer, name, request)
}

// furthestPeer implements meta.Options.Furthest.
func (n *Node) furthestPeer(ctx context.Context) (index uint64, addr string) {
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, o := range n.trust.Nodes() {
		if o.ID == n.layout.Node || o.Addr == "" || o.Addr == n.addr {
			continue
		}
		calls.Go(func() {
			p, err := n.positionAt(ctx, o.Addr)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				n.log.Debug("a node's metadata was not compared with this one's", "addr", o.Addr, "err", err)
			} else if p.Applied > index {
				index, addr = p.Applied, o.Addr
			}
		})
	}
	calls.Wait()
	return index, addr
}

// explainRollback adds what to do to an error that says that some machine went back in time.
func (n *Node) explainRollback(err error) error {
	if e, ok := errors.AsType[*meta.RollbackError](err); ok {
		return conflictError{fmt.Errorf("%w: was this machine restored from an older image?\n"+
			"  to keep the newer metadata, stop the node there, run `wakefs recover` on it and start it; then start this one\n"+
			"  once with --join %s --token TOKEN (from `wakefs token --role node` there)\n"+
			"  to go back to the older metadata, stop the node there and run `wakefs recover` here", e, e.Peer)}
	}
	if e, ok := errors.AsType[*meta.ForkError](err); ok {
		return conflictError{fmt.Errorf("%w: was that machine restored from an older image?\n"+
			"  to keep what this node has, stop all other nodes and run `wakefs recover` here\n"+
			"  to give it up, move %s away and start this node once with --join %s --token TOKEN\n"+
			"  (from `wakefs token --role node` there); it keeps its disks", e, metaDir(n.cfg.Data), e.Leader)}
	}
	return err
}

// watchForFork ends the node if its metadata stops because the leader's log contradicts it.
func (n *Node) watchForFork(ctx context.Context) {
	for fs.Sleep(ctx, reportEvery) == nil {
		if err, ok := n.explainRollback(n.meta.Stopped()).(conflictError); ok {
			n.leave(err)
			return
		}
	}
}

// listedElsewhere returns the address at which the others know this node, if that is not its own.
func (n *Node) listedElsewhere() (addr string, elsewhere bool) {
	nodes := n.trust.Nodes()
	i := slices.IndexFunc(nodes, func(o fs.Member) bool { return o.ID == n.layout.Node })
	if i < 0 || len(nodes) < 2 || n.addr == "" {
		return "", false
	}
	return nodes[i].Addr, nodes[i].Addr != "" && nodes[i].Addr != n.addr
}

// checkClone refuses to take a new address while this node also runs at its former one.
func (n *Node) checkClone(ctx context.Context) error {
	addr, elsewhere := n.listedElsewhere()
	if !elsewhere || n.identity == nil {
		return nil
	}
	p, err := n.positionAt(ctx, addr)
	older := fs.KindOf(err) == fs.KindUnsupported // release 10a41b0 does not know the call
	if (older || err == nil && p.Process != processID()) && n.identity.Met(addr) == n.layout.Node {
		return cloneError(n.layout.Node, "already runs at", addr)
	}
	return nil
}

// checkDisplaced ends the node if a clone has taken its place, which could not reach it to notice.
func (n *Node) checkDisplaced() {
	if addr, elsewhere := n.listedElsewhere(); elsewhere && n.ready.Load() {
		n.leave(cloneError(n.layout.Node, "was also started at", addr))
	}
}

func cloneError(id, how, addr string) error {
	return conflictError{fmt.Errorf("node %s %s %s: one of the two machines is a copy of the other\n"+
		"  to run the node here, stop it there first\n"+
		"  to add a node, start it with an empty data directory, empty disks and --join", id, how, addr)}
}
