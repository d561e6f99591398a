package session

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
)

// Note says what a Tx is for. It is recorded with the Tx.
type Note struct {
	Request uint64 // the request whose effect it is, or 0
	// The Tx commits the deferred attributes of File, and its buffers up to the ID Through.
	File    fs.Ino
	Through uint64
}

func (n Note) append(b []byte) []byte {
	b = fs.AppendUint(b, n.Request)
	b = fs.AppendUint(b, n.File)
	return fs.AppendUint(b, n.Through)
}

func decodeNote(d *fs.Decoder) Note {
	return Note{Request: d.Uint(), File: fs.Ino(d.Uint()), Through: d.Uint()}
}

type noteKey struct{}

// WithNote returns a context whose Txs have the note.
func WithNote(ctx context.Context, n Note) context.Context {
	return context.WithValue(ctx, noteKey{}, n)
}

// NoteOf returns the note of a context, or the zero Note.
func NoteOf(ctx context.Context) Note {
	n, _ := ctx.Value(noteKey{}).(Note)
	return n
}

// Files is the part of the kept memory that depends on the session.
type Files interface {
	// Applied records the consequences of a Tx. If the process dies before Propose has returned,
	// the successor may call it again.
	Applied(*fs.Tx, *fs.Result, Note)
	// Lose records that a file's open handles must fail, and Lost reports that.
	Lose(fs.Ino)
	Lost(fs.Ino) bool
}

// keptSession is a session that the next process can resume. A Tx must be recorded with its Seq
// before it is sent, so no lower layer may assign one.
type keptSession struct {
	*reconnecting
	files      Files
	journal    journal
	confirming atomic.Bool

	allocToken chan struct{} // holds a token unless Alloc is running; guards ids
	ids        struct {
		session fs.SessionID
		ino     fs.Ino
		stripe  fs.StripeID
		left    int
	}
}

// errFrozen refuses a change that the next process would not know of.
var errFrozen = fs.Errorf("session", fs.KindCanceled, "", "it is left to the next process")

func newKept(r *reconnecting, m *kept.Memory, files Files) *keptSession {
	k := &keptSession{reconnecting: r, files: files, allocToken: make(chan struct{}, 1)}
	k.allocToken <- struct{}{}
	k.journal.memory = m
	r.locks.kept = &lockRecords{memory: m, byOwner: map[fs.Lock]*kept.Cell{}, losses: map[fs.Lock]*kept.Cell{}}
	return k
}

// Keep records an unused session from Open in m. The caller must use only the result.
func Keep(ctx context.Context, s fs.Meta, m *kept.Memory, files Files) (fs.Meta, error) {
	st, err := s.Status(ctx)
	if err != nil {
		return nil, err
	}
	k := newKept(s.(*reconnecting), m, files)
	k.journal.identity = identity{system: st.System, generation: st.Generation}
	k.journal.follow(k.session())
	return k, nil
}

// Propose implements fs.Meta.
func (k *keptSession) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	return untilAdmitted(ctx, tx, func() (fs.Result, error) { return k.proposeRecorded(ctx, tx, wait) })
}

// proposeRecorded makes one attempt of Propose, during which the Tx is in the journal.
func (k *keptSession) proposeRecorded(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	note, earlier := NoteOf(ctx), k.journal.mark()
	var r *txRecord
	res, err := k.propose(ctx, tx, wait, func(s fs.Meta) (err error) {
		if tx.Seq == 0 {
			tx.Session = s.Session()
			r, err = k.record(ctx, tx, note)
		}
		return err
	})
	if err != nil {
		k.journal.remove(r)
		if k.journal.memory.Frozen() { // the record may have stayed, so the Tx is undecided
			return res, errFrozen
		}
		return res, err
	}
	k.files.Applied(tx, &res, note)
	if isCommitted(&res, wait) {
		k.journal.confirm(earlier, r)
	} else if r != nil {
		k.journal.accept(r)
	}
	return res, nil
}

// record adds a Tx to the journal, once that has room.
func (k *keptSession) record(ctx context.Context, tx *fs.Tx, note Note) (*txRecord, error) {
	k.journal.follow(k.session())
	for pause := time.Duration(0); ; pause = time.Millisecond { // the oldest Tx may be in flight
		r, span := k.journal.add(tx, note)
		if k.journal.memory.Frozen() {
			return r, errFrozen
		}
		if r != nil {
			if span >= confirmSpan && !k.confirming.Swap(true) {
				go k.confirmInBackground()
			}
			return r, nil
		}
		if err := k.confirmAll(ctx); err != nil {
			return nil, err
		}
		if err := fs.Sleep(ctx, pause); err != nil {
			return nil, err
		}
	}
}

func (k *keptSession) confirmInBackground() {
	defer k.confirming.Store(false)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_ = k.confirmAll(ctx) // the records stay, and the next Tx tries again
}

// confirmAll is like Sync, but leaves it to that to report a loss.
func (k *keptSession) confirmAll(ctx context.Context) error {
	mark := k.journal.mark()
	err := k.awaitCommits(ctx)
	if err == nil {
		k.journal.confirm(mark, nil)
	}
	return err
}

// KeepAlive implements fs.Meta.
func (k *keptSession) KeepAlive(ctx context.Context, released []fs.Orphan) ([]fs.Orphan, error) {
	mark := k.journal.mark()
	orphans, err := k.reconnecting.KeepAlive(ctx, released)
	if err == nil {
		k.journal.follow(k.session())
		k.journal.confirm(mark, nil)
	}
	return orphans, err
}

// allocBlock is how many inode numbers and stripe IDs are reserved at once.
const allocBlock = fs.MaxScopedAlloc

// Alloc implements fs.Meta.
func (k *keptSession) Alloc(ctx context.Context) (fs.Ino, fs.StripeID, error) {
	select {
	case <-k.allocToken:
	case <-ctx.Done():
		return 0, 0, fs.E("alloc", fs.KindOf(ctx.Err()), "", ctx.Err())
	}
	defer func() { k.allocToken <- struct{}{} }()
	ids := &k.ids
	if ids.left == 0 || ids.session != k.Session() {
		tx := &fs.Tx{Ops: []fs.Op{&fs.Alloc{Inos: allocBlock, Stripes: allocBlock}}}
		res, err := k.Propose(WithNote(ctx, Note{}), tx, fs.Committed)
		if err != nil {
			return 0, 0, err
		}
		ids.ino, ids.stripe = fs.Ino(res.Ops[0].ID), fs.StripeID(res.Ops[0].ID2)
		ids.session, ids.left = tx.Session, allocBlock
	}
	ino, stripe := ids.ino, ids.stripe
	ids.ino, ids.stripe, ids.left = ino+1, stripe+1, ids.left-1
	return ino, stripe, nil
}

// Speculate implements fs.Meta. It returns nil, because a speculation would assign Seqs.
func (k *keptSession) Speculate(fs.SpeculateOptions) fs.Speculation { return nil }
