package state

import (
	"github.com/wakefs/wakefs/fs"
)

// A name that an undo gives back is born with that undo, as snapshots and events need it. To tell
// it from later work, an undo record keeps the births of the names that its Tx took away.

// link is a name of an inode.
type link struct {
	nameIn
	ino fs.Ino
}

// birth is the Tx that gave a name, if that is known.
type birth struct {
	known bool
	num   fs.TxNum
}

// lost returns the name that a step took from its inode, if any.
func (s *Step) lost() (link, bool) {
	if s.Kind == StepRemove {
		return link{s.at(), s.Ino}, true
	}
	return link{s.from(), s.Ino}, s.Kind != StepAdd
}

// linkBefore returns what a name stood for before the Tx, and its birth. Both are 0 for no entry.
func (u *txUndo) linkBefore(at nameIn) (l link, born fs.TxNum, err error) {
	var e entry
	_, err = load(u.v.Base(), keyName(nil, tagEntry, at.dir, at.name), func(d *fs.Decoder) {
		e.decode(d)
		born = fs.TxNum(d.Uint())
	})
	return link{at, e.Ino}, born, err
}

// recordBirth notes in a step when the name was given that it took away.
func (u *txUndo) recordBirth(s *Step) error {
	lost, ok := s.lost()
	n := u.inodes.get(s.Ino)
	if !ok || !n.was.named {
		return nil
	}

	// An ordinary deletion notes nothing, so that a single node need not log its changes. The birth
	// of the inode in the trash serves as well if it is that of an edit which no undo takes back.
	isPlain := s.Kind == StepRemove && !n.IsDir() && !n.was.linked && n.Pinned == 0
	if isPlain && n.born == n.Edited {
		return nil
	}

	had, born, err := u.linkBefore(lost.nameIn)
	if err != nil || had != lost || (isPlain && born == n.born) {
		return err
	}
	if u.revised() {
		s.named = birth{true, born}
	}
	return nil
}

// firstNamed returns the Tx that gave a name, as the undo of h sees it. If h or a later Tx has
// taken the name away, and an undo has given it back, neither counts. A name that was already gone
// at h is as new as its return, and so is one whose records history has lost.
func (u *txUndo) firstNamed(h *Hold, at nameIn) (fs.TxNum, error) {
	name, named, err := u.linkBefore(at)
	for err == nil && named > h.Num {
		var earlier birth
		earlier, err = u.birthBefore(name, named, h.Num)
		if !earlier.known {
			break
		}
		named = earlier.num
	}
	return named, err
}

// birthBefore returns the former birth of a name that a Tx gave, if that Tx is the undo of a record
// from since on.
func (u *txUndo) birthBefore(name link, by, since fs.TxNum) (birth, error) {
	undo, err := u.lostNamesOf(by)
	if err != nil || undo.undoes < since {
		return birth{}, err
	}
	record, err := u.lostNamesOf(undo.undoes)
	born, took := record.births[name]
	if err != nil || !took || born.known {
		return born, err
	}

	// Giving a name writes the inode, so the name is no younger than the inode's record.
	old, err := findAt(u.shared(), undo.undoes, name.ino)
	if err != nil || old.n.was.at != name.nameIn {
		return birth{}, unlessNotFound(err)
	}
	return birth{true, old.n.born}, nil
}

// lostNames is what firstNamed needs of an undo record.
type lostNames struct {
	undoes fs.TxNum
	births map[link]birth
}

// maxLostBytes limits the lostNames of one Tx. Names from further records count as later work.
const maxLostBytes = 16 << 20

// lostNamesOf returns the names that a Tx took away, or none if it has no undo record.
func (u *txUndo) lostNamesOf(num fs.TxNum) (lostNames, error) {
	const mapEntrySize = 80
	if known, ok := u.lost[num]; ok || u.lostBytes > maxLostBytes {
		return known, nil
	}
	h, err := getHold(u.v.Base(), num)
	if err != nil {
		return lostNames{}, unlessNotFound(err)
	}

	names := lostNames{h.Undoes, map[link]birth{}}
	for i := range h.Steps {
		s := &h.Steps[i]
		if name, ok := s.lost(); ok && !names.births[name].known {
			names.births[name] = s.named
			u.lostBytes += mapEntrySize + len(s.Path) + len(s.OldPath)
		}
	}

	if u.lost == nil {
		u.lost = map[fs.TxNum]lostNames{}
	}
	u.lost[num] = names
	return names, nil
}
