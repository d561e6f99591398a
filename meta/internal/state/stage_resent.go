package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Someone who deletes a source may clean up, or may leave it out of the delivery. Nothing tells which,
// so a unit's call reads the result of a part that is gone only in these cases:
//
//   - a call has taken the part away, and no earlier marker has had that result;
//   - a call for the unit has had the result, and the unit has got no file since; or
//   - a person has dismissed the marker's folder since its last call.
//
// A folder of results also grows after a pause in one delivery. So its result is of an earlier
// delivery only if the folder of the sources is newer, or if one of the files that the last call had
// has been made from a new source since.

// readUnitRecords sets unitSources.seen and accepted.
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
	u.seen, u.accepted = 0, 0
	for _, o := range list {
		switch {
		case o.ledger == l.id, o.ledger == l.id.parts() && o.sentTo != "": // see noteMarkerName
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

// noteNews sets unitSources.hasNews and isRenewed by one file of the unit.
func (s *stageSearch) noteNews(p string, n *inode) error {
	u := s.sources
	if u.seen == 0 || u.isRenewed {
		return nil
	}
	named, err := s.namedAt(p)
	if max(named, n.Edited) <= u.seen || err != nil {
		return err
	}

	isNew := true // not if a pass has made it again from the same first source
	err = s.eachSource(n, func(made *fs.Origin, now *inode) (bool, error) {
		named, err := s.namedAt(made.Path)
		isNew = now == nil || max(named, now.Edited) > u.seen
		return true, err
	})
	u.hasNews = u.hasNews || isNew
	u.isRenewed = isNew && n.Origin.Trigger != "" && (named <= u.seen || n.Series != 0)
	return err
}

// namedAt returns the Tx in which the file or folder at a path has got its name, or 0.
func (s *stageSearch) namedAt(p string) (fs.TxNum, error) {
	at, _, err := entryAt(s.r, p)
	if err != nil {
		return 0, err
	}
	return namedBy(s.r, at)
}

// isLeftOut reports whether the result n may not belong to the delivery. a is the event of its
// source, which is gone.
func (s *stageSearch) isLeftOut(n *inode, a *fs.Ancestor, source fs.Ino) (bool, error) {
	u, isPart, folder := s.sources, s.isOfPart(*a), s.folder
	if i := slices.IndexFunc(u.feeds, func(f feed) bool { return isAbout(a, f.folder) }); i >= 0 && !isPart {
		folder = u.feeds[i].folder
	}
	named, err := s.namedAt(folder)
	if isInNewUnit := named > n.Edited && isPart && u.hasMarker; isInNewUnit || err != nil {
		return isInNewUnit, err
	}

	wasSeen := n.Edited <= u.seen
	isResent := wasSeen && u.isRenewed
	if isPart && wasSeen && u.hasNews && u.hasMarker {
		return true, nil
	}
	if isPart && (!wasSeen || u.hasNews) && !isResent {
		p, err := Path(s.r, n.Ino)
		if err != nil {
			return false, err
		}
		isResent = u.hasMarker || !Within(p, s.folder)
	}
	if named > n.Edited && !isResent {
		dir, err := s.fileAt(folder)
		if err != nil {
			return false, err
		}
		isResent = dir != nil && (wasSeen || !dir.Implied) // over S3, a cleanup removes the folder too
	}
	if !isResent {
		return false, nil
	}

	var l stats
	if _, err := load(s.r, keyString(nil, tagStats, a.Trigger), l.decode); err != nil {
		return false, err
	}
	list, err := getOutcomes(s.r, source)
	isCleanedUp := func(o outcome) bool { return o.ledger == l.id && o.marks&(markTaken|markCleanedUp) != 0 }
	if err != nil || !wasSeen && named <= n.Edited && slices.ContainsFunc(list, isCleanedUp) {
		return false, err
	}
	x, err := l.sentAt(s.r, a.Path)
	if x == nil { // it has left the ring
		return !l.habit.consumes, err
	}
	return !x.isTakenByCall(), nil
}
