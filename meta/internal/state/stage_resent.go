package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Someone who deletes a source may clean up, or may leave it out of the delivery. Nothing tells
// which, so a unit's call reads the result of a source that is gone only until the delivery comes
// again, and only if a call has taken the source away, or a call for the unit has had the result.
// A person accepts all results for one call by dismissing the unit's folder.
//
// A delivery has come again if the folder of its sources is new, or the unit has got a part after
// its end (unit_deliveries.go). A folder of results also grows after a pause in one delivery. So
// one of such a folder's files must have been replaced, from a source that came after the pause.

// readUnitRecords sets unitSources.seen, accepted and ended, from the entries of a quiet folder, or
// those of noteMarkerName, noteDismissed and noteDeliveredMarker.
func (s *stageSearch) readUnitRecords() error {
	var l stats
	var list outcomes
	_, dir, err := entryAt(s.r, s.folder)
	if err == nil {
		_, err = load(s.r, keyString(nil, tagStats, s.reader.Trigger), l.decode)
	}
	if err == nil {
		list, err = getOutcomes(s.r, dir)
	}

	u := s.sources
	u.seen, u.accepted, u.ended = 0, 0, list.delivery(l.id).madeBy
	for _, o := range list {
		switch {
		case o.ledger == l.id && o.marks&markDismissed == 0, o.ledger == l.id.parts() && o.sentTo != "":
			u.seen = max(u.seen, o.seen)
		case o.ledger == l.id.parts() && o.marks&markDismissed != 0:
			u.accepted = o.seen
		}
	}
	if u.accepted <= u.seen {
		u.accepted = 0
	}
	return err
}

// noteNews sets unitSources.hasNews and renewedAt by one file of the unit.
func (s *stageSearch) noteNews(p string, n *inode) error {
	u := s.sources
	isReplacement := n.Origin.Trigger != "" && (n.Overwritten != 0 || n.Replaces != 0 || n.Series != 0)
	if !isReplacement && (u.seen == 0 || u.hasNews) {
		return nil
	}
	named, err := s.namedAt(p)
	if max(named, n.Edited) <= u.seen || err != nil {
		return err
	}

	isNew := true // not if a pass has made it again from the same first source
	first := n.Origin.Invocation
	err = s.eachSource(n, func(made *fs.Origin, now *inode) (bool, error) {
		named, err := s.namedAt(made.Path)
		isNew, first = now == nil || max(named, now.Edited) > u.seen, made.Invocation
		return true, err
	})
	u.hasNews = u.hasNews || isNew
	if !isNew || !isReplacement || err != nil {
		return err
	}

	// A slow stage must not look like a pause of the sender.
	arrived := n.Ctime
	h, err := RecordOfCall(s.r, first)
	if i := slices.IndexFunc(h.Calls, func(c Call) bool { return c.ID == first }); i >= 0 {
		arrived = h.Calls[i].Event.Time
	}
	u.renewedAt = max(u.renewedAt, arrived)
	return unlessNotFound(err)
}

// namedAt returns the Tx in which the file or folder at a path has got its name, or 0.
func (s *stageSearch) namedAt(p string) (fs.TxNum, error) {
	at, _, err := entryAt(s.r, p)
	if err != nil {
		return 0, err
	}
	return namedBy(s.r, at)
}

// isLeftOut reports whether the result n may not belong to the delivery. The source of made is gone
// from its path, and a is its event.
func (s *stageSearch) isLeftOut(n *inode, made *fs.Origin, a *fs.Ancestor) (bool, error) {
	u, isPart, folder := s.sources, s.isOfPart(*a), s.folder
	if i := slices.IndexFunc(u.feeds, func(f feed) bool { return isAbout(a, f.folder) }); i >= 0 && !isPart {
		folder = u.feeds[i].folder
	}
	wasSeen := n.Edited <= u.seen
	if isNew, err := s.isNewFolder(folder, n, wasSeen || isPart && u.hasMarker); isNew || err != nil {
		return isNew, err
	}
	p, err := Path(s.r, n.Ino)
	if err != nil {
		return false, err
	}
	isSummedAsItIs := !isPart || !u.hasMarker && Within(p, s.folder)

	var l stats
	if _, err := load(s.r, keyString(nil, tagStats, a.Trigger), l.decode); err != nil {
		return false, err
	}
	list, err := getOutcomes(s.r, made.Ino)
	if err != nil {
		return false, err
	}
	if isRenamed, isRemade, err := s.followRename(n, made, folder, list, l.id); isRenamed || err != nil {
		return isRemade, err
	}

	if isSummedAsItIs && s.isRenewedAfter(n) || !isSummedAsItIs && made.Invocation < u.ended {
		return true, nil
	}

	isCleanedUp := func(o outcome) bool { return o.ledger == l.id && o.marks&(markTaken|markCleanedUp) != 0 }
	if wasSeen && (isSummedAsItIs || !u.hasNews) || !wasSeen && u.isCommon(*a) || slices.ContainsFunc(list, isCleanedUp) {
		return false, nil
	}

	x, err := l.sentAt(s.r, a.Path)
	if x == nil { // it has left the ring
		return !l.habit.consumes, err
	}
	return !x.isTakenByCall(), nil
}

// isRenewedAfter reports whether another result of the unit has been replaced, from a source that
// came after the delivery of n had ended.
func (s *stageSearch) isRenewedAfter(n *inode) bool {
	u, w := s.sources, s.index.triggers.named(s.reader.Trigger)
	return u.renewedAt != 0 && (n.Edited <= u.seen || n.Ctime+w.settle < u.renewedAt)
}

// isNewFolder reports whether a folder was made after the result n. Over S3, a cleanup removes the
// folder too, so one that only keys imply counts only with alsoImplied.
func (s *stageSearch) isNewFolder(folder string, n *inode, alsoImplied bool) (bool, error) {
	named, err := s.namedAt(folder)
	if named <= n.Edited || err != nil {
		return false, err
	}
	dir, err := s.fileAt(folder)
	return dir != nil && (alsoImplied || !dir.Implied), err
}

// followRename reports whether the source of made has only been renamed within a folder and the
// rules, and whether a later call has then made another result beside n. list has the source's
// outcomes.
func (s *stageSearch) followRename(n *inode, made *fs.Origin, folder string, list outcomes, id ledgerID) (isRenamed, isRemade bool, err error) {
	source, err := getInode(s.r, made.Ino)
	if err != nil || source.Nlink == 0 || source.Ino == n.Ino {
		return false, false, unlessNotFound(err)
	}
	now, err := Path(s.r, source.Ino)
	w := s.index.triggers.named(made.Trigger)
	if err != nil || w == nil || !Within(now, folder) || !w.selects(source, now) {
		return false, false, err
	}

	renamed, err := s.namedAt(now)
	if err != nil {
		return false, false, err
	}
	followed, err := namedBy(s.r, nameIn{n.Parent, n.Name})
	isRemade = followed < renamed && slices.ContainsFunc(list, func(o outcome) bool {
		return o.ledger == id && o.call > made.Invocation && o.marks&markWroteNothing == 0
	})
	return true, isRemade, err
}
