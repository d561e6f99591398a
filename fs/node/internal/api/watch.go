package api

import (
	"context"
	"encoding/json"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers"
)

// watchHandlers serve `wakefs watch`.
type watchHandlers struct {
	watches    func() *triggers.Watches
	mountPoint string
}

func (h *watchHandlers) watch(ctx context.Context, q triggers.WatchRequest) (a admin.WatchAnswer, err error) {
	a.Events, err = h.watches().Next(ctx, q)
	return a, err
}

// withMountPoint adds this node's mount point to the leader's response, because the watching
// program reads the files on this machine.
func (h *watchHandlers) withMountPoint(next call) call {
	return func(ctx context.Context, req []byte) ([]byte, error) {
		b, err := next(ctx, req)
		if err != nil {
			return nil, err
		}
		var a admin.WatchAnswer
		if err := json.Unmarshal(b, &a); err != nil {
			return nil, err
		}
		a.Mount = h.mountPoint
		return json.Marshal(a)
	}
}
