package node

import (
	"cmp"
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
)

// A remoteFetcher reads the off-site copy for a client-only mount, through the leader.
type remoteFetcher struct {
	cluster *remoteMap
	options wire.ClientOptions

	mu    sync.Mutex
	nodes map[string]*wire.Admin // by address
}

// fetch implements client.Stripes.Fetch.
func (f *remoteFetcher) fetch(ctx context.Context, id fs.StripeID, off int, dst []byte) error {
	return f.node(cmp.Or(f.cluster.service.Addr(), f.cluster.named)).FetchOffsite(ctx, id, off, dst)
}

func (f *remoteFetcher) node(addr string) *wire.Admin {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.nodes[addr] == nil {
		f.nodes[addr] = wire.NewAdmin(f.options, addr)
	}
	return f.nodes[addr]
}

func (f *remoteFetcher) close(context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, node := range f.nodes {
		node.Close()
	}
	return nil
}
