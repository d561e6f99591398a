package model

import (
	"maps"
	"time"
)

// A cause is the way in which a step loses files. It is empty if undo promises nothing about it.
type cause string

const (
	deletes    cause = "deletes"
	overwrites cause = "overwrites"
	calls      cause = "changes in a call"
)

// undoFlags has what undo needs for a cause.
var undoFlags = map[cause]string{overwrites: "--overwritten", calls: "--calls"}

// A loss is a path that has lost its file, or whose file has lost a state that the trash may show.
type loss struct {
	before  tree
	path    string
	cause   cause
	last    bool // no other name has that file with that content
	settled bool // an undo has brought it back, or history has forgotten it
}

func (l *loss) entry() *entry { return l.before[l.path] }

func (l *loss) belongsInTrash() bool {
	hasContent := l.entry().isFile() && l.entry().content != ""
	return hasContent && l.last && !l.settled && (l.cause == deletes || l.cause == overwrites)
}

// A mark is the moment to which an undo goes back.
type mark struct {
	time    time.Time
	tree    tree
	losses  int      // that were before it
	causes  []cause  // of each change since
	folders []string // whose objects S3 has deleted since
}

func (w *world) setMark() { w.mark = mark{time: time.Now(), tree: w.tree, losses: len(w.losses)} }

func setMark() step {
	return step{text: "MARK=$(date -u +%FT%T.%NZ)", take: func(w *world) error {
		w.setMark()
		return nil
	}}
}

// noteReplacement notes that a file of the same owner has taken the place of another. Only a step
// that overwrites is known to do that at once. After any other, the series of saves is unknown.
func (w *world) noteReplacement(old, next *inode, by cause) {
	if by == overwrites {
		old.successor = next
		return
	}
	var earlier []*inode
	for _, n := range w.inodes {
		if n.lastSuccessor() == old {
			earlier = append(earlier, n)
		}
	}
	for _, n := range earlier {
		n.successor = nil
	}
}

func (w *world) noteLosses(c *change) {
	untouched := func(a, b *entry) bool { return a.ino == b.ino && a.ctime == b.ctime }
	if c.unsure || !maps.EqualFunc(c.before, c.after, untouched) {
		w.mark.causes = append(w.mark.causes, c.cause)
	}
	contents := map[uint64]string{}
	for _, e := range c.after {
		contents[e.ino] = e.content
	}
	for _, p := range c.before.paths() {
		old, now := c.before[p], c.after[p]
		lost := now == nil || now.ino != old.ino || now.content != old.content
		// History keeps a file's state before any change that can be taken back, such as a call's chmod.
		undoable := c.cause == calls || c.undo
		if lost || undoable && !old.isDir() && now.ctime != old.ctime {
			content, exists := contents[old.ino]
			last := !exists || content != old.content
			if !exists && old.isFile() && now.isFile() && now.uid == old.uid {
				w.noteReplacement(w.inodes[old.ino], w.inodes[now.ino], c.cause)
			}
			w.losses = append(w.losses, &loss{before: c.before, path: p, cause: c.cause, last: last})
		}
	}
}
