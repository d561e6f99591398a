package meta

import (
	"context"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// A function's Tx conflicts if something that the function has read has changed since. A function
// that reads something that changes all the time, such as a log file or the listing of a busy
// directory, would never commit. So after a few conflicts its speculations get a read view, a
// frozen state, and their Txs are backdated: they are serialized at the time of the view, before
// everything accepted since.
//
// Functions remain serializable, because a Tx is backdated only if
//
//   - the items that it writes are unchanged since the view,
//   - no Tx since the view has read an item that it writes, and
//   - no other backdated Tx has written an item that it has read.
//
// Any two functions therefore access their common items in serialization order. The reads of
// ordinary programs are in no Tx. To them it merely looks as if the function had been slow.

// conflictsBeforeView is how many consecutive conflicts give a function a read view.
const conflictsBeforeView = 3

// preReadView is the precondition by which a speculation names its read view. It always comes
// first. Only the node that has the view understands it, and it never reaches the log.
const preReadView fs.PreKind = 0xff

// readViews holds the open read views. The proposer's lock guards it.
type readViews struct {
	open map[fs.Version]*readView
	// conflicts counts, by function, the conflicts that a read view would have avoided, since the
	// last Tx that needed none.
	conflicts map[string]int
}

// readView is a frozen state, and a record of the Txs accepted since.
type readView struct {
	id fs.Version // random, so that no other leader has a view with this ID

	// The items that Txs have read since the view was opened, and those that backdated Txs have
	// written. The proposer's lock guards them.
	read, backdated map[item]bool
	bytes           int  // what they take
	overflowed      bool // they were dropped: no Tx can be backdated to this view

	mu     sync.RWMutex      // held for reading while state is read
	state  statestore.Frozen // nil before freeze and after close
	closed bool
}

// item is the subject of a precondition: a dentry or, if name is empty, an inode. A directory's
// inode includes its listing.
type item struct {
	ino  fs.Ino
	name string
}

func itemOf(p *fs.Pre) item { return item{p.Ino, p.Name} }

// openReadView returns a read view if the function has had enough conflicts, and otherwise nil.
func (n *Node) openReadView(ctx context.Context, chain []string) (*readView, error) {
	p := &n.proposer
	p.Lock()
	if len(chain) == 0 || p.views.conflicts[chain[len(chain)-1]] < conflictsBeforeView {
		p.Unlock()
		return nil, nil
	}
	view := &readView{id: fs.Version(rand.Uint64()), read: map[item]bool{}, backdated: map[item]bool{}}
	// The view records Txs from now on, including some that its frozen state will have.
	p.views.open[view.id] = view
	p.Unlock()
	e, err := p.flush()
	if err == nil && e != nil {
		err = e.wait(ctx)
	}
	if err == nil {
		err = view.freeze(n)
	}
	if err != nil {
		n.closeReadView(view)
		return nil, err
	}
	return view, nil
}

// freeze captures the store. All Txs accepted before the view was opened have been applied.
func (view *readView) freeze(n *Node) (err error) {
	view.mu.Lock()
	defer view.mu.Unlock()
	if view.closed {
		return n.notLeading()
	}
	view.state, err = readApplied(n, func(kv.Reader) (statestore.Frozen, error) { return n.store.Freeze(), nil })
	return err
}

// closeReadView closes a read view. It may be called more than once.
func (n *Node) closeReadView(view *readView) {
	n.proposer.Lock()
	delete(n.proposer.views.open, view.id)
	n.proposer.Unlock()
	view.close()
}

func (view *readView) close() {
	view.mu.Lock()
	defer view.mu.Unlock()
	view.closed = true
	if view.state != nil {
		_ = view.state.Close() // it was only read
		view.state = nil
	}
}

// readSpeculative is like read, but uses the speculation's read view if it has one. The first call
// decides whether it does.
func readSpeculative[T any](ctx context.Context, s *speculation, f func(r kv.Reader) (T, error)) (T, error) {
	var zero T
	if !s.begun {
		view, err := s.svc.n.openReadView(ctx, s.opts.Chain)
		if err != nil {
			return zero, err
		}
		s.begun = true
		if view != nil {
			s.view = view
			s.tx.Pre = append(s.tx.Pre, fs.Pre{Kind: preReadView, Version: view.id})
			// Not every caller closes its speculation.
			runtime.AddCleanup(s, s.svc.n.closeReadView, view)
		}
	}
	view := s.view
	if view == nil {
		return read(ctx, s.svc, f)
	}
	if err := s.svc.session().alive(); err != nil {
		return zero, err
	}
	view.mu.RLock()
	defer view.mu.RUnlock()
	if view.state == nil {
		return zero, s.svc.n.notLeading() // only the end of a term closes a view that is in use
	}
	out, err := f(view.state)
	return out, checkStoreError(s.svc.n, err)
}

// reset forgets all read views, and returns them for the caller to close.
func (s *readViews) reset() map[fs.Version]*readView {
	open := s.open
	s.open, s.conflicts = map[fs.Version]*readView{}, map[string]int{}
	return open
}

// record adds an accepted Tx to all open views. written holds the items that it writes if it is
// backdated, and is nil otherwise.
//
// The oldest views come first for maxViewBytes, so that views do not keep each other from ending.
func (s *readViews) record(tx *fs.Tx, written map[item]bool) {
	if len(s.open) == 0 {
		return
	}
	oldestFirst := func(a, b *readView) int { return b.bytes - a.bytes }
	room := maxViewBytes
	for _, view := range slices.SortedFunc(maps.Values(s.open), oldestFirst) {
		for i := range tx.Pre {
			view.add(view.read, itemOf(&tx.Pre[i]), room)
		}
		for at := range written {
			view.add(view.backdated, at, room)
		}
		room -= view.bytes
	}
}

const (
	// maxViewBytes limits what all views together record. A function that runs for hours beside busy
	// ones eventually loses the benefit of its view.
	maxViewBytes = 100 << 20
	// itemBytes is about what an item takes in a map, without its name.
	itemBytes = 80
)

// add puts an item into one of the view's sets, and drops both if they exceed room bytes.
func (view *readView) add(set map[item]bool, at item, room int) {
	if !view.overflowed && !set[at] {
		set[at] = true
		view.bytes += itemBytes + len(at.name)
	}
	if view.bytes > room {
		view.overflowed = true
		view.read = nil
		view.backdated = nil
		view.bytes = 0
	}
}

// allows reports whether the Txs accepted since the view allow tx to be backdated to it.
func (view *readView) allows(tx *fs.Tx, changes map[item]bool) bool {
	if view.overflowed {
		return false
	}
	for at := range changes {
		if view.read[at] {
			return false
		}
	}
	for i := range tx.Pre {
		if view.backdated[itemOf(&tx.Pre[i])] {
			return false
		}
	}
	return true
}

// unchangedInputs returns the preconditions that hold at present for the files of a call's events.
// They tell the files' records that the call has read their present content.
func (p *proposer) unchangedInputs(tx *fs.Tx) map[fs.Pre]bool {
	n := p.n
	n.mu.RLock()
	defer n.mu.RUnlock()
	now := n.mu.pending.View(n.store, tx.Session)

	holding := map[fs.Pre]bool{}
	for _, op := range tx.Ops {
		ack, ok := op.(*fs.Ack)
		if !ok {
			continue
		}

		// After an error the record only covers less, and the validation meets that error too.
		inv, err := state.GetInvocation(now, ack.ID)
		if err != nil {
			continue
		}
		if a, err := state.GetAttr(now, inv.Event.Ino); err == nil {
			holding[fs.Pre{Kind: fs.PreVersion, Ino: a.Ino, Version: a.Version}] = true
			holding[fs.Pre{Kind: fs.PreData, Ino: a.Ino, Version: a.DataVersion}] = true
		}
	}
	return holding
}

// changedBy returns the items that a function's Tx writes, and whether it knows all of the Tx's
// operations. The listings of directories in which the Tx creates or removes names map to false:
// others may change those too, because different names do not conflict.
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
		case *fs.Clone: // it reads its source when it commits, so that must be unchanged too
			changes[item{ino: o.Src}], changes[item{ino: o.Dst}] = true, true
		case *fs.Ack:
		default:
			return nil, false
		}
	}
	for i := range tx.Pre { // the inodes whose names are replaced or removed
		if p := &tx.Pre[i]; p.Child != 0 && changes[itemOf(p)] {
			changes[item{ino: p.Child}] = true
		}
	}
	return changes, true
}
