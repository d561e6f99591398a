package chunks

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Opened is a chunk server whose disk is attached, such as a Server.
type Opened interface {
	fs.ShardStore
	// Failed returns the reason why the server has permanently stopped serving, or nil.
	Failed() error
	Close() error
}

// Disk is a chunk server whose disk may disappear and return, for example because of a loose cable,
// a remount or an fsck. While the disk is missing, calls return KindUnavailable. When it returns,
// Disk reopens it. Disk implements fs.ShardStore.
type Disk struct {
	id   fs.ServerID
	open func() (Opened, error) // immutable
	log  *slog.Logger

	// leaf; never held during a call, so that one blocked on the disk does not block others
	mu     sync.Mutex
	opened Opened // nil while the disk is missing
	cause  error  // why it is missing

	stop context.CancelFunc
	done sync.WaitGroup
}

var _ fs.ShardStore = (*Disk)(nil)

// NewDisk returns a Disk. opened is its server, or nil if it could not be opened for the given
// cause. While there is no server, open is called at every interval. It must reopen the same disk
// and fail for any other.
func NewDisk(
	id fs.ServerID, opened Opened, cause error, open func() (Opened, error), interval time.Duration, log *slog.Logger,
) *Disk {
	d := &Disk{id: id, opened: opened, cause: cause, open: open, log: log}
	ctx, stop := context.WithCancel(context.Background())
	d.stop = stop
	d.done.Go(func() { d.monitor(ctx, interval) })
	return d
}

// Close stops monitoring the disk and closes its server, if there is one.
func (d *Disk) Close() error {
	d.stop()
	d.done.Wait()
	return d.detach(errors.New("the node is closing"))
}

// detach closes the current server, and makes later calls fail with cause.
func (d *Disk) detach(cause error) error {
	d.mu.Lock()
	old := d.opened
	d.opened, d.cause = nil, cause
	d.mu.Unlock()
	if old == nil {
		return nil
	}
	return old.Close()
}

// monitor closes the server when it fails, and keeps trying to reopen it.
func (d *Disk) monitor(ctx context.Context, interval time.Duration) {
	for {
		select {
		case <-time.After(fs.UntilTick(interval)):
		case <-ctx.Done():
			return
		}
		d.mu.Lock()
		opened := d.opened
		d.mu.Unlock()
		if opened != nil {
			err := opened.Failed()
			if err == nil {
				continue
			}
			if err := d.detach(err); err != nil {
				d.log.Warn("closing a failed disk returned an error", "err", err)
			}
		}
		if ctx.Err() != nil { // closing a hung disk takes any time
			return
		}
		reopened, err := d.open()
		if err != nil {
			d.log.Debug("the disk is still unavailable", "err", err)
			continue
		}
		d.mu.Lock()
		d.opened, d.cause = reopened, nil
		d.mu.Unlock()
		d.log.Warn("the disk is back")
	}
}

// server returns the current server, or an Absent if the disk is missing.
func (d *Disk) server() fs.ShardStore {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.opened == nil {
		return Absent{ID: d.id, Err: d.cause}
	}
	return d.opened
}

// Put implements fs.ShardStore.
func (d *Disk) Put(ctx context.Context, addr fs.ShardAddr, owner fs.Owner, data []byte) error {
	return d.server().Put(ctx, addr, owner, data)
}

// Get implements fs.ShardStore.
func (d *Disk) Get(ctx context.Context, addr fs.ShardAddr, off int, dst []byte) error {
	return d.server().Get(ctx, addr, off, dst)
}

// Delete implements fs.ShardStore.
func (d *Disk) Delete(ctx context.Context, addrs []fs.ShardAddr) error {
	return d.server().Delete(ctx, addrs)
}

// List implements fs.ShardStore.
func (d *Disk) List(ctx context.Context, after fs.ShardAddr, limit int) ([]fs.ShardInfo, error) {
	return d.server().List(ctx, after, limit)
}

// Verify implements fs.ShardStore.
func (d *Disk) Verify(ctx context.Context, addr fs.ShardAddr) (fs.ShardInfo, error) {
	return d.server().Verify(ctx, addr)
}

// Status implements fs.ShardStore.
func (d *Disk) Status(ctx context.Context) (fs.ServerStatus, error) {
	return d.server().Status(ctx)
}
