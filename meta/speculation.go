package meta

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
	"github.com/wakefs/wakefs/meta/internal/txmemory"
)

// speculation is an optimistic transaction: a private view with its own uncommitted changes. It
// implements fs.Speculation.
//
// Each read runs on the session's current view, overlaid with those changes. What it saw of the
// session's view becomes a precondition of the Tx. The first observation of an item counts, so if a
// later read sees another version, the Tx fails, as it must. Items that exist only in the private
// changes need no precondition.
//
// The preconditions are the weakest that keep functions serializable:
//
//   - Lookup: the dentry, present or not, and the inode's version unless it is a directory.
//   - Attributes: the version, except for a directory, or all functions that pass through it would
//     conflict. A directory's times and link count are therefore not protected.
//   - Content: the data version.
//   - Listing: the directory's version.
//   - Creating or removing a name: the dentry as it was.
//
// Two functions that create different files in one directory thus do not conflict.
type speculation struct {
	svc   *service
	opts  fs.SpeculateOptions
	claim txmemory.Claim

	busy    chan struct{} // a lock for the rest, held across waits; only abort contends for it
	base    switchable
	changes *kv.Overlay
	machine *state.Machine
	tx      *fs.Tx
	seen    map[preKey]bool
	begun   bool      // the first read has happened
	view    *readView // if nil, each read sees the latest state

	overwrites *overwrites // nil until it has overwritten a file

	// See speculation_memory.go.
	opBytes int64 // the encoded size of the operations
	sealed  error // if not nil, changes and seen are gone, and calls fail with it
	refusal error // why tx cannot commit
	marked  bool  // it is in the note of large calls
}

type preKey struct {
	kind fs.PreKind
	ino  fs.Ino
	name string
}

// switchable is a reader whose target is set for the duration of one call.
type switchable struct{ kv.Reader }

func newSpeculation(svc *service, o fs.SpeculateOptions) *speculation {
	s := &speculation{svc: svc, opts: o, machine: state.NewMachine(), seen: map[preKey]bool{}}
	s.busy = make(chan struct{}, 1)
	s.machine.NoEvents, s.machine.Shared = true, &s.base
	s.changes = kv.NewOverlay(&s.base)
	s.claim = txmemory.Claim{Session: svc.session().id, Abort: s.abort}
	s.tx = &fs.Tx{Time: o.Time, Cred: o.Cred, Check: true, Chain: o.Chain, ReadIn: svc.n.proposer.tenure.present()}
	return s
}

func (s *speculation) lock()   { s.busy <- struct{}{} }
func (s *speculation) unlock() { <-s.busy }

// Tx implements fs.Speculation.
func (s *speculation) Tx() *fs.Tx {
	s.lock()
	defer s.unlock()
	return s.tx
}

// observation is the result of a read, and the preconditions that it depends on.
type observation[T any] struct {
	value T
	pre   []fs.Pre
}

// track runs f on the speculation's view and adds its preconditions to the Tx. It does so even if f
// fails, because a function may rely on a name being missing. f may run twice.
func track[T any](ctx context.Context, s *speculation, f func(rs *readSet) (T, error)) (T, error) {
	s.lock()
	defer s.unlock()
	return trackLocked(ctx, s, f)
}

func trackLocked[T any](ctx context.Context, s *speculation, f func(rs *readSet) (T, error)) (T, error) {
	var zero T
	if s.sealed != nil {
		return zero, s.sealed
	}

	var failed error
	out, err := readSpeculative(ctx, s, func(r kv.Reader) (observation[T], error) {
		s.base.Reader = r
		defer func() { s.base.Reader = nil }()
		rs := readSet{base: r, view: s.changes, cred: &s.opts.Cred, strict: s.view != nil}
		v, err := f(&rs)
		if err == nil {
			err = rs.err
		}
		if err != nil && errors.Is(err, kv.ErrIO) {
			return observation[T]{}, err
		}
		failed = err
		return observation[T]{v, rs.pre}, nil
	})
	if err != nil {
		return out.value, err
	}
	for _, p := range out.pre {
		if k := (preKey{p.Kind, p.Ino, p.Name}); !s.seen[k] {
			s.seen[k] = true
			s.tx.Pre = append(s.tx.Pre, p)
		}
	}
	if err := s.chargeLocked(ctx); err != nil {
		return zero, err
	}
	return out.value, failed
}

// readSet collects the preconditions of one call.
type readSet struct {
	base kv.Reader // the shared state
	view kv.Reader // base with the speculation's changes
	cred *fs.Cred
	pre  []fs.Pre
	err  error // the first error from base
	// strict also adds preconditions for blind writes, which backdating needs; see readview.go.
	strict bool
}

// of returns the state in which to read an inode. The speculation's changes keep no before-images,
// so they would show in the past.
func (rs *readSet) of(ino fs.Ino) kv.Reader {
	if ino.IsPast() {
		return rs.base
	}
	return rs.view
}

// attr returns an inode of the shared state that needs preconditions. One in the past does not.
func (rs *readSet) attr(ino fs.Ino) (fs.Attr, bool) {
	if ino.IsPast() {
		return fs.Attr{}, false
	}
	a, err := state.GetAttr(rs.base, ino)
	if err != nil && !errors.Is(err, fs.KindNotFound) && rs.err == nil {
		rs.err = err
	}
	return a, err == nil
}

// version adds a precondition on an inode's version.
func (rs *readSet) version(ino fs.Ino) {
	if a, ok := rs.attr(ino); ok {
		rs.pre = append(rs.pre, fs.Pre{Kind: fs.PreVersion, Ino: ino, Version: a.Version})
	}
}

// data adds a precondition on the version of an inode's content.
func (rs *readSet) data(ino fs.Ino) {
	if a, ok := rs.attr(ino); ok {
		rs.pre = append(rs.pre, fs.Pre{Kind: fs.PreData, Ino: ino, Version: a.DataVersion})
	}
}

// entry adds a precondition on a dentry, unless the speculation itself has created the directory.
func (rs *readSet) entry(dir fs.Ino, name string) {
	if name == "" {
		return
	}
	if d, ok := rs.attr(dir); !ok || !d.IsDir() {
		return
	}
	a, err := state.Lookup(rs.base, dir, name)
	if err == nil || errors.Is(err, fs.KindNotFound) {
		rs.pre = append(rs.pre, fs.Pre{Kind: fs.PreEntry, Ino: dir, Name: name, Child: a.Ino})
	}
	if err == nil && !a.IsDir() {
		rs.changed(a.Ino) // removing a name changes its file too
	}
}

// checkAccess checks a permission on an inode as the speculation sees it.
func (rs *readSet) checkAccess(ino fs.Ino, mask uint32) error {
	a, err := state.GetAttr(rs.of(ino), ino)
	if err != nil {
		return err
	}
	return state.Access(rs.of(ino), &a, rs.cred, mask)
}

// Propose implements fs.Meta. It applies the Tx to this view only.
func (s *speculation) Propose(ctx context.Context, tx *fs.Tx, _ fs.Wait) (fs.Result, error) {
	s.lock()
	defer s.unlock()
	try := *tx
	try.Session, try.Seq = s.svc.session().id, 0
	try.Time, try.Cred, try.Check, try.Chain = s.opts.Time, s.opts.Cred, true, s.opts.Chain
	if s.sealed == nil {
		s.noteOverwrites(try.Ops)
	}
	var delta *kv.Overlay
	capacity := s.svc.n.txCapacity()
	res, err := trackLocked(ctx, s, func(rs *readSet) (fs.Result, error) {
		rs.preconditions(try.Pre)
		for _, op := range try.Ops {
			rs.targets(op)
		}
		delta = kv.NewOverlay(rs.view)
		delta.SetLimit(txmemory.ChangeLimit(s.tx, capacity-txmemory.Copies*int64(s.changes.Size())))
		res, _, err := s.machine.Run(delta, &try)
		return res, err
	})
	if errors.Is(err, kv.ErrFull) {
		err = tooLargeForMemory(s.tx, capacity)
		s.endLocked(err)
	}
	if err != nil {
		return fs.Result{}, err
	}

	// The operations are committed long after the caller has reused its buffers.
	encoded := (&fs.Tx{Ops: tx.Ops}).Append(nil)
	d := fs.Decoder{B: encoded}
	var kept fs.Tx
	kept.Decode(&d)
	if d.Err != nil {
		return fs.Result{}, d.Err
	}
	delta.Flush(s.changes)
	s.tx.Ops = append(s.tx.Ops, kept.Ops...)
	s.opBytes += int64(len(encoded))
	return res, s.chargeLocked(ctx)
}

// preconditions adds the preconditions of an inner Tx, with the versions of the shared state. The
// inner Tx is checked against the private view, where an inode may have been changed or created.
func (rs *readSet) preconditions(list []fs.Pre) {
	for i := range list {
		switch p := &list[i]; p.Kind {
		case fs.PreVersion:
			rs.version(p.Ino)
		case fs.PreData:
			rs.data(p.Ino)
		case fs.PreEntry:
			rs.entry(p.Ino, p.Name)
		}
	}
}

// targets adds preconditions for the items that an operation writes.
func (rs *readSet) targets(op fs.Op) {
	switch o := op.(type) {
	case *fs.Create:
		rs.entry(o.Parent, o.Name)
	case *fs.Link:
		rs.entry(o.Parent, o.Name)
		rs.changed(o.Ino)
	case *fs.Unlink:
		rs.entry(o.Parent, o.Name)
	case *fs.Rename:
		rs.entry(o.Parent, o.Name)
		rs.entry(o.NewParent, o.NewName)
	case *fs.SetAttr:
		rs.changed(o.Ino)
	case *fs.SetXattr:
		rs.changed(o.Ino)
	case *fs.Commit:
		rs.changed(o.Ino)
	case *fs.Punch:
		rs.changed(o.Ino)
	case *fs.Clone:
		rs.version(o.Src)
		rs.data(o.Src)
		rs.changed(o.Dst)
	}
}

// changed adds a precondition for an inode that is written, if the set is strict.
func (rs *readSet) changed(ino fs.Ino) {
	if rs.strict {
		rs.version(ino)
	}
}
