package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// This file has the rules that look at what is below a directory that moves. All writers wait
// meanwhile, so a tree that is too large gets KindCrossDevice, and mv copies it.

// maxConfinedDepth is how deep a confined Tx may nest directories. Beyond maxDepth they would be
// taken for a cycle, and others may still move the folder deeper.
const maxConfinedDepth = maxDepth / 2

var errLargeTree = fs.Errorf("", fs.KindCrossDevice, "", "the folder has too many entries for this move; copy it instead")

// depthOf returns the number of names in a directory's path.
func (t *txn) depthOf(dir *inode) (int, error) {
	depth := -1
	err := ascend(dir.Ino, t.inode, func(*inode) (bool, error) {
		depth++
		return true, nil
	})
	return depth, err
}

// mayNestIn checks the depth of a new directory.
func (t *txn) mayNestIn(dir *inode) error {
	if t.tx.Within == 0 {
		return nil
	}
	depth, err := t.depthOf(dir)
	if err == nil && depth >= maxConfinedDepth {
		return fs.KindNameTooLong
	}
	return err
}

// mayNest checks the depths that a rename gives to directories.
func (t *txn) mayNest(m *move, exchange bool) error {
	if t.tx.Within == 0 || m.from == m.to {
		return nil
	}
	if err := t.mayNestTree(m.n, m.from, m.to); err != nil || !exchange {
		return err
	}
	return t.mayNestTree(m.old, m.to, m.from)
}

func (t *txn) mayNestTree(top, from, to *inode) error {
	if !top.IsDir() {
		return nil
	}
	before, err := t.depthOf(from)
	if err != nil {
		return err
	}
	depth, err := t.depthOf(to)
	if err != nil || depth <= before {
		return err
	}

	for level := []*inode{top}; len(level) > 0; depth++ {
		if depth >= maxConfinedDepth {
			return fs.KindNameTooLong
		}
		if level, err = t.nextLevel(level, fs.ModeDir); err != nil {
			return err
		}
	}
	return nil
}

// markLinksBelow applies markLink to all below a directory that a confined Tx moves. The machine
// could otherwise bring another user's link to a path at which a function follows it.
func (t *txn) markLinksBelow(top *inode) (err error) {
	if t.tx.Within == 0 {
		return nil
	}

	for level := []*inode{top}; len(level) > 0; {
		if level, err = t.nextLevel(level, fs.ModeDir, fs.ModeSymlink); err != nil {
			return err
		}
		for _, n := range level {
			if n.IsDir() || n.Rdev == fs.ScopedLink {
				continue
			}
			if shared, err := t.isAlsoOutside(n.Ino); err != nil || shared {
				return orElse(err, fs.KindCrossDevice)
			}
			t.markLink(n)
			t.bump(n)
		}
	}
	return nil
}

// carryFolders lets directories move to other quotas with their entries.
func (t *txn) carryFolders(tops ...*inode) error { return t.refuseWhole(tops[0], t.markCarried(tops)) }

// refuseWhole keeps errLargeTree from a mount. After KindCrossDevice, GNU mv renames the files one
// by one, and so splits a folder that does not fit, or shows a marker before the rest.
func (t *txn) refuseWhole(top *inode, err error) error {
	_, isUndo := t.tx.Ops[0].(*fs.Undo)
	// Its kernel has checked it, or its token confines it.
	ofMount := !isUndo && (!t.tx.Check || t.tx.Within != 0)
	if ofMount && err == errLargeTree {
		return fs.Errorf("", fs.KindTooBig, top.Name, "at most %d files and folders can make this move "+
			"at once; move parts of the folder, or copy it with cp -a, which shares the data", fs.MaxCarried)
	}
	return err
}

func (t *txn) markCarried(level []*inode) (err error) {
	for carried := 0; len(level) > 0; {
		for _, n := range level {
			carried += int(n.Entries)
			n.carried = true
		}
		if carried > fs.MaxCarried {
			return errLargeTree
		}
		if level, err = t.nextLevel(level); err != nil {
			return err
		}
	}
	return nil
}

// nextLevel returns the entries of some inodes, or only those of some types.
func (t *txn) nextLevel(level []*inode, types ...uint32) (next []*inode, err error) {
	onlyDirs := slices.Equal(types, []uint32{fs.ModeDir})
	var found []fs.Ino
	for _, dir := range level {
		wanted := int(dir.Entries)
		if onlyDirs {
			wanted = int(dir.Nlink) - 2
		}
		if wanted <= 0 {
			continue
		}

		end := len(found) + wanted
		err := scan(t.v, key1(nil, tagEntry, dir.Ino), key1(nil, tagEntry, dir.Ino+1), false, func(k, v []byte) (bool, error) {
			if within, _ := t.climbed.pass(dir); !within {
				return false, errLargeTree
			}
			var e entry
			err := parse(k, v, e.decode)
			if len(types) == 0 || slices.Contains(types, e.Type) {
				found = append(found, e.Ino)
			}
			return len(found) < end, err
		})
		if err != nil {
			return nil, err
		}
	}

	for _, ino := range found {
		n, err := t.inode(ino)
		if err != nil {
			return nil, dangling(err, ino)
		}
		next = append(next, n)
	}
	return next, nil
}
