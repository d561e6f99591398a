package state

import "github.com/wakefs/wakefs/fs"

// This file has the two rules of tokens that look at what is below a directory that moves. All
// writers wait meanwhile, so a tree that is too large gets KindCrossDevice, and mv copies it.

const (
	// maxConfinedDepth is how deep a confined Tx may nest directories. Beyond maxDepth they would be
	// taken for a cycle, and others may still move the folder deeper.
	maxConfinedDepth = maxDepth / 2
	// maxCarried is how many entries the folder of a token may take along to other quotas.
	maxCarried = 10_000
)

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
		if level, err = t.nextLevel(level, true); err != nil {
			return err
		}
	}
	return nil
}

// carryTokenFolder lets the folder of a token move to other quotas with its entries, and reports
// whether top is one. A copy would be another directory, for which the token is not valid.
func (t *txn) carryTokenFolder(top *inode) (bool, error) {
	marked, err := exists(t.v, keyTokenFolder(top.Ino))
	if err != nil || !marked || !t.revised() {
		return false, err
	}

	carried := 0
	for level := []*inode{top}; len(level) > 0; {
		for _, n := range level {
			carried += int(n.Entries)
			n.carried = true
		}
		if carried > maxCarried {
			return true, errLargeTree
		}
		if level, err = t.nextLevel(level, false); err != nil {
			return true, err
		}
	}
	return true, nil
}

// nextLevel returns the entries of some inodes, or only the directories among those.
func (t *txn) nextLevel(level []*inode, onlyDirs bool) (next []*inode, err error) {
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
			if !onlyDirs || e.Type == fs.ModeDir {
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
