package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file decides what history keeps of the files that programs destroy, and of their names.

// noHold is a number that no hold has: the first Tx with history has the next.
const noHold fs.TxNum = 1

const processBits = 23 // PID_MAX_LIMIT is 1<<22, and jobs follow

// isJob reports whether an actor is a server's job.
func isJob(actor uint64) bool { return actor != 0 && fs.IsJob(uint32((actor-1)%(1<<processBits))) }

// actor returns a number for the process that makes the Tx, or 0 if that is not known. A Tx that
// asks for permission checks comes from a server, which acts for many, unless it names a job.
func (t *txn) actor() uint64 {
	isForMany := t.tx.Check && !fs.IsJob(t.tx.Cred.Process)
	if t.num == 0 || !t.upgraded() || isForMany || t.tx.Cred.Process == fs.UnknownProcess {
		return 0
	}
	return uint64(t.tx.Session)<<processBits + uint64(t.tx.Cred.Process) + 1
}

// isRecent reports whether a time is within the minimum age of the Tx's.
func (t *txn) isRecent(at int64) bool { return max(t.tx.Time-at, at-t.tx.Time) < t.c.History.MinAge }

// isScratch reports whether a file is young, and the Tx comes from the process that created it.
func (t *txn) isScratch(n *inode) bool {
	own := !t.upgraded() || n.Creator != 0 && n.Creator == t.actor()
	return own && !n.IsDir() && t.isRecent(n.Btime) // even a young directory may have had old files
}

// worthRecording reports whether someone may want back what a program has removed or emptied. Of
// an inode that has the flag fs.NoDump itself, the record gets only the name, so that an undo can
// say what is missing.
func (t *txn) worthRecording(n *inode) (bool, error) {
	if !n.was.named {
		return false, nil
	}
	if transient, err := t.isTransient(n); transient || err != nil {
		return false, err
	}
	excluded, err := t.inExcludedFolder(n)
	if err != nil || excluded {
		return false, err
	}
	if n.Flags&fs.NoDump == 0 {
		return true, nil
	}
	if !t.upgraded() || n.Nlink > 0 {
		return false, nil
	}
	n.heldBy = noHold
	return true, nil
}

// isTransient reports whether a content is one of many that a process makes. A delivery is not,
// while it waits for a function that may consume it (outcome_lost.go).
func (t *txn) isTransient(n *inode) (transient bool, err error) {
	if n.takenFrom != 0 || n.awaited {
		return false, nil
	}
	transient = t.isScratch(n)
	if !transient {
		transient, err = t.isRewrittenAgain(n)
	}
	if !transient || err != nil || n.Arrived == 0 || t.replay || !t.events.wants(fs.EventReady) {
		return transient, err
	}

	err = t.editAnnounced(n.Ino, func(inv *fs.Invocation) bool {
		transient = transient && !inv.Announced.Whole
		return false
	})
	return transient, err
}

// isRewrittenAgain reports whether the Tx empties a file that the same process has just emptied,
// as some do all the time.
func (t *txn) isRewrittenAgain(n *inode) (bool, error) {
	if n.dropped || n.Pinned == 0 {
		return false, nil
	}
	p, held, err := getPin(t.v, n.Ino, n.Pinned)
	recent := held && t.isRecent(p.time)
	if err != nil || !recent || !t.upgraded() {
		return recent, err
	}
	last, err := getHold(t.v, p.hold)
	return last.Actor != 0 && last.Actor == t.actor() && len(last.Steps) == 0, err
}

// inExcludedFolder reports whether a directory above the inode had the flag fs.NoDump.
func (t *txn) inExcludedFolder(n *inode) (_ bool, err error) {
	for depth := 0; depth < maxDepth && n.Ino != fs.RootIno; depth++ {
		n, err = t.inode(n.was.at.dir)
		if err != nil || n.Flags&fs.NoDump != 0 {
			return true, err
		}
	}
	return false, nil
}

// maxFormer is how many former paths a file remembers.
const maxFormer = 4

// rememberPath notes the path that a file is about to lose by a rename, so that it can be purged by
// that path later. Temporary names are left out.
func (t *txn) rememberPath(n *inode, at nameIn) error {
	if t.num == 0 || !t.upgraded() || n.IsDir() || n.made || t.isScratch(n) {
		return nil
	}
	path, err := pathOf(at, t.inode)
	if err != nil {
		return err
	}
	paths := slices.DeleteFunc(n.formerPaths(), func(p string) bool { return p == path })
	paths = append(paths[max(len(paths)-maxFormer+1, 0):], path)
	n.Former = strings.Join(paths, "\x00") + "\x00"
	return nil
}

// wasRenamedTo reports whether a name is the one that the file got for its last former path.
func (n *inode) wasRenamedTo(dir fs.Ino, name string) bool {
	return n.Former != "" && !strings.HasSuffix(n.Former, "\x00\x00") && n.Parent == dir && n.Name == name
}

// leaveName notes that another hard link takes the place of a name, which was not renamed to it.
func (t *txn) leaveName(n *inode, dir fs.Ino, name string) {
	if n.wasRenamedTo(dir, name) && t.revised() {
		n.Former += "\x00"
	}
}

func (n *inode) formerPaths() []string {
	return strings.FieldsFunc(n.Former, func(c rune) bool { return c == 0 })
}

// EachRenamedFrom calls fn with an inode in the past for each former state of a file that had a
// path, or one below it, before it was renamed. It reads the before-images of all inodes.
func EachRenamedFrom(r kv.Reader, path string, fn func(fs.Ino) error) error {
	lo, hi := []byte{tagImage, tagInode}, []byte{tagImage, tagInode + 1}
	return wrapErr("history", path, scan(r, lo, hi, false, func(ik, v []byte) (bool, error) {
		var n inode
		m, err := parseImage(ik, v)
		err = orElse(err, parse(ik, m.val, n.decode))
		if err != nil || !slices.ContainsFunc(n.formerPaths(), func(p string) bool { return Within(p, path) }) {
			return true, err
		}
		shown, err := inodeShowing(r, n.Ino, m.born, m.died)
		if shown != 0 && err == nil {
			err = fn(shown)
		}
		return true, err
	}))
}
