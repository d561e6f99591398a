package meta

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

const (
	reapExtents = 512 // of an orphan that one Tx deletes
	reapFiles   = 256 // that one Tx deletes, when they are small
	retryDelay  = 5 * time.Second
)

// reaper deletes orphans that no session holds open, on the leader. Their index is written by the
// Txs that make them; nothing scans. The collector then deletes their stripes.
type reaper struct {
	n       *Node
	orphans orphanTable
	work    chan struct{} // something may be to do
}

func (r *reaper) init(n *Node) {
	r.n = n
	r.orphans.reset(uint64(max(n.opts.Clock(), 1)))
	r.work = make(chan struct{}, 1)
}

// Recover begins anew from the state: each orphan may be held by each session. Node.mu is held.
func (r *reaper) Recover(from kv.Reader, sessions []fs.SessionID) error {
	r.orphans.reset(uint64(max(r.n.opts.Clock(), 1)))
	after := fs.Ino(0)
	for {
		inos, err := state.Orphans(from, after, listBatch)
		if err != nil {
			return err
		}
		r.orphans.add(inos, sessions)
		if len(inos) < listBatch {
			return nil
		}
		after = inos[len(inos)-1]
	}
}

func (r *reaper) Add(inos []fs.Ino) { r.kickIf(r.orphans.add(inos, r.n.sessions.ids())) }

func (r *reaper) SessionEnded(id fs.SessionID) { r.kickIf(r.orphans.sessionEnded(id)) }

func (r *reaper) Release(id fs.SessionID, released []fs.Orphan) []fs.Orphan {
	next, ready := r.orphans.release(id, released)
	r.kickIf(ready)
	return next
}

func (r *reaper) kickIf(ready bool) {
	if ready {
		r.Kick()
	}
}

func (r *reaper) Kick() {
	select {
	case r.work <- struct{}{}:
	default:
	}
}

// Run works until the node closes. What failed is tried again after a while.
func (r *reaper) Run() {
	ctx := r.n.ctx
	retry := time.NewTimer(time.Hour)
	defer retry.Stop()
	for {
		select {
		case <-r.work:
		case <-retry.C:
		case <-ctx.Done():
			return
		}
		if !r.n.leads() {
			continue
		}
		if err := r.reapOrphans(ctx); err != nil && ctx.Err() == nil {
			r.n.opts.Logger.Debug("reaper will retry", "err", err)
			retry.Reset(retryDelay)
		}
	}
}

// reapOrphans deletes the orphans that are ready, small ones many at a time.
func (r *reaper) reapOrphans(ctx context.Context) error {
	for {
		inos := r.orphans.take()
		if len(inos) == 0 {
			return nil
		}
		for len(inos) > 0 {
			k := min(len(inos), reapFiles)
			left, err := r.reap(ctx, inos[:k])
			if err != nil {
				r.orphans.add(inos, nil) // nobody holds them: ready again
				return err
			}
			inos = append(left, inos[k:]...)
		}
	}
}

// reap deletes a part of each orphan and returns those that have more.
func (r *reaper) reap(ctx context.Context, inos []fs.Ino) ([]fs.Ino, error) {
	tx := &fs.Tx{}
	each := max(reapExtents/len(inos), 8)
	for _, ino := range inos {
		tx.Ops = append(tx.Ops, &fs.Reap{Ino: ino, Max: each})
	}
	res, err := r.n.propose(ctx, nil, tx, fs.Committed)
	if err != nil {
		return nil, err
	}
	var left []fs.Ino
	for i := range res.Ops {
		if res.Ops[i].ID > 0 {
			left = append(left, inos[i])
		}
	}
	return left, nil
}
