package meta

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Nothing overtakes a moved folder: until the files of a moved or opened folder have their events,
// the leader accepts no Tx that changes a path at or below it, or the way to it. The files are thus
// read as the move has left them, and each path gets its events in order.
//
// The leader expands the folder itself, with fs.Unfold. That needs no function and no session, so
// whoever waits cannot hold it up. While it fails, as on a full disk, the Txs that would wait fail
// too. A Tx that waits is not logged, and holds no lock.

// unfoldEntries is the size of a step. It blocks other writers for a few milliseconds.
const unfoldEntries = 128

var errUnfolding = fs.Errorf("unfold", fs.KindWouldBlock, "", "the files of a moved folder are getting their events")

// An expansion is the folder events that one Tx has queued, or that a new leader has found. The
// proposer's lock guards it.
type expansion struct {
	paths  []string        // see state.FolderPaths
	events []fs.Invocation // the next one last; empty when it is over
	step   *fs.Tx          // the last one proposed
	err    error           // for Txs that would overtake it: errUnfolding, unless that step failed
}

// guardLocked is the state.Machine.Guard of the expansions.
func (p *proposer) guardLocked(changes func(folder string) bool) error {
	for _, x := range p.expansions {
		if slices.ContainsFunc(x.paths, changes) {
			return fs.E("propose", fs.KindOf(x.err), "", x.err)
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

	x := &expansion{paths: paths, events: slices.Clone(events), err: errUnfolding}
	slices.Reverse(x.events)
	p.expansions = append(p.expansions, x)
	if !p.n.opts.holdFolders {
		go p.n.expand(x)
	}
	return nil
}

// advanceLocked replaces the next event by those that its step has queued.
func (p *proposer) advanceLocked(x *expansion, events []fs.Invocation) {
	x.events, x.err = x.events[:len(x.events)-1], errUnfolding
	for _, inv := range slices.Backward(events) {
		x.events = append(x.events, inv)
	}
	if len(x.events) == 0 {
		p.expansions = slices.DeleteFunc(p.expansions, func(other *expansion) bool { return other == x })
		p.unfolded.wake()
	}
}

// expand takes the steps of an expansion, in turns with the others.
func (n *Node) expand(x *expansion) {
	for {
		n.proposer.unfoldTurn <- struct{}{}
		more, err := n.unfold(n.ctx, x, unfoldEntries)
		<-n.proposer.unfoldTurn
		if !more || err != nil && fs.Sleep(n.ctx, time.Second) != nil {
			return
		}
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
	next := x.events[len(x.events)-1]
	x.step = &fs.Tx{Chain: next.Event.Chain, Ops: []fs.Op{&fs.Unfold{ID: next.ID, Entries: entries}}}
	// Options.Queue alone would let the steps run far ahead of the log.
	wait := fs.Accepted
	if p.queued >= unfoldEntries {
		wait, p.queued = fs.Committed, 0
	}
	p.Unlock()

	_, err = n.propose(ctx, nil, x.step, wait)

	p.Lock()
	defer p.Unlock()
	switch {
	case err == nil || len(x.events) == 0 || ctx.Err() != nil:
	case fs.KindOf(err) == fs.KindConflict: // the event or its trigger was dropped
		p.advanceLocked(x, nil)
		err = nil
	default:
		if x.err == errUnfolding {
			n.opts.Logger.Warn("cannot queue the events for the files in a moved folder; retrying",
				"folder", next.Event.Path, "trigger", next.Trigger, "err", err)
		}
		x.err = fs.Errorf("unfold", fs.KindOf(err), next.Event.Path, "its files must get their events first: %w", err)
		p.unfolded.wake()
	}
	return len(x.events) > 0, err
}
