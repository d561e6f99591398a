package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Nothing runs again by itself, so a unit's own result is outdated once another function has made
// the results of its parts anew, as in a pass. The unit is then missing. That applies only to the
// functions whose results the calls for such units have read (ledger.fedBy).

// A call for a unit looks at up to sampledReads of the files that it has read, and its ledger
// remembers the last maxFedBy functions.
const (
	sampledReads = 256
	maxFedBy     = 16
)

// noteFeeders records whose results the call for a unit has read.
func (t *txn) noteFeeders(s *stats) error {
	read := slices.DeleteFunc(slices.Clone(t.tx.Pre), func(p fs.Pre) bool { return p.Kind != fs.PreData })
	for i := 0; i < len(read); i += 1 + len(read)/sampledReads {
		n, err := getInode(t.v.Base(), read[i].Ino)
		if err == fs.KindNotFound {
			continue
		}
		if err != nil {
			return err
		}

		maker := hashOf(0, n.Origin.Trigger)
		if n.Origin.Trigger != "" && n.Origin.Trigger != s.name && !slices.Contains(s.fedBy[:], maker) {
			copy(s.fedBy[1:], s.fedBy[:])
			s.fedBy[0] = maker
		}
	}
	return nil
}

// noteStage is for the last call of an invocation.
func (t *txn) noteStage(inv *fs.Invocation, s *stats) error {
	w := t.m.triggers.named(inv.Trigger)
	if w == nil || t.replay {
		return nil
	}
	if w.ancestorOf(inv).Reach == fs.ReachUnit {
		if err := t.noteFeeders(s); err != nil {
			return err
		}
	}

	for i := range t.m.triggers.list {
		unit := &t.m.triggers.list[i]
		isOther := unit != w && !inChain(inv.Event.Chain, unit.name)
		if !(unit.hasParts() || unit.hasFolders) || !isOther || t.wroteNothing() {
			continue
		}
		if err := t.outdateUnits(unit, append(slices.Clip(inv.Descent), w.ancestorOf(inv))); err != nil {
			return err
		}
	}
	return nil
}

// outdateUnits marks the handled units of a function whose parts are in the line of a call.
func (t *txn) outdateUnits(w *subscriber, line []fs.Ancestor) error {
	var s stats
	_, err := load(t.v, keyString(nil, tagStats, w.name), s.decode)
	if err != nil || !slices.Contains(s.fedBy[:], hashOf(0, line[len(line)-1].Trigger)) {
		return err
	}

	f := &audited{subscriber: *w, ledger: s.ledger}
	for _, a := range line {
		if a.Path == "" {
			continue
		}
		head, err := formerHead(t.v, f, a.Path)
		if err != nil {
			return err
		}
		n, _, err := t.events.find(head)
		if err != nil {
			return err
		}

		last, err := t.queue.outcomeAt(&s, n, head)
		isSameUnit := a.Reach == fs.ReachUnit && (a.Path == head || a.Path == dirOf(head))
		if last != nil && last.isSuccessWith(n) && last.marks&markOutdated == 0 && !isSameUnit {
			err = t.queue.amend(w.name, n, head, func(o *outcome) { o.marks |= markOutdated })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isOutdated reports whether a later content of a result's source has got no result, or a later
// delivery lacks that source. No event is open for the source.
func isOutdated(r kv.Reader, made *fs.Origin) (bool, error) {
	var s stats
	if _, err := load(r, keyString(nil, tagStats, made.Trigger), s.decode); err != nil {
		return false, err
	}
	_, ino, err := entryAt(r, made.Path)
	if err != nil {
		return false, err
	}
	if ino == 0 {
		x, err := s.sentAt(r, made.Path)
		isLater := x != nil && x.event >= made.Invocation && x.head == ""
		return isLater && ((x.end.verdict != verdictDone && x.event > made.Invocation) || x.end.marks&markSuperseded != 0), err
	}

	n, err := getInode(r, ino)
	if err != nil || !n.IsRegular() || n.Arrived != n.DataVersion || (ino == made.Ino && n.DataVersion <= made.InputVersion) {
		return false, err
	}
	list, err := getOutcomes(r, ino)
	return !slices.ContainsFunc(list, func(o outcome) bool { return o.ledger == s.id && o.isSuccessWith(n) }), err
}
