// Package pending holds the writes of Txs that the leader has accepted but not yet applied to the
// store.
//
// The leader validates each Tx, and serves each read, on a View: the pending writes laid over the
// store. An accepted Tx can still be lost with the leader, so only its own session may rely on it.
// Every key therefore records which session wrote it, and a View reports whether a read has touched
// another session's write (View.Foreign).
//
// The package has no locks. Add, Drop and Reset need exclusive access. Several Views may be read at
// the same time, each by one goroutine.
package pending

import (
	"bytes"

	"github.com/RaduBerinde/btreemap"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// gen numbers the Txs that a leader accepted, from 1 in each term of leading. What is accepted
// is applied in this order.
type Gen uint64

// pending holds what accepted Txs changed that are not applied yet, over the applied
// state. Each key remembers who wrote it, so that a read can tell its own session's
// promises from those made to others. Guarded by Node.mu.
type Writes struct {
	keys    *btreemap.BTreeMap[[]byte, value]
	applied Gen // the last Tx that is in the store
}

// pendingValue is the newest value of a key.
type value struct {
	val     []byte
	deleted bool
	gen     Gen          // of the Tx that wrote it
	session fs.SessionID // of that Tx
	// other is the last gen at which another session wrote the key; 0: none, as
	// far as is known.
	other Gen
}

// New returns an empty set of pending writes.
func New() *Writes {
	return &Writes{keys: btreemap.New[[]byte, value](32, bytes.Compare)}
}

// Add puts a Tx's changes over all before it. It keeps their keys and values.
func (p *Writes) Add(delta *kv.Overlay, g Gen, session fs.SessionID) {
	delta.Changes(func(k, v []byte, deleted bool) bool {
		n := value{val: v, deleted: deleted, gen: g, session: session}
		_, old, ok := p.keys.ReplaceOrInsert(k, n)
		if n.other = old.other; ok && old.session != session {
			n.other = old.gen
		}
		if n.other > p.applied { // rare, and else of no account
			p.keys.ReplaceOrInsert(k, n)
		}
		return true
	})
}

// Drop forgets the changes of a Tx that has been applied, except where a later one
// has overwritten them.
func (p *Writes) Drop(delta *kv.Overlay, g Gen) {
	delta.Changes(func(k, _ []byte, _ bool) bool {
		if _, v, ok := p.keys.Get(k); ok && v.gen <= g {
			p.keys.Delete(k)
		}
		return true
	})
	p.applied = g
}

// reset forgets everything: leading begins or ends.
func (p *Writes) Reset() {
	p.keys = btreemap.New[[]byte, value](32, bytes.Compare)
	p.applied = 0
}

// view is what one session sees: accepted Txs over the applied state. It notes what it
// saw that others were only promised. For one goroutine, while Node.mu is held at least for reading.
type View struct {
	p       *Writes
	base    kv.Reader
	session fs.SessionID
	// foreign is the last gen that must be committed before what was read may be told to the
	// session; 0: nothing.
	foreign Gen
	// ownOnly hides what other sessions were promised instead of noting it, with what the session itself
	// was promised of the same keys before.
	ownOnly bool
}

// View returns the state as a session sees it: all pending writes over base.
func (p *Writes) View(base kv.Reader, session fs.SessionID) *View {
	return &View{p: p, base: base, session: session}
}

// OwnView is like View, but hides the keys whose latest pending write is another session's. Reads
// through it never have to wait for a commit.
func (p *Writes) OwnView(base kv.Reader, session fs.SessionID) *View {
	return &View{p: p, base: base, session: session, ownOnly: true}
}

// Foreign returns the last Tx of another session whose writes were read through the view, or 0. That
// Tx must be committed before the result of the reads is returned to the session.
func (v *View) Foreign() Gen { return v.foreign }

// observe notes that a key's pending value was read, and tells whether the view shows it.
func (v *View) observe(key []byte, pv *value) bool {
	if v.ownOnly {
		return pv.session == v.session
	}
	if state.Incidental(key) {
		return true
	}
	g := pv.gen
	if pv.session == v.session {
		g = pv.other
	}
	if g > v.p.applied {
		v.foreign = max(v.foreign, g)
	}
	return true
}

// Get implements kv.Reader.
func (v *View) Get(key []byte) ([]byte, bool, error) {
	if v.p.keys.Len() > 0 {
		if _, pv, ok := v.p.keys.Get(key); ok {
			if v.observe(key, &pv) {
				return pv.val, !pv.deleted, nil
			}
		}
	}
	return v.base.Get(key)
}

// Scan implements kv.Reader.
func (v *View) Scan(lo, hi []byte, reverse bool, fn func(k, val []byte) bool) error {
	over, any := v.within(lo, hi)
	if !any {
		return v.base.Scan(lo, hi, reverse, fn)
	}
	return over.Scan(lo, hi, reverse, fn)
}

// within copies the pending changes of a range into an overlay over the base. Ranges are
// small: an inode's extents, a directory's entries not yet committed.
func (v *View) within(lo, hi []byte) (*kv.Overlay, bool) {
	if v.p.keys.Len() == 0 {
		return nil, false
	}
	from, to := btreemap.Min[[]byte](), btreemap.Max[[]byte]()
	if lo != nil {
		from = btreemap.GE(lo)
	}
	if hi != nil {
		to = btreemap.LT(hi)
	}
	var over *kv.Overlay
	for k, pv := range v.p.keys.Ascend(from, to) {
		if !v.observe(k, &pv) {
			continue
		}
		if over == nil {
			over = kv.NewOverlay(v.base)
		}
		if pv.deleted {
			over.Delete(k)
		} else {
			over.Set(k, pv.val)
		}
	}
	return over, over != nil
}
