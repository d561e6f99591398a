package meta

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// A FollowQuery asks what the calls for a file have led to.
type FollowQuery = state.FollowQuery

// Follow serves a query from one state; see state.Follow. Its callbacks must not wait. Further
// errors: KindNotLeader, KindUnavailable.
func (n *Node) Follow(ctx context.Context, q *FollowQuery) (cut bool, err error) {
	n.queued.Lock()
	release := sync.OnceFunc(n.queued.Unlock)
	defer release()

	err = n.scanState(ctx, func(r kv.Reader) error {
		cut, err = state.Follow(r, &n.queued.index, &n.queued.stages, release, q)
		return err
	})
	return cut, err
}
