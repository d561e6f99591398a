package wire

import (
	"context"
	"net"
	"sync"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

type connWithRole struct {
	net.Conn
	role Role
}

func (c connWithRole) Role() Role     { return c.role }
func (connWithRole) NodeAddr() string { return "" }

// onlyReserve is a disk that is full except for its reserve.
type onlyReserve struct{ fs.ShardStore }

func (onlyReserve) Put(ctx context.Context, _ fs.ShardAddr, _ fs.Owner, _ []byte) error {
	if fs.MayUseReserve(ctx) {
		return nil
	}
	return fs.E("put shard", fs.KindNoSpace, "", nil)
}

func TestOnlyNodesUseTheReserve(t *testing.T) {
	for _, role := range []Role{Owner, Mount} {
		s := NewServer(ServerOptions{})
		s.ServeShards(oneServer{1, onlyReserve{}})
		ours, theirs := net.Pipe()
		var served sync.WaitGroup
		served.Go(func() { s.ServeConn(connWithRole{theirs, role}) })
		dial := func(context.Context, string) (net.Conn, error) { return ours, nil }
		servers := NewServers(ClientOptions{BulkConns: 1, Dial: dial}, []fs.ServerInfo{{ID: 1, Addr: "node"}})
		store, err := servers.Server(1)
		if err != nil {
			t.Fatal(err)
		}
		err = store.Put(fs.WithReserve(t.Context()), fs.ShardAddr{Stripe: 1}, fs.Owner{}, []byte("x"))
		if (err == nil) != (role == Owner) {
			t.Errorf("role %d asks for the reserve: %v", role, err)
		}
		err = store.Put(t.Context(), fs.ShardAddr{Stripe: 1}, fs.Owner{}, []byte("x"))
		if fs.KindOf(err) != fs.KindNoSpace {
			t.Errorf("role %d does not ask for the reserve: %v", role, err)
		}
		servers.Close()
		served.Wait()
	}
}
