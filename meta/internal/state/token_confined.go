package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file has the rules for a Tx with fs.Tx.Within. No log holds such a Tx. token_open.go has
// the rules for open files, token_links.go for hard links, and token_commit.go for times and
// stripes.

// namedInodes returns the existing inodes that an operation names. It returns false for all
// operations that have no rule here.
func namedInodes(op fs.Op) (inodes []fs.Ino, allowed bool) {
	switch op := op.(type) {
	case *fs.Create:
		return []fs.Ino{op.Parent}, true
	case *fs.Link:
		return []fs.Ino{op.Parent, op.Ino}, true
	case *fs.Unlink:
		return []fs.Ino{op.Parent}, true
	case *fs.Rename:
		return []fs.Ino{op.Parent, op.NewParent}, true
	case *fs.SetAttr:
		return []fs.Ino{op.Ino}, true
	case *fs.SetXattr:
		return []fs.Ino{op.Ino}, true
	case *fs.Commit:
		return []fs.Ino{op.Ino}, true
	case *fs.Punch:
		return []fs.Ino{op.Ino}, true
	case *fs.Clone:
		return []fs.Ino{op.Dst, op.Src}, true
	case *fs.Alloc:
		return nil, true
	}
	return nil, false
}

// NamesOnlyInside reports whether all inodes that a Tx names are inside its folder, open in its
// session, or new with a number of that session.
func NamesOnlyInside(r kv.Reader, tx *fs.Tx) (bool, error) {
	var s session
	if _, err := load(r, key1(nil, tagSession, tx.Session), s.decode); err != nil {
		return false, err
	}

	var steps climb
	known := map[fs.Ino]bool{}
	for _, op := range tx.Ops {
		inodes, _ := namedInodes(op)
		if create, ok := op.(*fs.Create); ok {
			known[create.Ino] = known[create.Ino] || rangeWith(s.Unused, create.Ino) >= 0
			inodes = append(inodes, create.Ino) // a Tx that is sent again has used its number
		}

		for _, ino := range inodes {
			if known[ino] {
				continue
			}
			err := visitorOf(tx).mayRead(r, getterOf(r), ino, 0, &steps)
			if kind := fs.KindOf(err); kind == fs.KindNotFound || kind == fs.KindAccess {
				return false, nil
			}
			if err != nil {
				return false, err
			}
			known[ino] = true
		}
	}
	return true, nil
}

// checkFolder refuses all changes in a folder that has come to lie among the scripts of the
// functions, or on the way to them.
func (t *txn) checkFolder() error {
	if t.tx.Within == 0 || t.onlyKeepsOpen() {
		return nil
	}
	scripts, searched, err := t.findScripts()
	if err != nil {
		return err
	}

	way, err := turnsTo(t.inode, t.tx.Within)
	amongScripts := slices.ContainsFunc(way, func(turn Turn) bool { return turn.Dir == scripts })
	if amongScripts || scripts == t.tx.Within || slices.Contains(searched, t.tx.Within) {
		return fs.KindAccess
	}
	return err
}

// maxLinks bounds the symbolic links that are followed for one path, as in Linux.
const maxLinks = 40

// findScripts follows fs.ScriptDir through any symbolic links. It returns the directory at the end,
// or 0 if there is none, and those in which it has looked up a name.
func (t *txn) findScripts() (dir fs.Ino, searched []fs.Ino, err error) {
	dir = fs.RootIno
	for rest, links := fs.ScriptDir, 0; rest != ""; {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		if name == "" || name == "." {
			continue
		}

		searched = append(searched, dir)
		n, err := t.lookUp(dir, name)
		switch {
		case n == nil:
			return 0, searched, err
		case n.IsDir():
			dir = n.Ino
		case n.Mode&fs.ModeType != fs.ModeSymlink || links == maxLinks:
			return 0, searched, nil
		default:
			links++
			rest = n.Target + "/" + rest
			if strings.HasPrefix(n.Target, "/") {
				dir = fs.RootIno
			}
		}
	}
	return dir, searched, nil
}

// lookUp returns the inode of a name in a directory, or nil. The name may be "..".
func (t *txn) lookUp(dir fs.Ino, name string) (*inode, error) {
	if name == ".." {
		n, err := t.inode(dir)
		if err != nil {
			return nil, err
		}
		return t.inode(n.Parent)
	}

	e, found, err := t.entry(dir, name)
	if err != nil || !found {
		return nil, err
	}
	return t.inode(e.Ino)
}

// markLink makes a symbolic link an fs.ScopedLink if a confined Tx has just moved it.
func (t *txn) markLink(n *inode) {
	if t.tx.Within != 0 && n.Mode&fs.ModeType == fs.ModeSymlink {
		n.Rdev = fs.ScopedLink
	}
}

// isOutside reports whether an inode is out of the Tx's reach: not inside its folder, or only below
// a directory that its user can neither search nor chmod.
func (t *txn) isOutside(ino fs.Ino) (bool, error) {
	if t.tx.Within == 0 {
		return false, nil
	}
	inside, err := visitorOf(t.tx).reaches(t.v, t.inode, ino, &t.climbed)
	return !inside, err
}

// checkWithin checks an operation just before it is applied.
func (t *txn) checkWithin(op fs.Op) error {
	if t.tx.Within == 0 {
		return nil
	}
	inodes, allowed := namedInodes(op)
	if !allowed {
		return fs.KindPermission
	}
	if t.onlyKeepsOpen() {
		// A file that is out of reach counts as gone, so that the sender need not close it.
		err := visitorOf(t.tx).mayRead(t.v, t.inode, inodes[0], 0, &t.climbed)
		if fs.KindOf(err) == fs.KindAccess {
			return fs.KindNotFound
		}
		return err
	}

	for _, ino := range inodes {
		open, err := t.descriptorAllows(op, ino)
		if err != nil {
			return err
		}
		if open {
			continue
		}
		if outside, err := t.isOutside(ino); err != nil || outside {
			return orElse(err, t.refusalFor(ino))
		}
	}
	return t.checkLinks(op)
}

// isHidden reports whether a Tx may have no precondition on an inode.
func (t *txn) isHidden(ino fs.Ino) (bool, error) {
	if outside, err := t.isOutside(ino); err != nil || !outside {
		return false, err
	}
	o, err := t.descriptor(ino)
	return !o.isOpen(), err
}

// refusalFor returns the error for an inode out of reach. The sender knows that it exists only if
// it is inside, or on the way there.
func (t *txn) refusalFor(ino fs.Ino) error {
	if inside, err := isInside(t.v, t.inode, t.tx.Within, ino, new(climb).pass); err != nil || inside {
		return orElse(err, fs.KindAccess)
	}
	way, err := turnsTo(t.inode, t.tx.Within)
	if ino == fs.RootIno || slices.ContainsFunc(way, func(turn Turn) bool { return turn.Dir == ino }) {
		return fs.KindAccess
	}
	return orElse(err, fs.KindNotFound)
}

// ownsWithin reports whether the owner of an inode may use it whatever its mode, which the owner
// could change. The mount's kernel has checked the caller. git fills files that have mode 0444, and
// root's rsync fills directories that have mode 0555.
func (t *txn) ownsWithin(n *inode) bool { return t.tx.Within != 0 && n.UID == t.tx.Cred.UID }

// maySetOthers checks a SetAttr of another user's inode. It covers the masks that a kernel sends
// only after checks of its own, such as fs.SetKillPriv.
func (t *txn) maySetOthers(op *fs.SetAttr, n *inode) error {
	if op.Set&fs.SetFlags != 0 || op.Set&fs.SetKillPriv != 0 && !n.IsRegular() {
		return fs.KindPermission
	}
	if op.Set&(fs.SetSize|fs.SetKillPriv) == 0 { // a descriptor gives no right to touch a file
		return t.mayByMode(n, MayWrite)
	}
	return t.may(n, MayWrite)
}

// A confined session may give a new inode only a number that it has allocated, and only once. Any
// other number may be one that another mount is about to use, or that history knows.

// keptAllocs is for how many of its Allocs a session's numbers stay valid.
const keptAllocs = 8

// inoRange is the numbers from first up to end, which is not among them.
type inoRange struct {
	first, end fs.Ino
	age        uint32 // the session's Allocs since
}

// rangeWith returns the index of the range that has a number, or -1.
func rangeWith(list []inoRange, ino fs.Ino) int {
	return slices.IndexFunc(list, func(r inoRange) bool { return r.first <= ino && ino < r.end })
}

// reserveNumbers gives the session the numbers of an Alloc that is about to be applied.
func (t *txn) reserveNumbers(op *fs.Alloc) error {
	if op.Inos > fs.MaxScopedAlloc || op.Stripes > fs.MaxScopedAlloc || len(t.tx.Ops) > 1 {
		return invalid("an allocation needs a Tx of its own, and is limited to %d numbers", fs.MaxScopedAlloc)
	}
	return t.changeUnused(func(list []inoRange) ([]inoRange, error) {
		for i := range list {
			list[i].age++
		}
		return append(list, inoRange{t.c.NextIno, t.c.NextIno + fs.Ino(op.Inos), 0}), nil
	})
}

// useNumber takes the number of a new inode from the session.
func (t *txn) useNumber(ino fs.Ino) error {
	return t.changeUnused(func(list []inoRange) ([]inoRange, error) {
		i := rangeWith(list, ino)
		if i < 0 {
			return nil, invalid("inode number %d is not an unused one of this session", ino)
		}
		r := list[i]
		return slices.Replace(list, i, i+1, inoRange{r.first, ino, r.age}, inoRange{ino + 1, r.end, r.age}), nil
	})
}

func (t *txn) changeUnused(change func([]inoRange) ([]inoRange, error)) error {
	var s session
	key := key1(nil, tagSession, t.tx.Session)
	if found, err := load(t.v, key, s.decode); err != nil || !found {
		return orElse(err, fs.KindStale)
	}
	list, err := change(s.Unused)
	if err != nil {
		return err
	}

	s.Unused = slices.DeleteFunc(list, func(r inoRange) bool { return r.first == r.end || r.age >= keptAllocs })
	t.v.Set(key, s.append(nil))
	return nil
}
