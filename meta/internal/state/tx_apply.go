package state

import (
	"errors"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Window is the size of a session's deduplication window: the number of Txs whose results are kept
// for retries.
const Window = 1024

// Effects summarizes an applied Tx for the node's background tasks and caches. A duplicate Tx has
// no effects.
type Effects struct {
	Changes  []fs.Change // each changed inode once, then each changed entry once
	Released []fs.Change // files that may have lost their last writer, which no cache needs to know
	Queued   int         // number of newly queued invocations
	Unqueued bool        // invocations left the queue without running
	Triggers bool        // a trigger was added, changed or removed
	Map      bool        // servers or placement groups changed
	Sessions bool        // a session was opened or closed
	Orphans  []fs.Ino    // inodes that lost their last link and are not yet deleted
	Dead     int         // number of stripes that lost their last reference
	Missing  int         // number of stripes with newly missing shards
	History  bool        // the mode of history was set, or a hold was released
	KeptFor  fs.TxNum    // a named snapshot for which the Tx made before-images, or 0
	Copied   int         // bytes of the before-images that it wrote

	Folders []fs.Invocation // the folder events that it queued
}

// Machine applies Txs. Its caches are fully determined by the contents of the view, so it can be
// used on different views in turn. It is not safe for concurrent use.
type Machine struct {
	// NoEvents disables events, for the private view of an optimistic transaction. The Tx that
	// finally commits the changes generates them.
	NoEvents bool
	// Shared, with NoEvents, is the state beneath the private view. The past is read from it,
	// because a private view keeps no before-images.
	Shared kv.Reader
	// Replay is for the Txs in the log of release 0.10.0 or earlier; see txContext.revised.
	Replay bool
	// Guard may refuse a Tx by the folders, given by their paths, that it changes. A leader must
	// set it while any folder event is pending.
	Guard func(changes func(folder string) bool) error
	// Overwritten reports whether a private view has replaced extents of a file. Moving data then
	// keeps the bounds of the file's extents, on which that view depends. A leader must set it.
	Overwritten func(fs.Ino) bool

	stepExtents int // replaces the constant, in tests
	triggers    matcher
	t           txn
}

// NewMachine returns a Machine.
func NewMachine() *Machine { return &Machine{} }

// Format creates an empty filesystem in an empty view. The root directory belongs to root and has
// mode 0755. It returns KindExists if the view is already formatted.
func Format(v kv.View, now int64) error {
	var c Counters
	if ok, err := load(v, []byte{tagCounters}, c.decode); err != nil || ok {
		if err == nil {
			err = fs.KindExists
		}
		return wrapErr("format", "", err)
	}
	c = Counters{
		NextIno: fs.RootIno + 1, NextStripe: 1, NextSession: 1, NextServer: 1, NextPG: 1, NextInvocation: 1,
		Inodes: 1, MapIndex: 1,
	}
	root := inode{Attr: fs.Attr{
		Ino: fs.RootIno, Parent: fs.RootIno, Mode: fs.ModeDir | 0o755, Nlink: 2, Size: dirSize,
		Atime: now, Mtime: now, Ctime: now, Btime: now, Version: 1, DataVersion: 1,
	}}
	v.Set([]byte{tagCounters}, c.append(nil))
	v.Set(key1(nil, tagInode, fs.RootIno), root.append(nil))
	return nil
}

// Apply applies a Tx to a view atomically: on error, nothing is changed. If the session's Tx was
// already applied, Apply returns the original result and no effects.
//
// Errors are of type *fs.Error. Besides those of the operations, there are KindConflict for a
// failed precondition, and KindStale for an unknown session or a Seq older than the window. An
// error that wraps kv.ErrIO is a storage failure, and KindCorrupt means a corrupt record. After
// either, the view is unchanged but must not be used further.
//
// Apply does not retain the Tx; it copies inline data and names.
func (m *Machine) Apply(v kv.View, tx *fs.Tx) (fs.Result, Effects, error) {
	o := kv.NewOverlay(v)
	res, eff, err := m.Run(o, tx)
	if err == nil {
		o.Flush(v)
	}
	return res, eff, err
}

// Run is like Apply, for a caller that provides an overlay for this Tx alone. After an error, the
// overlay holds partial changes and must be discarded. If the changes exceed its limit, the error
// wraps kv.ErrFull.
func (m *Machine) Run(v *kv.Overlay, tx *fs.Tx) (fs.Result, Effects, error) {
	t := m.start(v, tx)
	defer t.end()
	res, retried, err := t.run()
	if errors.Is(err, kv.ErrFull) || !v.Fits(0) {
		return fs.Result{}, Effects{}, fs.E("apply", fs.KindTooBig, "", kv.ErrFull)
	}
	if err != nil {
		return fs.Result{}, Effects{}, wrapErr("apply", "", err)
	}
	if retried {
		return res, Effects{}, nil
	}
	return res, t.eff, nil
}

// txn is the state of a Tx that is being applied. Changed records are held in decoded form and
// written at the end. For determinism, they are always visited in order of first use, never in map
// order.
type txn struct {
	txContext
	m *Machine
	// first holds the counters from the start of the Tx.
	first Counters

	inodes  table[fs.Ino, inode]
	stripes table[fs.StripeID, stripe]
	entries []fs.Change
	events  txEvents
	queue   txQueue
	undo    txUndo
	call    txCall
	closed  bool  // this Tx closed its own session
	climbed climb // for the rules of tokens

	unwanted fs.OpResult // scratch of a Tx without results

	journal journal
	changes []change // scratch of keepImages
	moved   int      // bytes that Reap, Trim and Purge have written or deleted

	reapedXattrs int // bytes
}

// start returns the Machine's txn, ready for a Tx. The caller must call end.
func (m *Machine) start(v *kv.Overlay, tx *fs.Tx) *txn {
	t := &m.t
	t.m = m
	t.v = v
	t.tx = tx
	t.replay = m.Replay
	t.queue = txQueue{txContext: &t.txContext, tree: t, m: &m.triggers, stats: t.queue.stats}
	t.events = txEvents{
		txContext: &t.txContext, tree: t, undo: &t.undo, triggers: &m.triggers, queue: &t.queue, list: t.events.list,
	}
	t.undo.txn = t
	return t
}

// changedNames returns the entries that the Tx has changed so far, in order.
func (t *txn) changedNames() []fs.Change { return t.entries }

// maxScratch is how many items a list may have room for, and still serve the next Tx.
const maxScratch = 1024

// end releases all references to the Tx, and any scratch buffer that grew large.
func (t *txn) end() {
	keep := txn{txContext: txContext{key: t.key, buf: t.buf}, entries: t.entries[:0]}
	keep.events.list = t.events.list[:0]
	if cap(t.entries) > maxScratch {
		keep.entries = nil
	}
	if cap(t.changes) <= maxScratch {
		clear(t.changes)
		keep.changes = t.changes[:0]
	}
	keep.inodes = t.inodes.reset()
	keep.stripes = t.stripes.reset()
	keep.queue.stats = t.queue.stats.reset()
	if cap(keep.buf) > 1<<20 {
		keep.buf = nil
	}
	clear(t.entries)
	clear(t.events.list)
	*t = keep
}

func (t *txn) run() (res fs.Result, retried bool, err error) {
	if ok, err := load(t.v, []byte{tagCounters}, t.c.decode); err != nil || !ok {
		if err == nil {
			err = fs.Errorf("", fs.KindCorrupt, "", "the view is not formatted")
		}
		return res, false, err
	}
	// the view does not know of IDs reserved since it was created; the final commit checks them
	if t.m.NoEvents {
		t.c.NextIno, t.c.NextStripe = maxIno, math.MaxUint64
	}
	t.begin()
	if res, retried, err = t.retry(); err != nil || retried {
		return res, retried, err
	}
	if err := t.preconditions(); err != nil {
		return res, false, err
	}
	if err := t.m.triggers.refresh(t.v, t.c.Epoch, t.m.NoEvents); err != nil {
		return res, false, err
	}
	if t.hasResults() {
		res.Ops = make([]fs.OpResult, len(t.tx.Ops))
	}
	if err := t.applyAll(&res); err != nil {
		return res, false, err
	}
	if err := t.guard(); err != nil {
		return res, false, err
	}
	return res, false, t.finish(&res)
}

// maxCallResults is the number of operations above which the Tx of a call has no results.
const maxCallResults = 1024

// hasResults reports whether the Tx gets a result for each operation. A call has had them from its
// speculation, and for a large one they would take more memory and log than its changes. Nothing
// reads them.
func (t *txn) hasResults() bool {
	ops := t.tx.Ops
	if len(ops) <= maxCallResults {
		return true
	}
	_, isCall := ops[len(ops)-1].(*fs.Ack)
	return !isCall
}

// applyAll executes the operations, and records the use.
func (t *txn) applyAll(res *fs.Result) error {
	if closed, err := t.closeOutside(); err != nil || closed {
		return err
	}
	if err := t.checkFolder(); err != nil {
		return err
	}
	if err := t.findInputs(); err != nil {
		return err
	}
	for i, op := range t.tx.Ops {
		r := &t.unwanted
		if res.Ops != nil {
			r = &res.Ops[i]
		}
		if err := t.apply(op, r); err != nil {
			return wrapErr(describe(op), "", err)
		}
	}
	if err := t.settleMarks(); err != nil {
		return err
	}
	return t.recordUse(res)
}

// begin starts a Tx whose counters have been loaded.
func (t *txn) begin() {
	t.first = t.c
	if t.c.History.Mode != fs.HistoryNever && !t.m.NoEvents {
		t.num = t.c.History.TxNum + 1
		t.journal.wanted = t.c.History.Mode == fs.HistoryOn && slices.ContainsFunc(t.tx.Ops, isUndoableCall)
	}
	if t.num != 0 && len(t.tx.Ops) > maxScratch {
		t.reserveForNames()
	}
}

// reserveForNames sizes the lists that a large Tx fills. Growing them takes five times the memory.
func (t *txn) reserveForNames() {
	names := 0
	for _, op := range t.tx.Ops {
		switch op.(type) {
		case *fs.Create, *fs.Link, *fs.Unlink, *fs.Rename:
			names++
		}
	}
	t.journal.steps = make([]notedStep, 0, names)
	t.entries = make([]fs.Change, 0, names)
}

// retry validates the session. If the Tx was already applied, it returns the original result and
// true.
func (t *txn) retry() (fs.Result, bool, error) {
	if t.tx.Session == 0 {
		return fs.Result{}, false, nil
	}
	t.key = key1(t.key[:0], tagSession, t.tx.Session)
	if _, ok, err := t.v.Get(t.key); err != nil {
		return fs.Result{}, false, storage(err)
	} else if !ok {
		return fs.Result{}, false, fs.Errorf("", fs.KindStale, "", "session %d has ended", t.tx.Session)
	}
	if t.tx.Seq == 0 {
		return fs.Result{}, false, nil
	}
	t.key = keyDone(t.key[:0], t.tx.Session, t.tx.Seq)
	v, ok, err := t.v.Get(t.key)
	if err != nil {
		return fs.Result{}, false, storage(err)
	}
	if !ok {
		return fs.Result{}, false, nil
	}
	d := fs.Decoder{B: v}
	switch seq := fs.Seq(d.Uint()); {
	case d.Err == nil && seq < t.tx.Seq:
		return fs.Result{}, false, nil
	case d.Err == nil && seq > t.tx.Seq:
		return fs.Result{}, false, fs.Errorf("", fs.KindStale, "", "sequence %d is older than the deduplication window",
			t.tx.Seq)
	}
	var x done
	err = parse(t.key, v, x.decode)
	return x.Result, true, err
}

func (t *txn) preconditions() error {
	for i := range t.tx.Pre {
		p := &t.tx.Pre[i]
		holds, err := t.holds(p)
		if err != nil {
			return err
		}
		if !holds {
			return fs.Errorf("precondition", fs.KindConflict, p.Name, "inode %d has changed since it was read", p.Ino)
		}
	}
	return nil
}

func (t *txn) holds(p *fs.Pre) (bool, error) {
	if hidden, err := t.isHidden(p.Ino); err != nil || hidden {
		return false, err
	}
	if p.Ino.IsPast() {
		return true, nil
	}
	if p.Kind == fs.PreEntry {
		e, ok, err := t.entry(p.Ino, p.Name)
		if err != nil || !ok {
			return p.Child == 0, err
		}
		return e.Ino == p.Child, nil
	}
	n, err := t.inode(p.Ino)
	if err == fs.KindNotFound {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	switch p.Kind {
	case fs.PreVersion:
		return n.Version == p.Version, nil
	case fs.PreData:
		return n.DataVersion == p.Version, nil
	}
	return false, invalid("unknown precondition %d", p.Kind)
}

// apply executes one operation. If the Tx asks for permission checks, service operations require
// root, except for those that a function's Tx needs.
func (t *txn) apply(op fs.Op, r *fs.OpResult) error {
	if err := t.checkWithin(op); err != nil {
		return err
	}
	switch op := op.(type) {
	case *fs.Create:
		return t.create(op, r)
	case *fs.Link:
		return t.link(op, r)
	case *fs.Unlink:
		return t.unlink(op, r)
	case *fs.Rename:
		return t.rename(op, r)
	case *fs.SetAttr:
		return t.setAttr(op, r)
	case *fs.SetXattr:
		return t.setXattr(op, r)
	case *fs.Commit:
		if t.tx.Within != 0 {
			return t.commitWithin(op, r)
		}
		return t.commit(op, r)
	case *fs.Punch:
		return t.punch(op, r)
	case *fs.Clone:
		return t.clone(op, r)
	case *fs.Publish, *fs.Imply, *fs.Prune:
		return t.applyToObject(op, r)
	case *fs.Alloc:
		return t.alloc(op, r)
	case *fs.OpenSession:
		return t.openSession(op, r)
	case *fs.Ack:
		return t.ack(op)
	case *fs.Fail:
		return t.queue.fail(op)
	}
	if err := t.mayAdmin(); err != nil {
		return err
	}
	return t.administer(op, r)
}

func (t *txn) administer(op fs.Op, r *fs.OpResult) error {
	switch op := op.(type) {
	case *fs.Relocate:
		return t.relocate(op, r)
	case *fs.Move:
		return t.move(op, r)
	case *fs.Upgrade:
		return t.upgrade(r)
	case *fs.Reap:
		return t.reap(op, r)
	case *fs.Forget:
		return t.forget(op)
	case *fs.Missing:
		return t.missing(op)
	case *fs.Locate:
		return t.locateStripe(op)
	case *fs.CloseSession:
		return t.closeSession(op)
	case *fs.PutServer:
		return t.putServer(op, r)
	case *fs.PutPG:
		return t.putPG(op, r)
	case *fs.PutTrigger:
		return t.queue.putTrigger(op)
	case *fs.SetTrigger:
		return t.setTrigger(op)
	case *fs.DropTrigger:
		return t.dropTrigger(op)
	case *fs.Revoke:
		return t.queue.revoke(op)
	case *fs.Requeue:
		return t.requeue(op, r)
	case *fs.Enqueue:
		return t.enqueueOp(op, r)
	case *fs.Unfold:
		return t.events.unfold(op)
	case *fs.Begin:
		return t.beginTerm(op)
	case *fs.PutMember:
		return t.putMember(op)
	case *fs.DropMember:
		return t.dropMember(op)
	case *fs.PutNote:
		return t.putNote(op)
	case *fs.SetHistory:
		return t.setHistory(op)
	case *fs.Snapshot:
		return t.snapshot(op, r)
	case *fs.Release:
		return t.releaseHold(op.Hold)
	case *fs.Trim:
		return t.trim(op, r)
	case *fs.Undo:
		return t.undo.execute(op, r)
	case *fs.Purge:
		return t.purge(op, r)
	case *fs.SetQuota:
		return t.setQuota(op, r)
	case *fs.AddUsage:
		return t.addUsage(op)
	}
	return fs.KindUnsupported
}

// describe returns the name of an operation for error messages.
func describe(op fs.Op) string {
	switch op.(type) {
	case *fs.Create:
		return "create"
	case *fs.Link, *fs.Publish:
		return "link"
	case *fs.Unlink, *fs.Prune:
		return "unlink"
	case *fs.Rename:
		return "rename"
	case *fs.SetAttr, *fs.Imply:
		return "setattr"
	case *fs.SetXattr:
		return "setxattr"
	case *fs.Commit:
		return "commit"
	case *fs.Punch:
		return "punch"
	case *fs.Clone:
		return "clone"
	case *fs.Relocate:
		return "relocate"
	case *fs.Move:
		return "move"
	case *fs.Upgrade:
		return "upgrade"
	case *fs.Reap:
		return "reap"
	case *fs.Alloc:
		return "alloc"
	case *fs.PutServer:
		return "put server"
	case *fs.PutPG:
		return "put placement group"
	case *fs.PutTrigger, *fs.SetTrigger, *fs.DropTrigger, *fs.Revoke:
		return "trigger"
	case *fs.Enqueue:
		return "enqueue"
	case *fs.Unfold:
		return "unfold"
	case *fs.Begin:
		return "begin"
	case *fs.PutMember, *fs.DropMember:
		return "member"
	case *fs.PutNote:
		return "note"
	case *fs.Ack:
		return "ack"
	case *fs.Fail:
		return "fail"
	case *fs.SetHistory, *fs.Release, *fs.Trim, *fs.Purge:
		return "history"
	case *fs.Snapshot:
		return "snapshot"
	case *fs.Undo:
		return "undo"
	case *fs.SetQuota, *fs.AddUsage:
		return "quota"
	}
	return "apply"
}

// finish writes the changed records and stores the result for deduplication.
func (t *txn) finish(res *fs.Result) error {
	if err := t.events.finish(); err != nil {
		return err
	}
	if err := t.events.noteOpenWrites(t.inodes.list); err != nil {
		return err
	}
	t.noteUnfolded()
	if err := t.undo.writeUndoRecord(); err != nil {
		return err
	}
	t.flushInodes()
	if err := t.forgetOpeners(); err != nil {
		return err
	}
	if err := t.chargeQuotas(); err != nil {
		return err
	}
	t.announceQuotas(res)
	if err := t.keepImages(); err != nil {
		return err
	}
	t.flushStripes()
	if err := t.indexStripes(); err != nil {
		return err
	}
	t.queue.flush()
	if t.c != t.first {
		t.set(append(t.key[:0], tagCounters), t.c.append(t.buf[:0]))
	}
	if t.tx.Session != 0 && t.tx.Seq != 0 && !t.closed {
		x := done{Seq: t.tx.Seq, Result: *res}
		t.set(keyDone(t.key[:0], t.tx.Session, t.tx.Seq), x.append(t.buf[:0]))
	}
	return nil
}

// flushInodes writes the changed inodes and adds them to the effects.
func (t *txn) flushInodes() {
	if all := len(t.inodes.list) + len(t.entries); all > maxScratch {
		t.eff.Changes = slices.Grow(t.eff.Changes, all)
	}
	for _, n := range t.inodes.list {
		if n.gone {
			t.remove(key1(t.key[:0], tagInode, n.Ino))
		} else if n.dirty && t.num != 0 && n.keepsBirth() {
			t.v.Set(key1(t.key[:0], tagInode, n.Ino), fs.AppendUint(n.append(t.buf[:0]), n.born))
		} else if n.dirty {
			t.set(key1(t.key[:0], tagInode, n.Ino), n.append(t.buf[:0]))
		}
		if n.changed || n.gone {
			t.eff.Changes = append(t.eff.Changes, fs.Change{Ino: n.Ino, Data: n.data})
		}
		if n.orphaned && n.Nlink == 0 && !n.gone {
			t.eff.Orphans = append(t.eff.Orphans, n.Ino)
		}
	}
	t.eff.Changes = append(t.eff.Changes, t.entries...)
}
