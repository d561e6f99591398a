package meta

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// Nothing overtakes a moved folder: until the files of a moved or opened folder have their events,
// the leader accepts no Tx that changes a path at or below it, or the way to it. The files are thus
// read as the move has left them, and each path gets its events in order.
//
// The leader expands the folder itself, with fs.Unfold. That needs no function and no session, so
// whoever waits cannot hold it up. While it fails, as on a full disk, the Txs that would wait fail
// too. A Tx that waits is not logged, and holds no lock.

const (
	// unfoldEntries is the size of a step. It blocks other writers for a few milliseconds.
	unfoldEntries = 128
	// unfoldedNote holds an invocation ID below which no folder event is pending, so that a new
	// leader need not read a long queue. It is raised once it is unfoldedLag behind.
	unfoldedNote = "unfolded"
	unfoldedLag  = 10_000
)

// An expansion is the folder events that one Tx has queued, or that a new leader has found. The
// proposer's lock guards it.
type expansion struct {
	paths  []string        // see state.FolderPaths
	events []fs.Invocation // the next one last; empty when it is over
	step   *fs.Tx          // the last one proposed
	err    error           // why that failed
}

// guardLocked is the state.Guard of the expansions. Errors: KindWouldBlock, those of a step.
func (p *proposer) guardLocked(path string, deep bool) error {
	for _, x := range p.expansions {
		for _, folder := range x.paths {
			if !state.Overlaps(path, deep, folder) {
				continue
			}
			if x.err != nil {
				return fs.Errorf("", fs.KindOf(x.err), folder, "its files must get their events first: %w", x.err)
			}
			return fs.Errorf("", fs.KindWouldBlock, folder, "its files are getting their events")
		}
	}
	return nil
}

// expandLocked takes over the folder events of a Tx that is being accepted, or of a new term if tx
// is nil. r is the state that has them.
func (p *proposer) expandLocked(tx *fs.Tx, events []fs.Invocation, r kv.Reader) error {
	if i := slices.IndexFunc(p.expansions, func(x *expansion) bool { return x.step == tx }); i >= 0 {
		if p.n.log.DiskFull() { // not in checkRoom: a step must find out that its event was dropped
			return p.n.diskFull()
		}
		p.advanceLocked(p.expansions[i], events)
		return nil
	}
	if len(events) == 0 {
		return nil
	}

	p.n.mu.RLock()
	paths, err := state.FolderPaths(r, events)
	p.n.mu.RUnlock()
	if err != nil {
		return err
	}

	x := &expansion{paths: paths, events: slices.Clone(events)}
	slices.Reverse(x.events)
	p.expansions = append(p.expansions, x)
	if !p.n.opts.holdFolders {
		go p.n.expand(x)
	}
	return nil
}

// advanceLocked replaces the next event by those that its step has queued.
func (p *proposer) advanceLocked(x *expansion, events []fs.Invocation) {
	x.events, x.err = x.events[:len(x.events)-1], nil
	for _, inv := range slices.Backward(events) {
		x.events = append(x.events, inv)
	}
	if len(x.events) == 0 {
		p.expansions = slices.DeleteFunc(p.expansions, func(other *expansion) bool { return other == x })
		p.n.unfolded.wake()
	}
}

// expand takes the steps of an expansion, in turns with the others.
func (n *Node) expand(x *expansion) {
	for more, logged := true, false; more && n.ctx.Err() == nil; {
		var err error
		n.proposer.unfoldTurn <- struct{}{}
		more, err = n.unfold(n.ctx, x, unfoldEntries)
		<-n.proposer.unfoldTurn
		if err == nil || !more {
			continue
		}

		if !logged {
			n.opts.Logger.Warn("cannot queue the events for the files in a moved folder; retrying",
				"folders", x.paths[:min(len(x.paths), 2)], "err", err)
			logged = true
		}
		more = fs.Sleep(n.ctx, time.Second) == nil
	}
}

// unfold takes one step of an expansion, and reports whether more are due in this term.
func (n *Node) unfold(ctx context.Context, x *expansion, entries uint32) (more bool, err error) {
	p := &n.proposer
	p.Lock()
	if len(x.events) == 0 {
		p.Unlock()
		return false, nil
	}
	next := &x.events[len(x.events)-1]
	x.step = &fs.Tx{Chain: next.Event.Chain, Ops: []fs.Op{&fs.Unfold{ID: next.ID, Entries: entries}}}
	// A step is small in the log however much it writes, so Options.Queue does not slow it down.
	wait := fs.Accepted
	if p.queued >= unfoldEntries {
		wait, p.queued = fs.Committed, 0
	}
	p.Unlock()

	_, err = n.propose(ctx, nil, x.step, wait)

	p.Lock()
	defer p.Unlock()
	switch {
	case err == nil || len(x.events) == 0:
	case fs.KindOf(err) == fs.KindConflict: // the event or its trigger was dropped
		p.advanceLocked(x, nil)
		err = nil
	default:
		x.err = err
		n.unfolded.wake()
	}
	return len(x.events) > 0, err
}

// submitInOrder is proposer.submit, except that a Tx waits for the expansions that it would
// overtake, unless it has NoWait.
func (n *Node) submitInOrder(ctx context.Context, svc *service, tx *fs.Tx, urgent bool) (receipt, error) {
	var ended <-chan struct{}
	for {
		rc, err := n.proposer.submit(svc, tx, urgent)
		if fs.KindOf(err) != fs.KindWouldBlock || tx.NoWait {
			return rc, err
		}
		n.proposer.writeDirect(rc.write, false)

		if ended != nil { // otherwise the expansion may have ended since the attempt
			select {
			case <-ended:
			case <-ctx.Done():
				return receipt{}, fs.E("propose", fs.KindOf(ctx.Err()), "", err)
			}
		}
		ended = n.unfolded.wait()
	}
}

// unfinishedFolders returns the folder events that earlier leaders of any release have left.
func unfinishedFolders(r kv.Reader) ([]fs.Invocation, error) {
	note, err := state.Note(r, unfoldedNote)
	if err != nil {
		return nil, err
	}
	return state.FolderEvents(r, fs.InvocationID((&fs.Decoder{B: note}).Uint()))
}

// noteUnfolded raises unfoldedNote by at least lag, if no folder event is pending.
func (n *Node) noteUnfolded(ctx context.Context, lag uint64) error {
	term, err := n.Term()
	if err != nil {
		return err
	}
	c, err := readInTerm(term, state.GetCounters)
	if err != nil {
		return err
	}
	old, err := term.Note(unfoldedNote)
	if err != nil {
		return err
	}

	n.proposer.Lock()
	pending := len(n.proposer.expansions) > 0
	n.proposer.Unlock()
	if pending || uint64(c.NextInvocation) < (&fs.Decoder{B: old}).Uint()+lag {
		return nil
	}
	note := &fs.PutNote{Name: unfoldedNote, Old: old, Value: fs.AppendUint(nil, c.NextInvocation)}
	return term.Commit(ctx, note, onlyInTerm(term.number))
}
