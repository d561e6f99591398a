package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Nothing runs again by itself, so a unit's own result is outdated once another function has made
// the results of its parts anew, as in a pass. The unit is then missing. That applies only to the
// functions whose results the calls for such units have read (ledger.fedBy).

// A call for a unit looks at sampledEntries files of each folder that it has listed, and its ledger
// remembers the last maxFedBy functions.
const (
	sampledEntries = 256
	maxFedBy       = 16
)

// noteFeeders records whose results the call for a unit has read, looked up or listed.
func (t *txn) noteFeeders(s *stats) error {
	base := t.v.Base()
	var files []fs.Ino
	for _, pre := range t.tx.Pre {
		files = append(files, cmp.Or(pre.Child, pre.Ino))
		if pre.Kind != fs.PreVersion {
			continue
		}

		left := sampledEntries
		err := scan(base, key1(nil, tagEntry, pre.Ino), key1(nil, tagEntry, pre.Ino+1), false, func(k, v []byte) (bool, error) {
			var e entry
			err := parse(k, v, e.decode)
			files, left = append(files, e.Ino), left-1
			return left > 0, err
		})
		if err != nil {
			return err
		}
	}

	slices.Sort(files)
	return readEach(base, tagInode, slices.Compact(files), func(_ fs.Ino, k, v []byte) error {
		var n inode
		err := parse(k, v, n.decode)
		maker := hashOf(0, n.Origin.Trigger)
		if n.IsRegular() && n.Origin.Trigger != "" && n.Origin.Trigger != s.name && !slices.Contains(s.fedBy[:], maker) {
			copy(s.fedBy[1:], s.fedBy[:])
			s.fedBy[0] = maker
		}
		return err
	})
}

// noteMarkerName leaves the name of a handled marker with its folder, since the glob for markers
// may fit any entry of a large folder. The entry also outlasts that marker (stage_resent.go).
func (t *txn) noteMarkerName(s *stats, marker string) error {
	dir, _, err := t.events.find(dirOf(marker))
	if dir == nil || s.id == 0 || s.fedBy[0] == 0 {
		return err
	}
	return t.queue.putBeside(dir, outcome{
		ledger: s.id.parts(), link: headName(marker), aside: folderHash(marker), sentTo: baseOf(marker), seen: t.lastSeenByCall(),
	})
}

// headsOver returns the paths that may be the heads of a function's handled units with a part.
func (t *txn) headsOver(w *subscriber, id ledgerID, part string) (heads []string, err error) {
	if folder, _ := w.quietFolderOf(part); folder != "" {
		return []string{folder}, nil
	}

	heads = []string{part}
	for _, dir := range w.headFoldersAbove(part) {
		for _, n := range w.needs {
			found, err := t.events.headsIn(w, dir, w.beginningsOf(n, n.valuesIn(strings.TrimPrefix(part[len(dir):], "/"))))
			if err != nil {
				return nil, err
			}
			heads = append(heads, slices.DeleteFunc(found, func(head string) bool { return !Within(part, w.matePath(n, head)) })...)
		}

		var list outcomes
		_, ino, err := entryAt(t.v, dir)
		if err == nil && w.needsFolder {
			list, err = getOutcomes(t.v, ino)
		}
		if err != nil {
			return nil, err
		}
		for _, o := range list {
			if o.ledger == id.parts() && o.sentTo != "" {
				heads = append(heads, below(dir, o.sentTo))
			}
		}
	}
	return heads, nil
}

// noteStage is for the last call of an invocation.
func (t *txn) noteStage(inv *fs.Invocation, s *stats) error {
	w := t.m.triggers.named(inv.Trigger)
	if w == nil || t.replay {
		return nil
	}
	if w.ancestorOf(inv).Reach == fs.ReachUnit {
		err := t.noteFeeders(s)
		if err == nil && w.needsFolder && !inv.Event.IsFolderArrival() {
			err = t.noteMarkerName(s, inv.Event.Path)
		}
		if err != nil {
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

	for _, a := range line {
		var heads []string
		if a.Path != "" {
			heads, err = t.headsOver(w, s.id, a.Path)
		}
		for i := 0; i < len(heads) && err == nil; i++ {
			if isSameUnit := a.Reach == fs.ReachUnit && (a.Path == heads[i] || a.Path == dirOf(heads[i])); !isSameUnit {
				err = t.outdate(&s, w.name, heads[i])
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *txn) outdate(s *stats, trigger, head string) error {
	n, _, err := t.events.find(head)
	if err != nil {
		return err
	}
	last, err := t.queue.outcomeAt(s, n, head)
	if last == nil || !last.isSuccessWith(n) || last.marks&markOutdated != 0 {
		return err
	}
	return t.queue.amend(trigger, n, head, func(o *outcome) { o.marks |= markOutdated })
}

// isOutdated reports whether a later content of a result's source has no result, or a later
// delivery lacks that source. now is the file at the source's path, or nil.
func isOutdated(r kv.Reader, made *fs.Origin, now *inode) (bool, error) {
	if now != nil {
		isSame := now.Ino == made.Ino && now.DataVersion <= made.InputVersion
		if isSame || !now.IsRegular() || now.Arrived != now.DataVersion {
			return false, nil
		}
	}

	var s stats
	if _, err := load(r, keyString(nil, tagStats, made.Trigger), s.decode); err != nil {
		return false, err
	}
	if now == nil {
		before, err := s.withdrawnBefore(r, made.Path)
		return made.Invocation < before, err
	}
	list, err := getOutcomes(r, now.Ino)
	return !slices.ContainsFunc(list, func(o outcome) bool { return o.ledger == s.id && o.isSuccessWith(now) }), err
}
