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
	reaperRetry = 5 * time.Second
)

// reaper deletes orphans that no session holds open, on the leader. Their index is written by the
// Txs that make them; nothing scans. The collector then deletes their stripes.
type reaper struct {
	n       *Node
	orphans orphanage
	work    chan struct{} // something may be to do
}

func (r *reaper) init(n *Node) {
	r.n = n
	r.orphans.reset(uint64(max(n.o.Clock(), 1)))
	r.work = make(chan struct{}, 1)
}

// recover begins anew from the state: each orphan may be held by each session. Node.mu is held.
func (r *reaper) recover(from kv.Reader, sessions []fs.SessionID) error {
	r.orphans.reset(uint64(max(r.n.o.Clock(), 1)))
	after := fs.Ino(0)
	for {
		inos, err := state.Orphans(from, after, listChunk)
		if err != nil {
			return err
		}
		r.orphans.add(inos, sessions)
		if len(inos) < listChunk {
			return nil
		}
		after = inos[len(inos)-1]
	}
}

func (r *reaper) orphaned(inos []fs.Ino) { r.kickIf(r.orphans.add(inos, r.n.sessions.ids())) }

func (r *reaper) sessionEnded(id fs.SessionID) { r.kickIf(r.orphans.ended(id)) }

func (r *reaper) answer(id fs.SessionID, released []fs.Orphan) []fs.Orphan {
	next, ready := r.orphans.answer(id, released)
	r.kickIf(ready)
	return next
}

func (r *reaper) kickIf(ready bool) {
	if ready {
		r.kick()
	}
}

func (r *reaper) kick() {
	select {
	case r.work <- struct{}{}:
	default:
	}
}

// run works until the node closes. What failed is tried again after a while.
func (r *reaper) run() {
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
			r.n.o.Logger.Debug("reaper will retry", "err", err)
			retry.Reset(reaperRetry)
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
