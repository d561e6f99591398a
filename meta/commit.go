package meta

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// propose applies a Tx in a session, or (b nil) as the service's own.
func (n *Node) propose(ctx context.Context, b *service, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if err := n.proposer.admit(ctx); err != nil {
		return fs.Result{}, err
	}
	if b != nil && b.session().caching.Load() {
		n.leases.TrackTx(b.session().id, tx)
	}
	pr, err := n.proposer.submit(b, tx, wait == fs.Committed)
	asked := n.leases.Invalidate(tx.Session, pr.changes)
	if pr.replayed {
		n.leases.IncludeOldLeases(&asked)
	}
	if pr.write != nil {
		n.proposer.writeDirect(pr.write, false)
	}
	if pr.entry != nil && (pr.foreign || wait == fs.Committed) {
		await := pr.entry.waitDurable
		if pr.apply || b == nil {
			await = pr.entry.wait
		}
		if lost := await(ctx); lost != nil {
			return fs.Result{}, lost
		}
	}
	asked.Wait(ctx)
	return pr.result, err
}

// receipt is what a caller of submit may wait for.
type receipt struct {
	result   fs.Result
	entry    *entry      // nil: nothing to wait for
	foreign  bool        // the result depends on what others were only promised
	apply    bool        // whoever waits wants it applied: others read it beneath what is pending
	changes  []fs.Change // that others may have to forget what they know of
	replayed bool        // the Tx may have been applied before, under another leader
	write    *entry      // the caller is to write to the log
}

// need is what the caller is going to wait for.
func (pr *receipt) need(s *session, urgent bool) need {
	switch {
	case pr.foreign || urgent && (pr.apply || s == nil):
		return needApplied
	case urgent:
		return needDurable
	}
	return needNothing
}

// admit waits while too much is accepted and not applied.
func (p *proposer) admit(ctx context.Context) error {
	for {
		p.Lock()
		if p.bytes < p.n.opts.Queue || !p.leading {
			p.Unlock()
			return nil
		}
		room := p.room
		p.Unlock()
		select {
		case <-room:
		case <-ctx.Done():
			return fs.E("propose", fs.KindOf(ctx.Err()), "", ctx.Err())
		}
	}
}

// submit validates a Tx on everything accepted before it and puts it in line. Besides an error of the Tx
// itself the promise may name an entry that the caller must wait for before it may tell the error.
func (p *proposer) submit(b *service, tx *fs.Tx, urgent bool) (receipt, error) {
	p.Lock()
	defer p.Unlock()
	var s *session
	if b != nil {
		s = b.session()
		if err := b.checkNoLoss(); err != nil {
			return receipt{}, err
		}
	}
	p.canWrite = urgent // it would only wait for somebody else who does
	pr, err := p.submitLocked(s, tx, urgent)
	pr.write = p.takeWriteLocked()
	return pr, err
}

func (p *proposer) submitLocked(s *session, tx *fs.Tx, urgent bool) (receipt, error) {
	if !p.leading {
		return receipt{}, p.n.notLeading()
	}
	if err := p.n.checkRoom(tx); err != nil {
		return receipt{}, err
	}
	assigned, err := p.n.sessions.stampLocked(s, tx, p.n.opts.Clock())
	if err != nil {
		return receipt{}, err
	}
	logged, v, err := p.validateLocked(tx)
	if err != nil {
		if errors.Is(err, kv.ErrIO) {
			go p.n.fatal(err)
			err = fs.E("propose", fs.KindUnavailable, "", err)
		}
		if assigned {
			tx.Seq = 0
		}
		// A refusal may rest on what another session was only promised.
		e := p.entryOfLocked(v.foreign)
		p.addWaiterLocked(e, needApplied)
		return receipt{entry: e, foreign: true}, err
	}
	if assigned {
		p.n.sessions.advanceLocked(s, tx.Seq)
	}
	if v.delta.Len() == 0 { // a retry of what is in line or applied, or nothing to do
		pr := receipt{result: v.result, entry: p.entryOfLocked(p.gen), replayed: s != nil}
		p.addWaiterLocked(pr.entry, pr.need(s, urgent))
		return pr, nil
	}
	e := p.enqueueLocked(logged, v.delta, v.effects)
	eff := &v.effects
	pr := receipt{result: v.result, entry: e, foreign: v.foreign > 0, changes: eff.Changes, apply: eff.Triggers || eff.Map || eff.Sessions || eff.Unqueued || len(eff.Orphans) > 0}
	p.n.sessions.setLastEntryLocked(s, e)
	e.public = e.public || eff.Queued > 0 || s == nil || s.kind != fs.SessionMount || p.n.leases.Active()
	e.queuedInvocation = e.queuedInvocation || eff.Queued > 0
	p.addWaiterLocked(e, pr.need(s, urgent))
	return pr, nil
}

// checkRoom refuses a Tx that makes the state grow while the disk is full. Errors: KindNoSpace.
func (n *Node) checkRoom(tx *fs.Tx) error {
	if !n.log.DiskFull() {
		return nil
	}
	for _, op := range tx.Ops {
		switch o := op.(type) {
		case *fs.Create, *fs.Link, *fs.Commit, *fs.Clone, *fs.PutTrigger:
		case *fs.SetAttr: // who empties a file to write it anew would be left with nothing
			if o.Set&(fs.SetSize|fs.SetClose) != fs.SetSize || o.Size > 0 {
				continue
			}
		case *fs.SetXattr:
			if o.Flags&fs.XattrRemove != 0 {
				continue
			}
		default:
			continue
		}
		return fs.Errorf("propose", fs.KindNoSpace, n.opts.Name, "the metadata disk is full; delete files, or make room on it")
	}
	return nil
}
