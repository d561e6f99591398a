package meta

import (
	"context"
	"math/rand/v2"
	"runtime"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/statestore"
	"github.com/wakefs/wakefs/meta/kv"
)

// A Tx of a function fails if what the function has read was changed meanwhile. A function that reads what never rests, as the listing of a folder into which
// files come all the time, or a log, would never end. So when others have overtaken a function a few times, its speculations see the state of one moment, and
// their Txs count as of that moment: as if all that was accepted since had come after them.
//
// That keeps functions serializable, for it is allowed only if
//
//   - what the Tx changes is still as it was at the moment,
//   - no Tx since the moment has read what it changes,
//   - and none that counts as of a moment itself has changed what it has read.
//
// So whatever two functions have in common, they had it in the order in which they count. What programs read is in no Tx: to them it only looks
// as if the function had taken its time.

// conflictsBeforeView is how often in a row a function is overtaken before it gets a moment.
const conflictsBeforeView = 3

// preReadView is the precondition, always the first, by which a speculation tells what moment its Tx counts as of. Only the node that has the
// moment understands it; none is ever in the log.
const preReadView fs.PreKind = 0xff

// readViews are those that are open. The proposer's lock guards them.
type readViews struct {
	open map[fs.Version]*readView
	// conflicts counts the Txs of a function that a moment would have saved, since the last that needed none.
	conflicts map[string]int
}

// readView is the state as it was, and what was done since.
type readView struct {
	id fs.Version // random: another leader has no such moment

	// What accepted Txs have read since, and what those of them that count as of a moment have changed. The proposer's lock guards these.
	read, backdated map[item]bool
	overflowed      bool // there was too much of it: no Tx counts as of this moment any more

	mu     sync.RWMutex      // held for reading while the state is read
	state  statestore.Frozen // nil: there is none yet, or none any more
	closed bool
}

// item is what a precondition is about: a name in a directory, or with the name empty an inode and, of a directory, its listing.
type item struct {
	ino  fs.Ino
	name string
}

func itemOf(p *fs.Pre) item { return item{p.Ino, p.Name} }

// openReadView opens one for a function that has been overtaken often; else it is nil.
func (n *Node) openReadView(ctx context.Context, chain []string) (*readView, error) {
	p := &n.proposer
	p.Lock()
	if len(chain) == 0 || p.views.conflicts[chain[len(chain)-1]] < conflictsBeforeView {
		p.Unlock()
		return nil, nil
	}
	m := &readView{id: fs.Version(rand.Uint64()), read: map[item]bool{}, backdated: map[item]bool{}}
	p.views.open[m.id] = m // from here on it is told of all Txs: of some too many, which the state below has already
	p.Unlock()
	e, err := p.flush()
	if err == nil && e != nil {
		err = e.wait(ctx)
	}
	if err == nil {
		err = m.freeze(n)
	}
	if err != nil {
		n.closeReadView(m)
		return nil, err
	}
	return m, nil
}

// freeze takes the state of now. All that was accepted before the moment was opened is applied.
func (m *readView) freeze(n *Node) (err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return n.notLeading()
	}
	m.state, err = readApplied(n, func(kv.Reader) (statestore.Frozen, error) { return n.store.Freeze(), nil })
	return err
}

// closeReadView closes a moment; again, if that was done before.
func (n *Node) closeReadView(m *readView) {
	n.proposer.Lock()
	delete(n.proposer.views.open, m.id)
	n.proposer.Unlock()
	m.close()
}

func (m *readView) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	if m.state != nil {
		_ = m.state.Close() // it was only read
		m.state = nil
	}
}

// readSpeculative is read on the state of a speculation's moment, if it has one.
func readSpeculative[T any](ctx context.Context, s *speculation, f func(r kv.Reader) (T, error)) (T, error) {
	var zero T
	if !s.begun {
		m, err := s.svc.n.openReadView(ctx, s.opts.Chain)
		if err != nil {
			return zero, err
		}
		s.begun = true
		if m != nil {
			s.view = m
			s.tx.Pre = append(s.tx.Pre, fs.Pre{Kind: preReadView, Version: m.id})
			runtime.AddCleanup(s, s.svc.n.closeReadView, m) // not everybody says that he is done with a speculation
		}
	}
	m := s.view
	if m == nil {
		return read(ctx, s.svc, f)
	}
	if err := s.svc.session().alive(); err != nil {
		return zero, err
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.state == nil {
		return zero, s.svc.n.notLeading() // only the end of leading closes what is in use
	}
	out, err := f(m.state)
	return out, checkStoreError(s.svc.n, err)
}

// reset forgets all moments, and returns those that are to be closed.
func (s *readViews) reset() map[fs.Version]*readView {
	open := s.open
	s.open, s.conflicts = map[fs.Version]*readView{}, map[string]int{}
	return open
}

// validateLocked validates a Tx, and returns it as it is to be in the log: without preconditions that it does not need, as it counts as of its moment. p is locked.
func (p *proposer) validateLocked(tx *fs.Tx) (*fs.Tx, outcome, error) {
	var m *readView
	if len(tx.Pre) > 0 && tx.Pre[0].Kind == preReadView {
		m = p.views.open[tx.Pre[0].Version]
		now := *tx
		now.Pre = tx.Pre[1:]
		tx = &now
	}
	v, err := p.run(tx)
	if len(tx.Pre) == 0 {
		return tx, v, err
	}
	trigger := ""
	if n := len(tx.Chain); n > 0 {
		trigger = tx.Chain[n-1]
	}
	if err == nil {
		delete(p.views.conflicts, trigger)
		p.views.record(tx, nil)
	}
	if trigger == "" || fs.KindOf(err) != fs.KindConflict {
		return tx, v, err
	}
	changes, known := changedBy(tx)
	if !known || m != nil && !m.allows(tx, changes) {
		return tx, v, err
	}
	then := *tx
	then.Pre = nil
	for i := range tx.Pre {
		if changes[itemOf(&tx.Pre[i])] {
			then.Pre = append(then.Pre, tx.Pre[i])
		}
	}
	atMoment, no := p.run(&then)
	if no != nil {
		return tx, v, err
	}
	if m == nil {
		p.views.conflicts[trigger]++
		return tx, v, err
	}
	p.views.record(tx, changes)
	return &then, atMoment, nil
}

// record tells the open moments of a Tx that is accepted. bent is what it changes if it counts as of a moment, else nil.
func (s *readViews) record(tx *fs.Tx, bent map[item]bool) {
	for _, m := range s.open {
		if len(m.read)+len(m.backdated) > maxItems {
			m.overflowed = true
			continue
		}
		for i := range tx.Pre {
			m.read[itemOf(&tx.Pre[i])] = true
		}
		for at := range bent {
			m.backdated[at] = true
		}
	}
}

// maxItems bounds what a moment is told of, some 100 bytes each. A function that runs for hours beside busy ones has none in the end.
const maxItems = 1 << 20

// allows tells whether a Tx may count as of the moment, as far as other Txs are concerned.
func (m *readView) allows(tx *fs.Tx, changes map[item]bool) bool {
	if m.overflowed {
		return false
	}
	for at := range changes {
		if m.read[at] {
			return false
		}
	}
	for i := range tx.Pre {
		if m.backdated[itemOf(&tx.Pre[i])] {
			return false
		}
	}
	return true
}

// changedBy returns what a function's Tx changes, and whether all of its operations are known here. What is false there, the listings of directories in which
// it makes and removes names, may be changed by others as well: different names are in nobody's way.
func changedBy(tx *fs.Tx) (changes map[item]bool, known bool) {
	changes = map[item]bool{}
	named := func(dir fs.Ino, name string) {
		changes[item{dir, name}] = true
		if listing := (item{ino: dir}); !changes[listing] {
			changes[listing] = false
		}
	}
	for _, op := range tx.Ops {
		switch o := op.(type) {
		case *fs.Create:
			named(o.Parent, o.Name)
		case *fs.Link:
			named(o.Parent, o.Name)
			changes[item{ino: o.Ino}] = true
		case *fs.Unlink:
			named(o.Parent, o.Name)
		case *fs.Rename:
			named(o.Parent, o.Name)
			named(o.NewParent, o.NewName)
		case *fs.SetAttr:
			changes[item{ino: o.Ino}] = true
		case *fs.SetXattr:
			changes[item{ino: o.Ino}] = true
		case *fs.Commit:
			changes[item{ino: o.Ino}] = true
		case *fs.Punch:
			changes[item{ino: o.Ino}] = true
		case *fs.Ack:
		default:
			return nil, false
		}
	}
	for i := range tx.Pre { // what had a name that goes to another, or goes
		if p := &tx.Pre[i]; p.Child != 0 && changes[itemOf(p)] {
			changes[item{ino: p.Child}] = true
		}
	}
	return changes, true
}
