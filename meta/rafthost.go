package meta

import (
	"context"
	"errors"
	"io"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// raftHost is the node as its raft log sees it. It implements raftlog.Host.
type raftHost struct{ n *Node }

func (h raftHost) Apply(batch []raftlog.Entry) error { return h.n.apply(batch) }
func (h raftHost) Applied() uint64                   { return h.n.applied.Load() }
func (h raftHost) Restore(r io.Reader) error         { return h.n.restore(r) }
func (h raftHost) Fail(err error)                    { h.n.fatal(err) }
func (h raftHost) Stopped() error                    { return h.n.Stopped() }
func (h raftHost) Lead(term uint64) error            { return h.n.lead(term) }
func (h raftHost) Resign(cause error)                { h.n.resign(cause) }
func (h raftHost) Leads() bool                       { return h.n.Leads() }
func (h raftHost) Drain(ctx context.Context) error   { return h.n.proposer.drain(ctx) }
func (h raftHost) AwaitDirectWrites()                { h.n.proposer.awaitDirectWrites() }
func (h raftHost) Resume()                           { h.n.proposer.resume() }

func (h raftHost) Prepare(term uint64) ([]byte, error) { return h.n.raiseStep(term) }

func (h raftHost) Checkpoint(dir string) (uint64, error) {
	h.n.stats.snapshots.Add(1)
	return h.n.checkpoint(dir)
}

// checkpoint hard-links the store's files into a directory. They hold at least the entries up to
// the returned index.
func (n *Node) checkpoint(dir string) (index uint64, err error) {
	n.restoring.RLock() // a restore may replace the store at any time
	defer n.restoring.RUnlock()
	p, ok := n.store.(*statestore.Pebble)
	if !ok {
		return 0, errors.New("the store has no checkpoints")
	}
	index = n.applied.Load()
	return index, p.Checkpoint(n.dir.Path(dir))
}

// restore replaces the store with the contents of a raft snapshot's stream.
func (n *Node) restore(r io.Reader) error {
	n.restoring.Lock()
	defer n.restoring.Unlock()
	if _, err := raftsnap.ReadStream(r, n.dir.FS, "state.new"); err != nil {
		return errors.Join(err, disk.RemoveAll(n.dir.FS, "state.new"))
	}
	n.storeMu.Lock()
	defer n.storeMu.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.scans.Abort()
	old := n.store
	n.store = statestore.Closed{} // stays if a later step fails
	if err := old.Close(); err != nil {
		return err
	}
	if err := datadir.Replace(n.dir.FS, "state"); err != nil {
		return err
	}
	s, err := statestore.OpenPebble(n.dir, n.storeConfig)
	if err != nil {
		return err
	}
	n.store = s
	n.stats.restored.Add(1)
	return n.loadPosition() // at least the index in the stream's header
}
