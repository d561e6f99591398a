package meta

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/pending"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// maxEntry closes an entry for more Txs, in bytes of its encoding.
const maxEntry = 512 << 10

// proposer validates Txs on the leader, in the order they come, and packs them into entries of
// the log. The proposer's lock comes before Node.mu.
type proposer struct {
	sync.Mutex
	n       *Node
	machine *state.Machine

	leading bool
	term    uint64
	gen     pending.Gen // of the last accepted Tx
	number  uint64      // of the last entry

	queue    []*entry // not in the log yet; the last one takes more
	inFlight []*entry // in the log, oldest first
	bytes    int      // of both
	room     chan struct{}
	deferred []*entry // of inFlight: on the disk of a lone voter, and raft has not heard of them

	group    groupCommit
	lastSize int         // of the entry that was sent last: the next is likely to be as large
	timer    *time.Timer // for what is due later
	due      time.Time   // that timer is set for; zero: it is not

	views readViews

	// Of the goroutine that holds the lock: whether it will write an entry to the log if there is one to be written, and which.
	canWrite bool
	toWrite  *entry
}

func (p *proposer) init(n *Node) {
	p.n = n
	p.machine = state.NewMachine()
	p.views.reset()
	p.room = make(chan struct{})
	p.timer = time.AfterFunc(time.Hour, p.onTimer)
	p.timer.Stop()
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

// wait returns when the entry is applied, or with the error that lost it.
func (e *entry) wait(ctx context.Context) error {
	select {
	case <-e.done:
		return e.err
	case <-ctx.Done():
		return fs.E("propose", fs.KindOf(ctx.Err()), "", ctx.Err())
	}
}

// waitDurable returns when nothing can lose the entry any more, or with the error that lost it.
func (e *entry) waitDurable(ctx context.Context) error {
	select {
	case <-e.durable:
		return e.durableErr
	case <-ctx.Done():
		return fs.E("propose", fs.KindOf(ctx.Err()), "", ctx.Err())
	}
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

// takeWriteLocked returns the entry that the goroutine which holds the lock is to write, if any.
func (p *proposer) takeWriteLocked() *entry {
	e := p.toWrite
	p.canWrite, p.toWrite = false, nil
	return e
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

// outcome is what a Tx would do.
type outcome struct {
	delta   *kv.Overlay
	result  fs.Result
	effects state.Effects
	foreign pending.Gen // see view
}

// run runs a Tx on the accepted state.
func (p *proposer) run(tx *fs.Tx) (outcome, error) {
	n := p.n
	n.mu.RLock()
	defer n.mu.RUnlock()
	v := n.mu.pending.View(n.store, tx.Session)
	delta := kv.NewOverlay(v)
	result, effects, err := p.machine.Run(delta, tx)
	return outcome{delta, result, effects, v.Foreign()}, err
}

// enqueueLocked adds a validated Tx to the last entry in line. p is locked.
func (p *proposer) enqueueLocked(tx *fs.Tx, delta *kv.Overlay, effects state.Effects) *entry {
	var e *entry
	if len(p.queue) > 0 {
		e = p.queue[len(p.queue)-1]
	}
	if e == nil || len(e.data) >= maxEntry {
		p.number++
		e = newEntry(p.term, p.number)
		e.data = slices.Grow(e.data, p.lastSize)
		p.queue = append(p.queue, e)
	}
	p.gen++
	before := len(e.data)
	e.data = tx.Append(e.data)
	e.size += len(e.data) - before
	p.bytes += len(e.data) - before
	e.txs = append(e.txs, accepted{gen: p.gen, session: tx.Session, delta: delta, effects: effects})
	p.n.stats.txs.Add(1)

	p.n.mu.Lock()
	p.n.mu.pending.Add(delta, p.gen, tx.Session)
	p.n.mu.Unlock()
	return e
}

// entryOfLocked finds the entry that holds a Tx; nil if it is applied. p is locked.
func (p *proposer) entryOfLocked(g pending.Gen) *entry {
	if g == 0 {
		return nil
	}
	for _, list := range [][]*entry{p.inFlight, p.queue} {
		for _, e := range list {
			if e.lastGen() >= g {
				return e
			}
		}
	}
	return nil
}

// ownEntry returns the entry with this number of this term, if this node validated it itself, which it
// expects behind the first landing entries in flight, which land with it.
func (p *proposer) ownEntry(term, number uint64, landing int) *entry {
	p.Lock()
	defer p.Unlock()
	if p.leading && term == p.term && len(p.inFlight) > landing && p.inFlight[landing].number == number {
		return p.inFlight[landing]
	}
	return nil
}

// entryApplied takes an applied entry out of flight, sends off the next, and wakes who waits.
func (p *proposer) entryApplied(e *entry) {
	p.Lock()
	if len(p.inFlight) == 0 || p.inFlight[0] != e { // leading has ended meanwhile
		p.Unlock()
		return
	}
	p.inFlight = p.inFlight[1:]
	p.bytes -= e.size
	close(p.room)
	p.room = make(chan struct{})
	if !e.written {
		p.committedLocked(e)
	}
	p.dispatchLocked()
	p.Unlock()
	e.finish(nil)
}

// flush sends off everything accepted so far and returns the last entry; nil: all is applied.
func (p *proposer) flush() (*entry, error) {
	p.Lock()
	defer p.Unlock()
	if !p.leading {
		return nil, p.n.notLeading()
	}
	e := p.entryOfLocked(p.gen)
	p.addWaiterLocked(e, needApplied)
	return e, nil
}

// drain waits until everything accepted is committed.
func (p *proposer) drain(ctx context.Context) error {
	e, err := p.flush()
	if err != nil || e == nil {
		return nil // not leading: nothing is promised
	}
	return e.wait(ctx)
}

// begin starts accepting Txs for a term, of which opening is the first.
func (p *proposer) begin(term uint64, opening *fs.Tx) error {
	p.Lock()
	defer p.Unlock()
	p.leading = true
	p.term, p.gen, p.number = term, 0, 0
	p.n.mu.Lock()
	p.n.mu.pending.Reset()
	p.n.mu.serving = true
	p.n.mu.Unlock()
	_, err := p.submitLocked(nil, opening, false)
	return err
}

// end refuses Txs from now on, and loses those that are not applied, for cause.
func (p *proposer) end(cause error) {
	p.Lock()
	p.leading = false
	p.appendDeferredLocked()
	lost := append(p.inFlight, p.queue...)
	if len(lost) > 0 {
		p.n.losses.Add(1) // before a Sync can tell
	}
	for _, e := range lost {
		p.n.sessions.markLostLocked(e, cause)
	}
	p.inFlight, p.queue, p.bytes = nil, nil, 0
	moments := p.views.reset()
	close(p.room)
	p.room = make(chan struct{})
	p.timer.Stop()
	p.due = time.Time{}
	p.n.mu.Lock()
	p.n.mu.pending.Reset()
	p.n.mu.serving = false
	p.n.mu.Unlock()
	p.Unlock()
	for _, m := range moments {
		m.close()
	}
	for _, e := range lost {
		e.finish(cause)
	}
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
