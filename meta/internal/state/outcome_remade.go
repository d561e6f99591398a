package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	pathglob "github.com/wakefs/wakefs/fs/glob"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A converter runs again when its file is renamed, and its result is then a new file. This file
// extends the rule of outcome_once.go to such a result. A call whose effects add up leaves an entry
// with each source from which its file descends (fs.Ancestor.Source). A result that a second call
// has made from the same content is then a repetition.

// sourceOf implements fs.Ancestor.Source for an event of a single file. w may be nil.
func (w *subscriber) sourceOf(inv *fs.Invocation) fs.Content {
	if w == nil || !mayBeRepetition(inv) || isSelfCaused(inv) || w.followsNames(inv.Event.Path) {
		return fs.Content{}
	}
	return fs.Content{Ino: inv.Event.Ino, Version: inv.Announced.Content}
}

// withSources returns the descent of an event at a path as it is, if the path stands for the file
// of the call alone. Otherwise it may have news from elsewhere, as an index has, or a folder that
// many calls fill.
func (ev *txEvents) withSources(line []fs.Ancestor, p string) []fs.Ancestor {
	if !slices.ContainsFunc(line, hasSource) {
		return line
	}

	if pathglob.IsNamedAfter(p, line[len(line)-1].Path) || (ev.part == 0 && !ev.mayHaveListed()) {
		return line
	}
	return withoutSources(line)
}

// mayHaveListed reports whether the Tx depends on all entries of a folder, or on an inode that
// cannot be read.
func (ev *txEvents) mayHaveListed() bool {
	d := &ev.descent
	if d.listed == nil {
		d.listed = new(slices.ContainsFunc(ev.tx.Pre, func(pre fs.Pre) bool {
			if pre.Kind != fs.PreVersion {
				return false
			}
			n, err := getInode(ev.v.Base(), pre.Ino)
			return err != nil || n.IsDir()
		}))
	}
	return *d.listed
}

func withoutSources(line []fs.Ancestor) []fs.Ancestor {
	line = slices.Clone(line)
	for i := range line {
		if hasSource(line[i]) {
			line[i].Source, line[i].Overlaps = fs.Content{}, false
		}
	}
	return line
}

// lastSourceEntry returns the entry that a function has left with any content of the source of an
// ancestor, or nil.
func lastSourceEntry(r kv.Reader, id ledgerID, a *fs.Ancestor) (*outcome, error) {
	list, err := getOutcomes(r, a.Source.Ino)
	at := slices.IndexFunc(list, func(o outcome) bool { return o.ledger == id.sources() && o.link == hashOf(0, a.Trigger) })
	if err != nil || at < 0 {
		return nil, err
	}
	return &list[at], nil
}

// sourceEntry is lastSourceEntry for the ancestor's own content, and a call that still counts.
func sourceEntry(r kv.Reader, id ledgerID, a *fs.Ancestor) (*outcome, error) {
	last, err := lastSourceEntry(r, id, a)
	if last == nil || last.covers != a.Source.Version {
		return nil, err
	}

	if call, err := unlessUndone(r, last.call); call == 0 {
		return nil, err
	}
	return last, nil
}

// unlessUndone returns a call, or 0 if it has been undone. An undo marks only the records of the
// call's own file.
func unlessUndone(r kv.Reader, call fs.InvocationID) (fs.InvocationID, error) {
	h, err := RecordOfCall(r, call)
	if fs.KindOf(err) == fs.KindNotFound || (err == nil && h.UndoneBy == 0) {
		return call, nil
	}
	return 0, err
}

// recordSources is for a call whose effects add up. version is the beginning of its function's.
func (t *txn) recordSources(s *stats, inv *fs.Invocation, version string) error {
	for _, a := range inv.Descent {
		n, err := t.queue.fileOf(&fs.Event{Ino: a.Source.Ino})
		if err != nil {
			return err
		}
		if n == nil {
			continue
		}

		known, err := sourceEntry(t.v, s.id, &a)
		if known == nil && err == nil {
			err = t.queue.putBeside(n, outcome{ // as an open entry, it gives the source no state
				ledger: s.id.sources(), link: hashOf(0, a.Trigger), verdict: verdictOpen,
				call: inv.ID, version: version, covers: a.Source.Version, madeBy: a.ID,
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func hasSource(a fs.Ancestor) bool { return a.Source.Ino != 0 }

// remade returns the call that has handled an earlier result of the source of the arrival of n, or
// 0. A pair is judged by its parts.
func (w *subscriber) remade(r kv.Reader, id ledgerID, inv *fs.Invocation, n *inode) (fs.InvocationID, error) {
	e := &inv.Event
	isAsAnnounced := n.Ino == e.Ino && (n.IsDir() || n.DataVersion <= e.Version)
	if !isAsAnnounced || len(w.needs) > 0 || isSelfCaused(inv) || (w.followsNames(e.Path) && !w.once) {
		return 0, nil
	}

	for _, a := range inv.Descent {
		if !hasSource(a) {
			continue
		}
		known, err := sourceEntry(r, id, &a)
		if err != nil {
			return 0, err
		}
		if known != nil && known.madeBy != a.ID {
			return known.call, nil
		}
	}
	return 0, nil
}
