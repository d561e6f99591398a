package usage

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// flushEvery is how often a Meter stores what it has counted, and rereads the folders.
const flushEvery = 2 * time.Second

// maxCounted bounds the rows in memory. Beyond it, use counts as without a folder.
const maxCounted = 20_000

// A Meter counts the usage that one node sees. The zero value counts nothing until Run has found a
// function that asks. It is safe for concurrent use.
type Meter struct {
	roots atomic.Pointer[[]string] // the folders that functions ask about, deepest first

	mu      sync.Mutex // leaf
	counted tally      // by folders that may not exist
	written map[place]int64
}

// A place is where bytes were written: a folder and the owner of the file, or else just the file.
type place struct {
	dir, file fs.Ino
	owner     uint32
}

// Wanted reports whether any function asks for usage.
func (m *Meter) Wanted() bool {
	roots := m.roots.Load()
	return roots != nil && len(*roots) > 0
}

// Add counts some usage at a clean path, which need not exist, or at none if that is empty.
func (m *Meter) Add(at string, u wake.Usage) {
	if !m.Wanted() {
		return
	}
	if at != "" {
		roots := *m.roots.Load()
		i := slices.IndexFunc(roots, func(root string) bool { return script.Within(at, root) })
		if i < 0 {
			return
		}
		u.Folder = topFolder(roots[i], at)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.counted == nil {
		m.counted = make(tally)
	}
	if _, known := m.counted[accountOf(&u)]; !known && len(m.counted) >= maxCounted {
		u.Folder = ""
	}
	m.counted.add(u)
}

// AddWrites counts the bytes that a Tx has given to files. The leader calls it once for each Tx.
// What is written to a file without a name counts when the file gets one.
func (m *Meter) AddWrites(tx *fs.Tx, res *fs.Result) {
	if !m.Wanted() {
		return
	}

	for i, op := range tx.Ops {
		var a fs.Attr // unknown in a large call
		if i < len(res.Ops) {
			a = res.Ops[i].Attr
		}

		at, bytes := place{dir: a.Parent, owner: a.UID}, int64(0)
		switch op := op.(type) {
		case *fs.Commit:
			at.file = op.Ino
			for j := range op.Extents {
				bytes += op.Extents[j].Len
			}
		case *fs.Clone:
			at.file, bytes = op.Dst, op.Len
		case *fs.Link, *fs.Publish:
			if a.Nlink == 1 {
				bytes = a.Used
			}
		}

		if a.Ino != 0 {
			at.file = 0
		}
		if bytes > 0 && (a.Ino == 0 || a.Nlink > 0) {
			m.addWritten(at, bytes)
		}
	}
}

func (m *Meter) addWritten(at place, bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.written == nil {
		m.written = make(map[place]int64)
	}
	if _, known := m.written[at]; known || len(m.written) < 10*maxCounted {
		m.written[at] += bytes
	}
}

// Want sets the folders that functions ask about, for all nodes. Only the leader calls it.
func (m *Meter) Want(ctx context.Context, meta fs.Meta, now int64, folders []string) error {
	slices.Sort(folders)
	var note []byte
	for _, folder := range slices.Compact(folders) {
		note = append(append(note, folder...), 0)
	}
	if roots := m.roots.Load(); roots != nil && slices.Equal(*roots, rootsOf(note)) {
		return nil
	}

	old, err := meta.Note(ctx, foldersNote)
	if err == nil && string(old) != string(note) {
		_, err = meta.Propose(ctx, &fs.Tx{Time: now, Ops: []fs.Op{&fs.PutNote{Name: foldersNote, Value: note, Old: old}}}, fs.Committed)
	}
	if err == nil {
		m.roots.Store(new(rootsOf(note)))
	}
	return err
}

func rootsOf(note []byte) []string {
	roots := strings.FieldsFunc(string(note), func(r rune) bool { return r == 0 })
	slices.Reverse(roots) // a folder sorts before those below it
	return roots
}

// Run stores what is counted, until ctx is canceled.
func (m *Meter) Run(ctx context.Context, meta fs.Meta, clock func() int64, log *slog.Logger) {
	w := writer{Meter: m, meta: meta, clock: clock, id: rand.Uint64()}
	for failing := false; ; {
		err := w.flush(ctx)
		if err != nil && !failing && ctx.Err() == nil && m.Wanted() {
			log.Warn("cannot store the usage that functions ask for; retrying", "err", err)
		}
		failing = err != nil

		if fs.Sleep(ctx, flushEvery) != nil {
			break
		}
	}

	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	if err := w.store(last); err != nil {
		log.Warn("the last seconds of usage are not counted", "err", err)
	}
}

// A writer adds what its Meter has counted to the totals.
type writer struct {
	*Meter
	meta  fs.Meta
	clock func() int64
	id    uint64

	batch   uint64         // the number of the one in pending
	pending map[slot]tally // the parts of it that are not known to be stored
	expired int64          // the hour in which it has last deleted old totals
}

func (w *writer) flush(ctx context.Context) error {
	before := w.roots.Load()
	note, err := w.meta.Note(ctx, foldersNote)
	if err != nil {
		return err
	}
	w.roots.CompareAndSwap(before, new(rootsOf(note))) // unless Want was faster

	if now := w.clock(); w.Wanted() && hourOf(now) != w.expired {
		if err := expire(ctx, w.meta, now); err != nil {
			return err
		}
		w.expired = hourOf(now)
	}
	return w.store(ctx)
}

// store completes the pending batch, and then stores what has been counted since.
func (w *writer) store(ctx context.Context) error {
	if err := w.storePending(ctx); err != nil {
		return err
	}
	return errors.Join(w.nextBatch(ctx), w.storePending(ctx))
}

// nextBatch makes a batch of what has been counted. What it cannot place stays in the Meter.
func (w *writer) nextBatch(ctx context.Context) (failed error) {
	w.mu.Lock()
	written := w.written
	w.written = nil
	w.mu.Unlock()
	for at, bytes := range written {
		if failed == nil {
			failed = w.placeWritten(ctx, at, bytes)
		}
		if failed != nil {
			w.addWritten(at, bytes)
		}
	}

	w.mu.Lock()
	counted := w.counted
	w.counted = nil
	w.mu.Unlock()

	w.batch++
	w.pending = make(map[slot]tally)
	for _, u := range counted {
		if failed == nil {
			failed = w.placeCounted(ctx, u)
		}
		if failed != nil {
			w.Add(u.Folder, u)
		}
	}
	return failed
}

// placeWritten counts written bytes for the path of their place, unless that is gone.
func (w *writer) placeWritten(ctx context.Context, at place, bytes int64) error {
	if at.file != 0 {
		a, err := w.meta.GetAttr(ctx, at.file)
		if err != nil {
			return unlessGone(err)
		}
		at = place{dir: a.Parent, owner: a.UID}
	}

	dir, err := w.meta.Path(ctx, at.dir)
	if err == nil && dir != "" && !script.Within(dir, fs.UploadDir) {
		w.Add(dir, wake.Usage{Owner: at.owner, Service: wake.ServiceFiles, Written: bytes})
	}
	return unlessGone(err)
}

// placeCounted adds a row to the batch. A request may name any path, so one that is no folder
// counts for the folder above it.
func (w *writer) placeCounted(ctx context.Context, u wake.Usage) error {
	if u.Folder != "" {
		a, err := resolve(ctx, w.meta, u.Folder)
		if unlessGone(err) != nil {
			return err
		}
		if !a.IsDir() {
			u.Folder = path.Dir(u.Folder)
		}
	}

	s := slotOf(hourOf(w.clock()), u.Folder)
	if w.pending[s] == nil {
		w.pending[s] = make(tally)
	}
	w.pending[s].add(u)
	return nil
}

func (w *writer) storePending(ctx context.Context) error {
	for s, rows := range w.pending {
		err := w.addTo(ctx, s, rows)
		for fs.KindOf(err) == fs.KindConflict { // another node was first
			err = w.addTo(ctx, s, rows)
		}
		if err != nil {
			return err
		}
		delete(w.pending, s)
	}
	return nil
}

// addTo adds rows to a note, unless it has this batch already.
func (w *writer) addTo(ctx context.Context, s slot, rows tally) error {
	note, err := w.meta.Note(ctx, s.note())
	if err != nil {
		return err
	}
	t, err := decodeTotals(note)
	if err != nil || t.added[w.id] == w.batch {
		return err
	}

	t.added[w.id] = w.batch
	size := len(note)
	for at, u := range rows {
		if _, known := t.rows[at]; !known && size >= maxNote {
			u.Folder = ""
		} else if !known {
			size += len(u.Folder) + 32
		}
		t.rows.add(u)
	}

	op := &fs.PutNote{Name: s.note(), Value: t.encode(), Old: note}
	_, err = w.meta.Propose(ctx, &fs.Tx{Time: w.clock(), Ops: []fs.Op{op}}, fs.Committed)
	return err
}
