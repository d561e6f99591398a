package peers

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
)

// CheckReleases returns an error if all other nodes that respond run a release that does not work
// with this one. The node self would then wait for a leader in vain. Beside a node that it can work
// with, it starts, and its status names the others.
//
// Call it before the node listens, or else nodes that start together would wait for each other.
func CheckReleases(ctx context.Context, o wire.ClientOptions, self string, nodes []fs.Member) error {
	ctx, cancel := context.WithTimeout(ctx, positionTimeout)
	defer cancel()

	var found atomic.Bool
	refusals := make([]error, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		if node.ID == self || node.Addr == "" {
			continue
		}
		calls.Go(func() {
			peer := wire.NewAdmin(o, node.Addr)
			defer peer.Close()
			_, err := peer.Call(ctx, PositionCall, nil)
			if refusal, ok := errors.AsType[*wire.ReleaseError](err); ok {
				refusals[i] = fmt.Errorf("cannot start beside node %s (%s): %w", node.Name, node.Addr, refusal)
			} else if err == nil {
				found.Store(true)
				cancel()
			}
		})
	}
	calls.Wait()

	if found.Load() {
		return nil
	}
	return errors.Join(refusals...)
}
