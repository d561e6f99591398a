package state

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file records which mounts have a file open; see fs.Use. Each such file has a note.

// OpenFileNotes is the prefix of those notes' names. The inode number follows.
const OpenFileNotes = "open/"

func keyOpeners(ino fs.Ino) []byte {
	return strconv.AppendUint(NoteKey(OpenFileNotes), uint64(ino), 10)
}

// fileOfNote returns the file whose openers a note has, if it is such a note.
func fileOfNote(name string) (fs.Ino, bool) {
	digits, ok := strings.CutPrefix(name, OpenFileNotes)
	ino, err := strconv.ParseUint(digits, 10, 64)
	return fs.Ino(ino), ok && err == nil
}

// opener is a session that has a file open.
type opener struct {
	session fs.SessionID
	use     fs.Use
	closed  fs.Version // the file's inode.Closed when the session opened it
}

func (o opener) writes() bool { return o.use == fs.UseWrite || o.use == fs.UseClosing }

type openers []opener

func (list openers) append(b []byte) []byte {
	for _, o := range list {
		b = fs.AppendRecord(b, func(b []byte) []byte {
			b = fs.AppendUint(b, o.session)
			b = fs.AppendUint(b, o.use)
			return fs.AppendUint(b, o.closed)
		})
	}
	return b
}

func (list *openers) decode(d *fs.Decoder) {
	for len(d.B) > 0 && d.Err == nil {
		r := d.Record()
		*list = append(*list, opener{fs.SessionID(r.Uint()), fs.Use(r.Uint()), fs.Version(r.Uint())})
		join(d, &r)
	}
}

func getOpeners(r kv.Reader, key []byte) (list openers, err error) {
	_, err = load(r, key, list.decode)
	return list, err
}

// recordUse applies fs.Tx.Use, after the operations.
func (t *txn) recordUse(res *fs.Result) error {
	use := t.tx.Use
	if use == fs.UseUnchanged {
		return nil
	}
	if use > fs.UseClosing || len(res.Ops) == 0 || t.tx.Session == 0 {
		return invalid("use %d is unknown, or lacks a file or a session", use)
	}
	last := &res.Ops[len(res.Ops)-1]
	n, err := t.file(last.Attr.Ino)
	if err != nil {
		return err
	}
	next := opener{t.tx.Session, use, n.Closed}
	if err := t.mayUse(n, next); err != nil {
		return err
	}
	if use == fs.UseWrite && !n.changed && !n.made {
		ctime := n.Ctime
		t.bump(n)
		n.Ctime = ctime
		last.Attr = n.Attr
	}
	return t.putOpener(n.Ino, next)
}

// putOpener replaces a session's entry in a file's note. fs.UseNone removes the entry.
func (t *txn) putOpener(ino fs.Ino, next opener) error {
	key := keyOpeners(ino)
	list, err := getOpeners(t.v, key)
	if err != nil {
		return err
	}

	wrote := func(o opener) bool { return o.session == next.session && o.writes() }
	if !next.writes() && slices.ContainsFunc(list, wrote) {
		t.noteReleased(ino)
	}

	before := len(list)
	list = slices.DeleteFunc(list, func(o opener) bool { return o.session == next.session })
	switch {
	case next.use != fs.UseNone:
		t.v.Set(key, append(list, next).append(nil))
	case len(list) == before:
	case len(list) == 0:
		t.v.Delete(key)
	default:
		t.v.Set(key, list.append(nil))
	}
	return nil
}

// announceFor emits the close event that a silent session owes. If that session has gone on writing
// since, the event does not count as a completion, so its arrival waits.
func (t *txn) announceFor(id fs.SessionID, n *inode) error {
	list, err := getOpeners(t.v, keyOpeners(n.Ino))
	if err != nil {
		return err
	}
	unfinished := slices.Contains(list, opener{id, fs.UseWrite, n.Closed})
	if err := t.events.emitClosed(n); err != nil || !unfinished {
		return err
	}
	return t.putOpener(n.Ino, opener{id, fs.UseWrite, n.Closed})
}

// giveUpOnWriters is for a file whose mark a person has removed. It counts as completed without the
// suspended mounts that were writing it; see Writing.
func (t *txn) giveUpOnWriters(n *inode) error {
	list, err := getOpeners(t.v, keyOpeners(n.Ino))
	if err != nil {
		return err
	}

	for _, o := range list {
		presence, err := PresenceOf(t.v, o.session)
		if err != nil {
			return err
		}
		if presence != Suspended || o.use != fs.UseWrite {
			continue
		}

		o.closed = math.MaxInt64 // no version of the file
		if err := t.putOpener(n.Ino, o); err != nil {
			return err
		}
	}
	return nil
}

// openFile is a file that a certain session has open.
type openFile struct {
	ino fs.Ino
	opener
}

// filesOf returns the files of which one of these sessions has recorded a use. It reads the notes
// of all open files.
func filesOf(r kv.Reader, sessions map[fs.SessionID]bool) (files []openFile, err error) {
	notes, err := NotesWithPrefix(r, OpenFileNotes)
	if err != nil {
		return nil, err
	}

	for _, name := range slices.Sorted(maps.Keys(notes)) {
		var list openers
		if err := parse(NoteKey(name), notes[name], list.decode); err != nil {
			return nil, err
		}

		i := slices.IndexFunc(list, func(o opener) bool { return sessions[o.session] })
		if ino, ok := fileOfNote(name); ok && i >= 0 {
			files = append(files, openFile{ino, list[i]})
		}
	}
	return files, nil
}

// leaveFiles marks the files that a session was writing when it ended. Unless the session is only
// suspended, it is also removed from the notes of all open files.
func (t *txn) leaveFiles(op *fs.CloseSession) error {
	files, err := filesOf(t.v, map[fs.SessionID]bool{op.ID: true})
	if err != nil || len(files) == 0 {
		return err
	}

	// A suspension has marked them already, and a person may have removed the marks since.
	presence, err := PresenceOf(t.v, op.ID)
	if err != nil {
		return err
	}

	for _, f := range files {
		if f.writes() {
			t.noteReleased(f.ino)
		}
		if f.writes() && presence == Live {
			if err := t.markInterrupted(f); err != nil {
				return err
			}
		}
		if !op.Suspend {
			if err := t.putOpener(f.ino, opener{session: op.ID, use: fs.UseNone}); err != nil {
				return err
			}
		}
	}
	return nil
}

// forgetOpeners deletes the notes of the files that the Tx has deleted.
func (t *txn) forgetOpeners() error {
	for _, n := range t.inodes.list {
		if !n.gone || !n.IsRegular() {
			continue
		}
		key := keyOpeners(n.Ino)
		_, found, err := t.v.Get(key)
		if err != nil {
			return storage(err)
		}
		if found {
			t.v.Delete(key)
		}
	}
	return nil
}

// OpenBy returns the highest Presence among the mounts that have recorded a use of a file.
func OpenBy(r kv.Reader, ino fs.Ino) (Presence, error) {
	list, err := getOpeners(r, keyOpeners(ino))
	if err != nil {
		return Absent, err
	}

	sessions := roster{from: r}
	highest := Absent
	for _, o := range list {
		p, err := sessions.presenceOf(o.session)
		if err != nil {
			return Absent, err
		}
		highest = max(highest, p)
	}
	return highest, nil
}

// OpenOrphans returns the deleted files of which some mount has recorded a use.
func OpenOrphans(r kv.Reader) ([]fs.Ino, error) {
	notes, err := NotesWithPrefix(r, OpenFileNotes)
	if err != nil {
		return nil, err
	}
	var list []fs.Ino
	for name := range notes {
		ino, err := strconv.ParseUint(name[len(OpenFileNotes):], 10, 64)
		if err != nil {
			return nil, corrupt(NoteKey(name), err)
		}
		_, orphan, err := r.Get(key1(nil, tagOrphan, ino))
		if err != nil {
			return nil, storage(err)
		}
		if orphan {
			list = append(list, fs.Ino(ino))
		}
	}
	slices.Sort(list)
	return list, nil
}

// Writing reports whether a mount may still be writing a file that has a name. A suspended mount
// may never return, so it counts only until the file is completed without it.
func Writing(r kv.Reader, ino fs.Ino) (bool, error) {
	list, err := getOpeners(r, keyOpeners(ino))
	if err != nil || len(list) == 0 {
		return false, err
	}
	var n inode
	found, err := load(r, key1(nil, tagInode, ino), n.decode)
	if err != nil || !found || n.Nlink == 0 {
		return false, err
	}

	sessions := roster{from: r}
	for _, o := range list {
		p, err := sessions.presenceOf(o.session)
		if err != nil {
			return false, err
		}
		writes := p == Live && o.writes()
		stalled := p == Suspended && o.use == fs.UseWrite && o.closed == n.Closed
		if writes || stalled {
			return true, nil
		}
	}
	return false, nil
}
