package client

import (
	"cmp"
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// crew works on several stripes at a time if they are small: what takes long with those is to wait for disks and other nodes, one after the other. Of
// large ones it takes one at a time, and of all while this node's mount is in use.
type crew struct {
	busy func() bool
	room memory
	wg   sync.WaitGroup
	mu   sync.Mutex
	err  error
}

// crewSize is how many stripes it works on at most.
const crewSize = 8

func newCrew(busy func() bool) *crew { return &crew{busy: busy, room: memory{free: fs.MaxStripe}} }

// work begins f, which is about a stripe of some bytes, when there is room for it. It returns an error of what was begun before.
func (w *crew) work(ctx context.Context, bytes uint32, f func() error) error {
	share := max(int64(bytes), fs.MaxStripe/crewSize)
	if w.busy() {
		share = fs.MaxStripe
	}
	if err := w.room.take(ctx, share, func(context.Context) (bool, error) { return false, nil }); err != nil {
		return err
	}
	w.wg.Go(func() {
		defer w.room.give(share)
		if err := f(); err != nil {
			w.mu.Lock()
			w.err = cmp.Or(w.err, err)
			w.mu.Unlock()
		}
	})
	return w.failed()
}

func (w *crew) failed() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

// wait returns when all is done.
func (w *crew) wait() error {
	w.wg.Wait()
	return w.failed()
}
