package state

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// What a colleague takes out of a domain (tree_domains.go) is renamed like anything else. The Tx's
// undo record also pins the tree, and the trash lists it among the deleted files. That copies no
// data and counts in no quota.
//
// While the inode is outside the domain, its item stands for a deleted inode: the permissions of
// then are its last ones, and nothing that happens at the new place concerns the item.

// hasLeft reports whether the Tx has removed a name of the inode, or taken it out of a domain.
func (n *inode) hasLeft() bool { return n.dropped || n.takenFrom != 0 }

// markTakenOut notes in a folder of the trash that its directory was taken out of a domain.
func (t *txn) markTakenOut(folder, from fs.Ino) error {
	it, err := getItem(t.v, folder)
	if err != nil {
		return dangling(err, folder)
	}
	it.takenFrom = from
	t.v.Set(keyItem(folder), it.append(t.buf[:0]))
	return nil
}

// isOutside reports whether an inode that was taken from a domain has not returned there. from is 0
// for an inode that was not taken.
func isOutside(r kv.Reader, ino, from fs.Ino) (bool, error) {
	if from == 0 {
		return false, nil
	}
	for depth := 0; depth < maxDepth && ino != fs.RootIno && ino != from; depth++ {
		last, _, err := lastRights(r, ino)
		if err != nil {
			return true, unlessNotFound(err)
		}
		ino = last.parent
	}
	return ino != from, nil
}

// onlyTookOut reports whether the hold is of a program's rename that replaced nothing.
func (h *Hold) onlyTookOut() bool {
	return h.Kind == RemovalRecord && len(h.Steps) == 1 && h.Steps[0].Kind == StepMove
}

// takenOut returns the inodes that an undo record pins only because they were taken out.
func (h *Hold) takenOut() map[fs.Ino]bool {
	taken := map[fs.Ino]bool{}
	for i := range h.Files {
		if f := &h.Files[i]; f.Exists && !f.Edited {
			taken[f.Ino] = true
		}
	}
	for i := 0; i < len(h.Steps) && len(taken) > 0; i++ {
		if s := &h.Steps[i]; s.Kind == StepRemove {
			delete(taken, s.Ino)
		}
	}
	return taken
}
