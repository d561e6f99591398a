package state

import (
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A call whose effects add up has used all files of its unit, and each of them gets an entry that
// says so. The entry is with the part and not with the head, because a new head may be another
// inode. With these entries and the record of the head, a unit that arrives is:
//
//	all parts are used                           a repetition, which gets no call
//	of a head and its mates, only some are used  a mixed pair, which waits for the others
//	the first maxParts are used, and it has      too large to tell, so it waits for a person
//	moved, or returned from the trash
//	anything else                                new, or a folder with a late file, which runs
//
// A unit may also move file by file, and so get a head without a record (repetitionOfParts).

// maxParts bounds the entries of folders that are read for one unit.
const maxParts = 1000

// A part is a regular file of a unit, other than its head.
type part struct {
	ino    fs.Ino
	path   string
	isMate bool // a need names this very file
}

// hasParts reports whether the files of a function come with others that are their own.
func (w *subscriber) hasParts() bool { return len(w.needs) > 0 || w.needsFolder }

// isUnit reports whether the call for n at a path handles further files.
func (w *subscriber) isUnit(n *inode, p string) bool {
	return n.IsDir() || (w.hasParts() && w.matches(fs.EventReady, p))
}

var errTooManyParts = errors.New("too many parts")

// A partFinder lists the parts of one unit.
type partFinder struct {
	judge
	w     *subscriber
	head  fs.Ino
	left  int // entries that may yet be read
	found []part
}

// findParts returns the parts of the unit whose head has a path. The mates come first. isAll is
// false if its folders have more than maxParts entries.
func (w *subscriber) findParts(r kv.Reader, head string, isFolder bool) (list []part, isAll bool, err error) {
	f := partFinder{judge: judge{r: r}, w: w, left: maxParts}
	if _, f.head, err = entryAt(r, head); err != nil {
		return nil, false, err
	}

	folders := []string{head}
	if !isFolder {
		folders, err = f.addMates(w.partsOf(head))
	}
	for i := 0; i < len(folders) && err == nil; i++ {
		var dir fs.Ino
		if _, dir, err = entryAt(r, folders[i]); dir != 0 {
			err = f.addFolder(dir, folders[i])
		}
	}

	if errors.Is(err, errTooManyParts) {
		return f.found, false, nil
	}
	return f.found, true, err
}

// addMates adds the paths that are files, and returns those that are folders.
func (f *partFinder) addMates(paths []string) (folders []string, err error) {
	for _, p := range paths {
		a, err := Resolve(f.r, p)
		switch kind := fs.KindOf(err); {
		case kind == fs.KindNotFound || kind == fs.KindNotDir:
		case err != nil:
			return nil, err
		case a.IsDir():
			folders = append(folders, p)
		case a.IsRegular() && a.Ino != f.head:
			f.found = append(f.found, part{a.Ino, p, true})
		}
	}
	return folders, nil
}

func (f *partFinder) addFolder(dir fs.Ino, folder string) error {
	return f.eachEntry(dir, func(name string, e *entry) error {
		f.left--
		if f.left < 0 {
			return errTooManyParts
		}

		switch p := below(folder, name); {
		case e.Type == fs.ModeDir:
			return f.addFolder(e.Ino, p)
		case e.Type == fs.ModeRegular && e.Ino != f.head && !f.w.isTemporary(p) && !f.w.excludes(p):
			f.found = append(f.found, part{e.Ino, p, false})
		}
		return nil
	})
}

// findParts notes the parts of a unit before the changes of its call, which may move them.
func (t *txn) findParts(ack *fs.Ack, inv *fs.Invocation) error {
	w, e := t.m.triggers.named(inv.Trigger), &inv.Event
	if w == nil || ack.Again || !(w.hasParts() || e.IsFolderArrival()) {
		return nil
	}
	// A mate that any call has used is not lost, and a program or a later stage may add up unnoticed.
	s, err := t.queue.stat(w.name)
	if err != nil || s == nil {
		return err
	}
	if !ack.AddsUp && !inv.AddedUp && ack.Certain && len(w.needs) == 0 && s.isConverter(w) {
		return nil
	}

	if t.call.parts == nil {
		t.call.parts = make(map[fs.InvocationID][]part)
	}
	t.call.parts[inv.ID], _, err = w.findParts(t.v, e.Path, e.IsFolderArrival())
	return err
}

// headName tells the heads apart that share a mate, such as a.jpg and a.png.
func headName(p string) pathHash { return hashOf(0, baseOf(p)) }

// forPart returns the entry for a part that the call of o has used with the head at a path.
func (o *outcome) forPart(id ledgerID, part *inode, head string, m marks) outcome {
	return outcome{ledger: id.parts(), call: o.call, version: o.version, covers: part.DataVersion, link: headName(head), marks: m}
}

// recordParts marks the parts of a call's unit as used, and the results that the call has left in
// the unit's folder. end is the record of the head.
func (t *txn) recordParts(w *subscriber, s *stats, inv *fs.Invocation, end *outcome) error {
	list, isUnit := t.call.parts[inv.ID]
	if !isUnit {
		return nil
	}
	for _, n := range t.inodes.list {
		if !n.made || !n.IsRegular() || n.Nlink == 0 || len(list) >= 2*maxParts {
			continue
		}
		p, err := t.path(n)
		if err != nil {
			return err
		}
		if w.isInFolderOfUnit(&inv.Event, p) {
			list = append(list, part{ino: n.Ino})
		}
	}

	for _, p := range list {
		n, err := t.inode(p.ino)
		if err == nil && t.hasUsed(inv, n) {
			o := end.forPart(s.id, n, inv.Event.Path, end.marks&marksOfEffect)
			if n.Size == 0 {
				o.marks |= markEmpty
			}
			err = orElse(t.endLoss(s, n), t.queue.putBeside(n, o))
		}
		if unlessNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// markPairUsed lets the call of an ancestor count as one whose effects add up, because that for its
// result is one.
func (t *txn) markPairUsed(w *subscriber, s *stats, a *fs.Ancestor) error {
	s.hasOnce = true
	mark := func(o *outcome) bool {
		isOfCall := o.ledger.main() == s.id && o.call == a.ID
		if isOfCall {
			o.marks |= markAddsUp
		}
		return isOfCall
	}

	for _, p := range append(w.partsOf(a.Path), a.Path) {
		_, ino, err := entryAt(t.v, p)
		if err := orElse(err, t.editOutcomes(ino, mark)); err != nil {
			return err
		}
	}
	return nil
}

// recordMovedParts is for a unit that is skipped as handled. Its mates count as used with the
// present name of the head, since a new head of that name must wait for new mates too. Its parts
// that are copies get the records of their originals.
func (q *txQueue) recordMovedParts(w *subscriber, s *stats, head *inode, at string, last *outcome) error {
	if !w.isUnit(head, at) {
		return nil
	}
	parts, _, err := w.findParts(q.v, at, head.IsDir())
	if err != nil {
		return err
	}

	for _, p := range parts {
		_, n, isMoved, err := w.repetitionOfPart(q.v, s, p)
		if err == nil && !isMoved && p.isMate {
			isMoved, err = isUsed(q.v, s.id, p.ino, 0)
		}
		if err == nil && isMoved {
			err = q.putBeside(n, last.forPart(s.id, n, at, markAddsUp))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// hasUsed reports whether a call has had the present content of a part. One that has changed since
// the arrival belongs to the next delivery, unless the call has read that content.
func (t *txn) hasUsed(inv *fs.Invocation, part *inode) bool {
	since := inv.Announced.Tx
	return since == 0 || part.Edited <= since || t.hasTouched(part)
}

// isInFolderOfUnit reports whether a path lies below a folder that belongs to the unit of an event.
func (w *subscriber) isInFolderOfUnit(e *fs.Event, p string) bool {
	for _, folder := range append(w.partsOf(e.Path), e.Path) {
		if p != folder && Within(p, folder) {
			return true
		}
	}
	return false
}

// isUsed reports whether a call whose effects add up has used the present content of a part, with a
// head of some name. With 0, any call counts.
func isUsed(r kv.Reader, id ledgerID, ino fs.Ino, head pathHash) (bool, error) {
	list, err := getOutcomes(r, ino)
	if err != nil || list.count(id.parts()) == 0 {
		return false, err
	}
	n, err := getInode(r, ino)
	if err != nil {
		return false, dangling(err, ino)
	}

	for i := range list {
		o := &list[i]
		counts := head == 0 || (o.link == head && o.marks&markAddsUp != 0)
		if o.ledger == id.parts() && counts && o.coversContent(n) {
			return true, nil
		}
	}
	return false, nil
}

// noteReturnedPart marks the record of a head that arrives because of an undo, or of a moved
// folder.
func (ev *txEvents) noteReturnedPart(w *subscriber, head *inode) error {
	s, err := ev.queue.stat(w.name)
	if err != nil || s == nil || !s.hasOnce || !slices.ContainsFunc(ev.tx.Ops, bringsKnownFiles) {
		return err
	}

	list, err := getOutcomes(ev.v, head.Ino)
	if last := list.once(w, s.id, head); last != nil {
		last.marks |= markReturned
		ev.queue.putOutcomes(head.Ino, list)
	}
	return err
}

func bringsKnownFiles(op fs.Op) bool {
	switch op.(type) {
	case *fs.Undo, *fs.Unfold:
		return true
	}
	return false
}

// repetitionOfPart is repetitionOfCopy for a part of a unit, or the call that has used the part
// itself if its effects add up.
func (w *subscriber) repetitionOfPart(r kv.Reader, s *stats, p part) (rep fs.Repetition, n *inode, isCopy bool, err error) {
	if n, err = getInode(r, p.ino); err != nil {
		return rep, nil, false, dangling(err, p.ino)
	}
	list, err := getOutcomes(r, p.ino)
	if err != nil {
		return rep, nil, false, err
	}

	if used := list.once(w, s.id.parts(), n); used != nil {
		rep.Call, err = unlessUndone(r, used.call)
		return rep, n, false, err
	}
	rep, err = w.repetitionOfCopy(r, s, p.path, n, list)
	return rep, n, rep != fs.Repetition{}, err
}

// repetitionOfParts judges a unit by its parts alone. head is the verdict on a head that is a copy.
// A new marker above used parts asks for another call, unless an S3 client has moved them: the
// server makes an empty file anew, and so cannot tell its copy.
func (w *subscriber) repetitionOfParts(r kv.Reader, s *stats, a *arrival, n *inode, head fs.Repetition) (fs.Repetition, error) {
	parts, isAll, err := w.findParts(r, a.path, n.IsDir())
	if err != nil {
		return fs.Repetition{}, err
	}

	rep, hasCopy, hasNewEmpty := head, head != fs.Repetition{}, false
	for _, p := range parts {
		own, file, isCopy, err := w.repetitionOfPart(r, s, p)
		switch {
		case err != nil:
			return fs.Repetition{}, err
		case own != fs.Repetition{}:
			hasCopy = hasCopy || isCopy
			if rep == (fs.Repetition{}) || own.Call == 0 { // a reason to wait comes first
				rep = own
			}
		case file.Size == 0:
			hasNewEmpty = true
		case p.isMate && head != fs.Repetition{}:
			return fs.Repetition{Used: a.path}, nil
		default:
			return fs.Repetition{}, nil
		}
	}

	switch {
	case !hasCopy && (!n.IsDir() || hasNewEmpty):
		return fs.Repetition{}, nil
	case !isAll:
		return fs.Repetition{Doubtful: true}, nil
	}
	return rep, nil
}

// repetitionOfUnit is repetition for the head of a unit.
func (w *subscriber) repetitionOfUnit(r kv.Reader, s *stats, a *arrival, n *inode, list outcomes) (rep fs.Repetition, err error) {
	id := s.id
	last := list.once(w, id, n)
	wasUndone := false
	for i := range list {
		wasUndone = wasUndone || (list[i].ledger == id && list[i].undone && list[i].coversContent(n))
	}
	if w.followsNames(a.path) || (a.isOwn && !a.isMoved) || (last == nil && wasUndone) {
		return rep, nil
	}
	if list.count(id) == 0 {
		head, err := w.repetitionOfCopy(r, s, a.path, n, list)
		if err != nil {
			return rep, err
		}
		if head != (fs.Repetition{}) || n.IsDir() || w.needsFolder {
			if rep, err = w.repetitionOfParts(r, s, a, n, head); rep != (fs.Repetition{}) || err != nil {
				return rep, err
			}
		}
	}
	if last != nil || (len(w.needs) > 0 && !n.IsDir()) {
		return w.repetitionSince(r, s, a, n, last)
	}

	// The result of a converter would be a new file at a later stage.
	at := slices.IndexFunc(list, func(o outcome) bool { return o.ledger == id && o.isSuccessWith(n) })
	if at < 0 {
		return rep, nil
	}
	later, err := s.repetitionDownstream(r, &list[at])
	if later == (fs.Repetition{}) || err != nil {
		return rep, err
	}
	if rep, err = w.repetitionSince(r, s, a, n, &list[at]); rep.Call != 0 {
		rep = later
	}
	return rep, err
}

// repetitionSince compares the parts of a unit with what calls have used. last is the record of the
// head, or nil for a new head with mates.
func (w *subscriber) repetitionSince(r kv.Reader, s *stats, a *arrival, n *inode, last *outcome) (rep fs.Repetition, err error) {
	parts, isAll, err := w.findParts(r, a.path, n.IsDir())
	if err != nil {
		return rep, err
	}

	// A used head may have been renamed with its mates. A new head needs only its own mates new.
	name, isAnyNew := headName(a.path), false
	if last != nil {
		name, rep.Used = 0, a.path
	}
	for _, p := range parts {
		if !p.isMate && (last == nil || isAnyNew) {
			break
		}
		used, err := isUsed(r, s.id, p.ino, name)
		if !used && err == nil {
			_, _, used, err = w.repetitionOfPart(r, s, p)
		}
		switch {
		case err != nil:
			return fs.Repetition{}, err
		case !used && !p.isMate: // a late file
			return fs.Repetition{}, nil
		case !used:
			isAnyNew = true
		case rep.Used == "":
			rep.Used = p.path
		}
	}

	switch {
	case last == nil || isAnyNew:
		return rep, nil
	case isAll || last.call > a.id: // a call since this arrival has had all that it brought
		return fs.Repetition{Call: last.call}, nil
	case a.isMoved || last.marks&markReturned != 0 || len(w.needs) == 0 && !n.IsDir():
		// No part wakes a marker.
		return fs.Repetition{Doubtful: true}, nil
	}
	return fs.Repetition{}, nil
}
