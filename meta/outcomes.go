package meta

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// A FolderQuery selects files of one folder.
type FolderQuery = state.FolderQuery

// sharedQueueIndex serves all requests about files and folders.
type sharedQueueIndex struct {
	sync.Mutex // held from before the snapshot, so that the index never sees an older one
	index      state.QueueIndex
	// stages is for snapshots. The dispatcher's is read while no Tx is accepted, which would be too
	// long for all parts of a delivery.
	stages state.StageIndex
}

// OutcomesOf visits the files of a trigger as they were at one moment; see state.OutcomesOf. visit
// may take long, and may propose Txs. Further errors: KindNotLeader, KindUnavailable.
func (n *Node) OutcomesOf(ctx context.Context, trigger string, visit func(*fs.Outcome) error) error {
	return n.scanState(ctx, func(r kv.Reader) error { return state.OutcomesOf(r, trigger, visit) })
}

// OutcomesIn visits what each trigger has made of some files; see state.OutcomesIn. visit must not
// wait. Further errors: KindNotLeader, KindUnavailable.
func (n *Node) OutcomesIn(ctx context.Context, q *FolderQuery, visit func(*fs.Outcome) error) error {
	n.queued.Lock()
	defer n.queued.Unlock()

	return n.scanState(ctx, func(r kv.Reader) error { return state.OutcomesIn(r, &n.queued.index, q, visit) })
}

// EventsAt returns the newest events at a path; see state.QueueIndex.EventsAt. Further errors:
// KindNotLeader, KindUnavailable.
func (n *Node) EventsAt(ctx context.Context, path string) (list []fs.Invocation, err error) {
	n.queued.Lock()
	defer n.queued.Unlock()

	err = n.scanState(ctx, func(r kv.Reader) error {
		list, err = n.queued.index.EventsAt(r, path)
		return err
	})
	return list, err
}

// AsideOf returns where the rejected files of a folder have gone; see state.AsideOf. Further
// errors: KindNotLeader, KindUnavailable.
func (n *Node) AsideOf(ctx context.Context, folder string) (list []string, err error) {
	err = n.scanState(ctx, func(r kv.Reader) error {
		list, err = state.AsideOf(r, folder)
		return err
	})
	return list, err
}

// WayBack returns the moves that send a file again; see state.WayBack. Further errors:
// KindNotLeader, KindUnavailable.
func (n *Node) WayBack(o *fs.Outcome) ([]fs.Op, error) {
	return readAccepted(n, func(r kv.Reader) ([]fs.Op, error) { return state.WayBack(r, o) })
}

// RejectionsStand reports whether one of a trigger's last rejected files still needs a person; see
// state.RejectionsStand. Further errors: KindNotLeader, KindUnavailable.
func (n *Node) RejectionsStand(trigger string) (bool, error) {
	return readAccepted(n, func(r kv.Reader) (bool, error) { return state.RejectionsStand(r, trigger) })
}
