package meta

import (
	"context"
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
