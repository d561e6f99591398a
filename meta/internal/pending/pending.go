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
	"slices"

	"github.com/RaduBerinde/btreemap"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Gen numbers the Txs that a leader accepts, starting at 1 in each term. They are applied in this
// order.
type Gen uint64

// Writes holds the latest pending write of each key.
type Writes struct {
	keys    *btreemap.BTreeMap[[]byte, value]
	layers  []layer // oldest first
	applied Gen     // the last Tx that has been applied to the store
}

// A layer holds the writes of a large Tx. Entering each of them into keys, and removing it again,
// would block readers for seconds, and take more memory than the writes themselves.
type layer struct {
	delta   *kv.Overlay
	gen     Gen
	session fs.SessionID
}

// layerKeys is the number of writes from which a Tx gets a layer.
var layerKeys = 4096

// value is the latest pending write of a key.
type value struct {
	val     []byte
	deleted bool
	gen     Gen          // the Tx that wrote it
	session fs.SessionID // the session of that Tx
	// other is the last Tx of another session that wrote the key, or 0 if none is known to be
	// pending.
	other Gen
}

// New returns an empty set of pending writes.
func New() *Writes {
	return &Writes{keys: btreemap.New[[]byte, value](32, bytes.Compare)}
}

// Add lays the changes of a Tx over all earlier ones. They must not change until they are dropped.
func (p *Writes) Add(delta *kv.Overlay, g Gen, session fs.SessionID) {
	if delta.Len() >= layerKeys {
		p.layers = append(p.layers, layer{delta, g, session})
		return
	}
	delta.Changes(func(k, v []byte, deleted bool) bool {
		n := value{val: v, deleted: deleted, gen: g, session: session}
		_, old, ok := p.keys.ReplaceOrInsert(k, n)
		n.other = old.other
		if ok && old.session != session {
			n.other = old.gen
		}
		if n.other > p.applied { // rare; otherwise other is irrelevant
			p.keys.ReplaceOrInsert(k, n)
		}
		return true
	})
}

// Drop removes the writes of a Tx that has been applied, unless a later Tx has overwritten them.
func (p *Writes) Drop(delta *kv.Overlay, g Gen) {
	p.applied = g
	if delta.Len() >= layerKeys {
		p.layers = slices.DeleteFunc(p.layers, func(l layer) bool { return l.gen <= g })
		return
	}
	delta.Changes(func(k, _ []byte, _ bool) bool {
		if _, v, ok := p.keys.Get(k); ok && v.gen <= g {
			p.keys.Delete(k)
		}
		return true
	})
}

// Reset removes all writes. It is called when a term begins or ends.
func (p *Writes) Reset() {
	p.keys = btreemap.New[[]byte, value](32, bytes.Compare)
	p.layers = nil
	p.applied = 0
}

// get returns the latest pending write of a key.
func (p *Writes) get(key []byte) (latest value, found bool) {
	if p.keys.Len() > 0 {
		_, latest, found = p.keys.Get(key)
	}
	for _, l := range p.layers {
		if val, deleted, changed := l.delta.Change(key); changed {
			latest = merge(latest, value{val: val, deleted: deleted, gen: l.gen, session: l.session})
			found = true
		}
	}
	return latest, found
}

// merge returns the later of two writes of a key, with the earlier one among its predecessors.
func merge(a, b value) value {
	if a.gen < b.gen {
		a, b = b, a
	}
	if b.session == a.session {
		a.other = max(a.other, b.other)
	} else {
		a.other = max(a.other, b.gen)
	}
	return a
}

// View is the state as one session sees it. It implements kv.Reader.
type View struct {
	p       *Writes
	base    kv.Reader
	session fs.SessionID
	foreign Gen
	// ownOnly hides a key's pending writes if the latest one is another session's. That includes
	// the session's own earlier writes of the key.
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

// Foreign returns the last Tx of another session whose writes were read through the view, or 0.
// That Tx must be committed before the result of the reads is returned to the session.
func (v *View) Foreign() Gen { return v.foreign }

// observe records that a key's pending value was read, and reports whether the view shows it.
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
	if pv, ok := v.p.get(key); ok && v.observe(key, &pv) {
		return pv.val, !pv.deleted, nil
	}
	return v.base.Get(key)
}

// scanPart is Scan in one part.
func (v *View) scanPart(lo, hi []byte, reverse bool, fn func(k, val []byte) bool) error {
	over, found := v.within(lo, hi)
	if !found {
		return v.base.Scan(lo, hi, reverse, fn)
	}
	return over.Scan(lo, hi, reverse, fn)
}

// within copies the pending writes in a range into an overlay over the base. Such ranges are small:
// one inode's extents, or a directory's uncommitted entries.
func (v *View) within(lo, hi []byte) (*kv.Overlay, bool) {
	if v.p.keys.Len() == 0 && len(v.p.layers) == 0 {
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
	add := func(k []byte, pv value) {
		if len(v.p.layers) > 0 {
			pv, _ = v.p.get(k)
		}
		if !v.observe(k, &pv) {
			return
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

	for k, pv := range v.p.keys.Ascend(from, to) {
		add(k, pv)
	}
	for _, l := range v.p.layers {
		l.delta.ChangesIn(lo, hi, func(k, _ []byte, _ bool) bool {
			add(k, value{})
			return true
		})
	}
	return over, over != nil
}
