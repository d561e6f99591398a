// Package unfold turns the event of a moved or opened folder into events for what is in it.
//
// An expansion leaves out what a later event reports. fs.Unfold cannot tell that in two cases, for
// which an Unfolder remembers the events that the queue has shown:
//
//   - A subfolder was opened to the function's owner later, as by chmod -R. Its own event covers
//     it, so the event that it has got from a folder above is dropped.
//   - Until history is started, the metadata does not record when a name entered a folder. The
//     Unfolder steps over the entries that were moved in later.
//
// If it has forgotten an event, files arrive twice; none is ever left out.
package unfold

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

const (
	batch    = 256     // entries that get their events in one Tx
	minMoves = 1 << 16 // how many of the latest moves are remembered at least
	// maxTries bounds the attempts that a change of the folder may fail, so that a busy one ends too.
	maxTries = 8
)

// A moveKey identifies a trigger, an inode and its new path. For an opened folder the path is "".
type moveKey [16]byte

// A stamp places an event in the order of changes.
type stamp struct {
	time         int64
	since, until fs.TxNum // see fs.Event
}

func stampOf(e *fs.Event) stamp { return stamp{e.Time, e.Since, e.Until} }

func (s stamp) before(other stamp) bool {
	if s.until == 0 && other.until == 0 {
		return s.time < other.time
	}
	return s.until < other.until
}

func keyOf(trigger string, ino fs.Ino, p string) moveKey {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%d\x00%s", trigger, uint64(ino), p))
	return moveKey(sum[:])
}

// An Unfolder expands folder events. It is safe for concurrent use.
type Unfolder struct {
	Meta  fs.Meta
	Clock func() int64 // ns since the Unix epoch

	mu           sync.Mutex
	moves, older map[moveKey]stamp // the latest of each
}

// Concerns reports whether a trigger gets folder events, so that its invocations are worth a Note.
func Concerns(t *fs.Trigger) bool {
	const expanded = fs.EventFolder | fs.EventUncovered | fs.EventRestricted
	return slices.ContainsFunc(t.On, func(m fs.Match) bool { return m.Events&expanded != 0 })
}

// ReportsRenames reports whether a trigger gets a rename event for each file in a moved folder.
func ReportsRenames(t *fs.Trigger) bool {
	const both = fs.EventFolder | fs.EventRename
	return slices.ContainsFunc(t.On, func(m fs.Match) bool { return m.Events&both == both })
}

// Note remembers an invocation if it reports a move, or a folder that has become visible. Call it
// before the invocation is handled.
func (u *Unfolder) Note(inv *fs.Invocation) {
	e := &inv.Event
	withoutContents := e.Mode&fs.ModeType == fs.ModeDir && e.Type != fs.EventFolder
	switch {
	case e.OldPath != "" && !withoutContents:
		u.remember(keyOf(inv.Trigger, e.Ino, e.Path), stamp{time: e.Time})
	case e.Type == fs.EventFolder && e.After == "":
		u.remember(keyOf(inv.Trigger, e.Ino, ""), stampOf(e))
	}
}

func (u *Unfolder) remember(key moveKey, s stamp) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if known := u.latestLocked(key); s.before(known) {
		s = known
	}
	if u.moves == nil || len(u.moves) == minMoves {
		u.older, u.moves = u.moves, make(map[moveKey]stamp)
	}
	u.moves[key] = s
}

func (u *Unfolder) latest(key moveKey) stamp {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.latestLocked(key)
}

func (u *Unfolder) latestLocked(key moveKey) stamp {
	if s, ok := u.moves[key]; ok {
		return s
	}
	return u.older[key]
}

// Step expands the next entries of a folder event of t. All invocations up to noted must have been
// given to Note. KindConflict if the event is no longer waiting.
func (u *Unfolder) Step(ctx context.Context, t *fs.Trigger, inv *fs.Invocation, noted fs.InvocationID) error {
	for try := 1; ; try++ {
		tx := &fs.Tx{Chain: inv.Event.Chain, Ops: []fs.Op{&fs.Unfold{ID: inv.ID, Entries: batch}}}
		// If the folder or the event is gone, fs.Unfold finds that too.
		if err := u.narrow(ctx, tx, t, inv, noted); err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
		if try == maxTries {
			tx.Pre = nil
		}
		tx.Time = u.Clock()
		_, err := u.Meta.Propose(ctx, tx, fs.Accepted)
		if fs.KindOf(err) != fs.KindConflict || tx.Pre == nil {
			return err
		}
	}
}

// narrow makes tx leave out what later events report.
func (u *Unfolder) narrow(ctx context.Context, tx *fs.Tx, t *fs.Trigger, inv *fs.Invocation,
	noted fs.InvocationID,
) error {
	dir, err := u.Meta.GetAttr(ctx, inv.Event.Ino)
	if err != nil {
		return err
	}
	tx.Pre = []fs.Pre{{Kind: fs.PreVersion, Ino: dir.Ino, Version: dir.Version}}
	opened, err := u.openedLater(ctx, t, inv, &dir, noted)
	switch {
	case err != nil:
		return err
	case opened:
		tx.Pre = nil
		tx.Ops = []fs.Op{&fs.Requeue{IDs: []fs.InvocationID{inv.ID}, Drop: true}}
		return nil
	case inv.Event.Until != 0 || dir.Ctime <= inv.Event.Time:
		return nil
	}
	return u.stepOver(ctx, tx, inv, &dir, noted)
}

// openedLater reports whether an event's folder has since become visible to the trigger, by an
// event that announces all the files that this one would.
func (u *Unfolder) openedLater(ctx context.Context, t *fs.Trigger, inv *fs.Invocation, dir *fs.Attr,
	noted fs.InvocationID,
) (bool, error) {
	of := &inv.Event
	restricted := slices.ContainsFunc(t.On, func(m fs.Match) bool { return m.Events&fs.EventRestricted != 0 })
	if !restricted || of.OldPath != "" && ReportsRenames(t) {
		return false, nil
	}
	if dir.Version != of.Version { // otherwise all of the folder's events precede this one
		if err := u.catchUp(ctx, inv.Trigger, noted); err != nil {
			return false, err
		}
	}
	opening := u.latest(keyOf(inv.Trigger, of.Ino, ""))
	return stampOf(of).before(opening) && opening.since <= of.Since, nil
}

// stepOver makes tx stop before the first entry that was moved in later, or step over such entries
// if they come first.
func (u *Unfolder) stepOver(ctx context.Context, tx *fs.Tx, inv *fs.Invocation, dir *fs.Attr,
	noted fs.InvocationID,
) error {
	of := inv.Event
	entries, err := u.Meta.ReadDir(ctx, dir.Ino, of.After, batch)
	changedSince := func(e fs.Dirent) bool { return e.Attr.Btime <= of.Time && e.Attr.Ctime > of.Time }
	if err != nil || !slices.ContainsFunc(entries, changedSince) {
		return err
	}
	if of.Path, err = u.Meta.Path(ctx, dir.Ino); err != nil {
		return err
	}
	if err := u.catchUp(ctx, inv.Trigger, noted); err != nil {
		return err
	}
	movedIn := func(e fs.Dirent) bool {
		at := u.latest(keyOf(inv.Trigger, e.Attr.Ino, path.Join(of.Path, e.Name))).time
		return of.Time < at && at <= e.Attr.Ctime // a later event stems from another folder's move
	}
	switch first := slices.IndexFunc(entries, movedIn); {
	case first < 0:
		return nil
	case first > 0:
		tx.Ops = []fs.Op{&fs.Unfold{ID: inv.ID, Entries: uint32(first)}}
		return nil
	}
	if _, err := u.Meta.Invocation(ctx, inv.ID); err != nil {
		return err
	}
	for i := 0; i < len(entries) && movedIn(entries[i]); i++ {
		of.After = entries[i].Name
	}
	tx.Ops = []fs.Op{&fs.Requeue{IDs: []fs.InvocationID{inv.ID}, Drop: true}, &fs.Enqueue{Trigger: inv.Trigger, Event: of}}
	return nil
}

// catchUp notes a trigger's invocations after noted. A listing may show a move before its event is
// committed, so an empty operation is committed first.
func (u *Unfolder) catchUp(ctx context.Context, trigger string, noted fs.InvocationID) error {
	barrier := &fs.Tx{Time: u.Clock(), Ops: []fs.Op{&fs.Requeue{Drop: true}}}
	if _, err := u.Meta.Propose(ctx, barrier, fs.Committed); err != nil {
		return err
	}
	for {
		page, err := u.Meta.Waiting(ctx, trigger, noted, batch, false)
		for i := range page {
			u.Note(&page[i])
			noted = page[i].ID
		}
		if err != nil || len(page) < batch {
			return err
		}
	}
}
