package meta

import (
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/pending"
	"github.com/wakefs/wakefs/meta/internal/state"
	"github.com/wakefs/wakefs/meta/internal/txmemory"
)

const (
	// maxEntry is the size of its changes at which an entry takes no more Txs, in bytes.
	maxEntry = 1 << 20
	// largeTx is the size of its changes above which a Tx gets an entry of its own, in bytes.
	largeTx = 4 << 20
)

// proposer validates Txs on the leader in order of arrival, and batches them into log entries. Its
// mutex guards all fields but n and tenure. See commit.go.
type proposer struct {
	sync.Mutex
	n       *Node
	tenure  tenure
	machine *state.Machine

	leading bool
	term    uint64
	gen     pending.Gen // the last accepted Tx
	number  uint64      // the last entry's number in this term

	queue     []*entry // not dispatched yet; the last one is open for more Txs
	inFlight  []*entry // dispatched but not applied, oldest first
	bytes     int      // the entry.queued of queue and inFlight
	room      chan struct{}
	largeCost int64 // the memory that the large ones among them take; see large.go

	group groupCommit
	timer *time.Timer // calls onTimer
	due   time.Time   // when the timer fires; zero if it is not armed

	views     readViews
	allowance allowance

	expansions []*expansion  // see unfold.go
	unfolded   waitQueue     // one has ended or failed
	queued     int           // invocations queued since a step has waited for its commit
	unfoldTurn chan struct{} // holds a token during a step; immutable

	// The holder of the lock sets canWrite if it is willing to do a direct write after unlocking.
	// dispatchLocked then leaves the entry in toWrite. takeWriteLocked clears both.
	canWrite bool
	toWrite  *entry
}

func (p *proposer) init(n *Node) {
	p.n = n
	p.tenure.renew()
	p.machine = state.NewMachine()
	p.views.reset()
	p.unfoldTurn = make(chan struct{}, 1)
	p.room = make(chan struct{})
	p.timer = time.AfterFunc(time.Hour, p.onTimer)
	p.timer.Stop()
}

// outcome is what a Tx would do.
type outcome struct {
	delta   *kv.Overlay
	result  fs.Result
	effects state.Effects
	foreign pending.Gen // see pending.View.Foreign
	crowded bool        // it has failed for lack of memory, of which earlier Txs hold some
}

// run executes a Tx on a private overlay of the accepted state. The caller holds the lock.
func (p *proposer) run(tx *fs.Tx) (outcome, error) {
	n, limit := p.n, p.changeLimitLocked(tx)
	n.mu.RLock()
	defer n.mu.RUnlock()
	v := n.mu.pending.View(n.store, tx.Session)
	delta := kv.NewOverlay(v)
	delta.SetLimit(limit)
	p.machine.Guard = nil
	if len(p.expansions) > 0 {
		p.machine.Guard = p.guardLocked
	}
	result, effects, err := p.machine.Run(delta, tx)
	delta.SetLimit(0)
	return outcome{delta: delta, result: result, effects: effects, foreign: v.Foreign()}, err
}

// enqueueLocked adds a validated Tx to the open entry and to the pending writes. A large Tx gets an
// entry of its own.
func (p *proposer) enqueueLocked(tx *fs.Tx, v *outcome) *entry {
	delta, effects := v.delta, v.effects
	large := delta.Size() > largeTx
	var e *entry
	if len(p.queue) > 0 {
		e = p.queue[len(p.queue)-1]
	}
	if e == nil || e.isFull() || large {
		p.number++
		e = newEntry(p.term, p.number)
		p.queue = append(p.queue, e)
	}
	if large {
		e.cost = txmemory.Cost(tx, delta.Size())
		p.largeCost += e.cost
	}
	p.gen++
	p.queued += effects.Queued
	e.changed += delta.Size()
	queued := min(delta.Size(), largeTx) // largeCost has the rest
	e.queued += queued
	p.bytes += queued
	e.txs = append(e.txs, accepted{gen: p.gen, session: tx.Session, delta: delta, effects: effects})
	p.n.stats.txs.Add(1)
	if !isHousekeeping(tx) {
		p.n.changes.Add(1)
	}

	p.n.mu.Lock()
	p.n.mu.pending.Add(delta, p.gen, tx.Session)
	p.n.mu.Unlock()
	return e
}

// entryOfLocked returns the entry that holds a Tx, or nil if the Tx has been applied.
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

// ownEntry returns the in-flight entry with this term and number, or nil if this node has none. The
// entry must directly follow the first skip entries in flight, which are being applied with it.
func (p *proposer) ownEntry(term, number uint64, skip int) *entry {
	p.Lock()
	defer p.Unlock()
	if p.leading && term == p.term && len(p.inFlight) > skip && p.inFlight[skip].number == number {
		return p.inFlight[skip]
	}
	return nil
}

// entryApplied removes an applied entry from inFlight, dispatches the next, and wakes the waiters.
func (p *proposer) entryApplied(e *entry) {
	p.Lock()
	if len(p.inFlight) == 0 || p.inFlight[0] != e { // the term has ended meanwhile
		p.Unlock()
		return
	}
	p.inFlight = p.inFlight[1:]
	e.data = nil // a session keeps its last entry
	e.txs = nil
	p.bytes -= e.queued
	p.largeCost -= e.cost
	close(p.room)
	p.room = make(chan struct{})
	if !e.written {
		p.committedLocked(e)
	}
	p.dispatchLocked()
	p.Unlock()
	e.finish(nil)
}

// flush dispatches all accepted Txs without delay. It returns their last entry, or nil if all are
// applied.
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

// drain waits until all accepted Txs are applied.
func (p *proposer) drain(ctx context.Context) error {
	e, err := p.flush()
	if err != nil || e == nil {
		return nil // a node that does not lead has no accepted Txs
	}
	return e.wait(ctx)
}

// begin starts accepting Txs for a term, with opening as the first. folders are the events that
// are still to be expanded.
func (p *proposer) begin(term uint64, opening *fs.Tx, folders []fs.Invocation) error {
	p.Lock()
	defer p.Unlock()
	p.leading = true
	p.tenure.renew()
	p.term, p.gen, p.number = term, 0, 0
	p.n.mu.Lock()
	p.n.mu.pending.Reset()
	p.n.mu.serving = true
	p.n.mu.Unlock()
	p.n.leadership.wake()
	if _, err := p.submitLocked(nil, opening, false); err != nil {
		return err
	}
	return p.expandLocked(nil, folders, p.n.store)
}

// end stops accepting Txs, and fails those that are not applied yet with cause.
func (p *proposer) end(cause error) {
	p.Lock()
	p.leading = false
	lost := append(p.inFlight, p.queue...)
	if len(lost) > 0 {
		p.n.losses.Add(1) // before any Sync can return
	}
	for _, e := range lost {
		p.n.sessions.markLostLocked(e, cause)
	}
	p.inFlight, p.queue, p.bytes = nil, nil, 0
	p.largeCost = 0
	for _, x := range p.expansions {
		x.events = nil
	}
	p.expansions = nil
	p.unfolded.wake()
	views := p.views.reset()
	close(p.room)
	p.room = make(chan struct{})
	p.timer.Stop()
	p.due = time.Time{}
	p.n.mu.Lock()
	p.n.mu.pending.Reset()
	p.n.mu.serving = false
	p.n.mu.Unlock()
	p.n.leadership.wake()
	p.Unlock()
	p.n.txMemory.Abort(0, cause)
	for _, v := range views {
		v.close()
	}
	for _, e := range lost {
		e.finish(cause)
	}
}
