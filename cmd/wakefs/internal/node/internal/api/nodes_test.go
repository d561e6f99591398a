package api

import (
	"context"
	"testing"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

// rejectingLeader commits a revocation and rejects the node from then on.
type rejectingLeader struct {
	fs.Meta
	revoked bool
}

func (l *rejectingLeader) Propose(context.Context, *fs.Tx, fs.Wait) (fs.Result, error) {
	l.revoked = true
	return fs.Result{}, nil
}

func (l *rejectingLeader) Members(context.Context) ([]fs.Member, error) {
	if l.revoked {
		return nil, fs.KindPermission
	}
	return nil, nil
}

func TestLeaderRemovesItself(t *testing.T) {
	a, err := trust.Open(disk.NewMem(), "self", []byte("key"), time.Now)
	if err == nil {
		err = a.Use(t.Context(), &rejectingLeader{})
	}
	if err != nil {
		t.Fatal(err)
	}
	h := nodeHandlers{trust: a, peers: peers.NewSet("self", "", a, nil, wire.ClientOptions{})}
	if err := h.revoke(t.Context(), "self"); err != nil {
		t.Errorf("revoking itself: %v", err)
	}
	if err := h.revoke(t.Context(), "other"); fs.KindOf(err) != fs.KindPermission {
		t.Errorf("a rejected node revokes another: got %v, want KindPermission", err)
	}
}

// selfOnly returns the peers of a single node.
func selfOnly(t *testing.T) *peers.Set {
	t.Helper()
	a, err := trust.Open(disk.NewMem(), "self", []byte("key"), time.Now)
	if err != nil {
		t.Fatal(err)
	}
	return peers.NewSet("self", "", a, nil, wire.ClientOptions{})
}
