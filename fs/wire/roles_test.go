package wire

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// lateKnown is a connection whose peer a starting node does not recognize yet.
type lateKnown struct {
	net.Conn
	known atomic.Bool
}

func (*lateKnown) NodeAddr() string { return "" }

func (c *lateKnown) Role() Role {
	if c.known.Load() {
		return Mount
	}
	return Unsure
}

// TestRoleResolvedLate checks that a peer that connects while a node starts keeps its connection if
// the node then recognizes it, and loses it otherwise.
func TestRoleResolvedLate(t *testing.T) {
	const grace = 200 * time.Millisecond
	for _, known := range []bool{true, false} {
		run := func(t *testing.T) {
			s := NewServer(ServerOptions{Stall: grace})
			s.ServeShards(oneServer{1, newFakeStore()})
			ours, theirs := net.Pipe()
			peer := &lateKnown{Conn: theirs}
			var served sync.WaitGroup
			served.Go(func() { s.ServeConn(peer) })
			connected := false
			servers := NewServers(ClientOptions{BulkConns: 1, Dial: func(context.Context, string) (net.Conn, error) {
				if connected {
					return nil, net.ErrClosed
				}
				connected = true
				return ours, nil
			}}, []fs.ServerInfo{{ID: 1, Addr: "node"}})
			defer served.Wait()
			defer servers.Close()
			store, err := servers.Server(1)
			if err != nil {
				t.Fatal(err)
			}
			ask := func() fs.Kind { return fs.KindOf(store.Get(t.Context(), fs.ShardAddr{Stripe: 1}, 0, make([]byte, 1))) }
			_ = ask() // connects
			peer.known.Store(known)
			time.Sleep(2 * grace)
			want := fs.KindUnavailable
			if known {
				want = fs.KindNotFound // there is no such shard
			}
			if got := ask(); got != want {
				t.Errorf("got %v, want %v", got, want)
			}
		}
		t.Run(fmt.Sprint(known), func(t *testing.T) { testkit.Simulate(t, run) })
	}
}

func TestRolesOfMounts(t *testing.T) {
	for m := range method(methodEnd) {
		var r request
		r.head.method = m
		changes := slices.Contains([]method{mPropose, mShardPut, mStripePut}, m)
		if ReadOnlyMount.may(&r) != (Mount.may(&r) && !changes) || QuotaMount.may(&r) != Mount.may(&r) {
			t.Errorf("method %d: mount %v, read-only %v, quotas %v", m, Mount.may(&r), ReadOnlyMount.may(&r), QuotaMount.may(&r))
		}
	}
	for name, allowed := range map[string][]Role{
		Watching: {Mount, QuotaMount}, Undoing: {Mount, QuotaMount}, ListingVersions: {Mount, ReadOnlyMount, QuotaMount},
		"watch.hold": {Mount, QuotaMount}, "watch.release": {Mount, QuotaMount}, "watch.dead": {Mount, QuotaMount},
		"watch.requeue": {Mount, QuotaMount},
		Quotas:          {QuotaMount}, "token.new": nil, "backup": nil,
	} {
		r := request{d: fs.Decoder{B: fs.AppendBytes(nil, name)}}
		r.head.method = mAdminCall
		for _, role := range []Role{Mount, ReadOnlyMount, QuotaMount} {
			if role.may(&r) != slices.Contains(allowed, role) {
				t.Errorf("role %d may call %s: %v", role, name, role.may(&r))
			}
		}
	}
}
