package state

import (
	"cmp"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Editors do not write into a file: they put a new one in its place. Users still think of one file,
// whose past closes when they make it private, and whose last save can be undone. So the files that
// have replaced each other form a series, and each remembers the name at which the series went on.
// No index leads from a series to its newest file: once that has left the name, and is not in the
// trash under it, only the owner may read the earlier ones.

// replacement says how a file without a name has ended. It is zero if the file was only deleted.
type replacement struct {
	name   string // in its last directory
	series fs.Ino
}

func (n *inode) series() fs.Ino {
	if n.Series == 0 {
		return n.Ino
	}
	return n.Series
}

func (n *inode) replacement() replacement {
	if n.Nlink > 0 || n.ReplacedAs == "" {
		return replacement{}
	}
	return replacement{n.ReplacedAs, n.series()}
}

// rightsOfSeries returns the rights of the newest file of a series that went on in dir, or nil if
// that file is not found.
func rightsOfSeries(r kv.Reader, dir fs.Ino, next replacement) (*rights, error) {
	taken, err := exists(r, keyName(nil, tagEntry, dir, next.name))
	if err != nil {
		return nil, err
	}
	if taken {
		return rightsAt(r, dir, next.name, func(n *inode) bool { return n.series() == next.series })
	}
	last, err := rightsOfDeleted(r, dir, next)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil, nil
	}
	return last, err
}

// rightsOfDeleted is rightsOfSeries for a series that has ended with a deletion at its name.
func rightsOfDeleted(r kv.Reader, dir fs.Ino, next replacement) (*rights, error) {
	id, err := lastDeletedIn(r, dir, next.name)
	if err != nil {
		return nil, err
	}
	it, err := getItem(r, id)
	if err != nil {
		return nil, err
	}
	deleted, err := getInode(At(r, it.record), it.ino)
	if err != nil || deleted.series() != next.series {
		return nil, err
	}
	last, named, err := lastRights(r, it.ino)
	wentOn := named != nil || last.replaced.name != "" || last.parent != dir
	if err != nil || wentOn {
		return nil, err
	}
	return &last, nil
}

// noteReplacement notes that n takes a name in dir which old has just lost.
func (t *txn) noteReplacement(old, n, dir *inode, name string) error {
	if err := t.noteLostName(dir, name, old, n); err != nil {
		return err
	}
	if err := t.inheritRejections(old, n); err != nil {
		return err
	}

	if !old.IsRegular() || !n.IsRegular() {
		return nil
	}
	if err := t.passAnchor(old, n); err != nil || old.UID != n.UID || t.num == 0 || !t.upgraded() {
		return err
	}
	if old.Nlink == 0 {
		old.ReplacedAs = name
	}
	if t.revised() {
		n.Replaces = old.Ino
		if t.isScratch(old) && !t.journal.wanted { // history does not keep it
			n.Replaces = cmp.Or(old.Replaces, old.Ino)
		}
	}
	continues, err := t.mayContinue(old, n)
	n.Series = 0
	if continues {
		n.Series = old.series()
	}
	n.dirty = true
	return err
}

// mayContinue reports whether the permissions of n may stand for those of old. Another user could
// otherwise open the past of a private file, by moving a public one over it.
func (t *txn) mayContinue(old, n *inode) (bool, error) {
	if t.tx.Cred.UID == 0 || t.tx.Cred.UID == old.UID {
		return true, nil
	}
	before, err := rightsOf(t.v, old)
	if err != nil {
		return false, err
	}
	after, err := rightsOf(t.v, n)
	return before.mode == after.mode && before.gid == after.gid && before.acl == after.acl, err
}

// maxSave is how long after its rename the removal of a backup file counts as the end of a save.
const maxSave = int64(10 * time.Second)

// savedAs recognizes how editors such as vim save: they rename the file, make a new one, and remove
// the first. If the Tx is about to remove such a backup file, savedAs returns the new file and its
// name.
func (t *txn) savedAs(dir, backup *inode, backupName string) (n *inode, name string, err error) {
	recent := max(t.tx.Time-backup.Ctime, backup.Ctime-t.tx.Time) < maxSave
	if !recent || backup.Former == "" || t.actor() == 0 {
		return nil, "", nil
	}
	if !backup.wasRenamedTo(dir.Ino, backupName) && t.revised() {
		return nil, "", nil
	}
	paths := backup.formerPaths()
	former := paths[len(paths)-1]
	name = lastName(former)
	// A backup is named after its file.
	if backup.Nlink > 1 && !strings.Contains(backupName, name) {
		return nil, "", nil
	}
	here, err := pathOf(nameIn{dir.Ino, name}, t.inode)
	if err != nil || here != former {
		return nil, "", err
	}
	n, err = t.child(dir, name)
	if err == fs.KindNotFound {
		return nil, "", nil
	}
	if err != nil || n == backup || n.Creator != t.actor() {
		return nil, "", err
	}
	return n, name, nil
}

// noteSave makes the removal of a backup file, which is the Tx's last step, a replacement at the
// name that the file had before the save. The trash then has it there, and an undo puts it there.
// The record of a call or an undo keeps its true steps, because it is taken back exactly.
func (t *txn) noteSave(dir, backup, n *inode, name string) error {
	if t.journal.wanted && t.revised() {
		return t.noteReplacement(backup, n, dir, name)
	}
	at := nameIn{dir.Ino, name}
	removal := &t.journal.steps[len(t.journal.steps)-1]
	removal.at = at
	removal.Path = ""
	if backup.Nlink == 0 && backup.was.at.dir == dir.Ino {
		backup.savedAt = at
	}
	if err := t.undo.noteStep(StepAdd, n, at, nameIn{}); err != nil {
		return err
	}
	return t.noteReplacement(backup, n, dir, name)
}

// savesByRename recognizes how programs such as sed save: they write a new file beside the old one,
// and rename it at once. The record of a call or an undo keeps its true steps.
func (t *txn) savesByRename(m *move) bool {
	n := m.n
	replacesFile := m.old != nil && m.from == m.to && m.old.IsRegular() && n.IsRegular()
	if !replacesFile || t.journal.wanted || t.c.History.Mode != fs.HistoryOn {
		return false
	}

	isOwn := n.Creator != 0 && n.Creator == t.actor()
	hasNoPast := n.Nlink == 1 && n.Former == "" && n.Series == 0 && n.Pinned == 0
	recent := max(t.tx.Time-n.Ctime, n.Ctime-t.tx.Time) < maxSave
	return isOwn && hasNoPast && recent && !t.isScratch(m.old) && t.revised()
}

// noteMove notes the step of a rename. The file of a save counts as made at its new name, so that
// an undo puts it into the trash, and not back under its temporary name.
func (t *txn) noteMove(m *move, saves bool) error {
	at := nameIn{m.to.Ino, m.newName}
	if saves {
		return t.undo.noteStep(StepAdd, m.n, at, nameIn{})
	}
	return t.undo.noteStep(StepMove, m.n, at, nameIn{m.from.Ino, m.name})
}
