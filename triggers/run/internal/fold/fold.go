// Package fold removes from a function's transaction the files and directories that it creates and
// removes again. Programs make many: SQLite writes a journal for each of its own transactions.
package fold

import "github.com/wakefs/wakefs/fs"

// Ops returns the operations of tx without those on temporary inodes, and the stripes that only
// these had. Applied to a state in which the preconditions of tx hold, the result gives the same
// tree. tx must have applied without an error, and is not changed.
func Ops(tx *fs.Tx) (kept []fs.Op, unused []fs.Stripe) {
	f := folder{names: map[name]fs.Ino{}, created: map[fs.Ino]*inode{}}
	for _, p := range tx.Pre {
		if p.Kind == fs.PreEntry {
			f.names[name{p.Ino, p.Name}] = p.Child
		}
	}
	subjects := make([]fs.Ino, len(tx.Ops))
	for i, op := range tx.Ops {
		var known bool
		subjects[i], known = f.follow(op)
		if !known {
			return tx.Ops, nil
		}
	}
	for ino, n := range f.created {
		if n.links > 0 {
			f.keep(ino)
		}
	}
	for _, ino := range f.needed {
		f.keep(ino)
	}
	for i, op := range tx.Ops {
		if n := f.created[subjects[i]]; n == nil || n.kept {
			kept = append(kept, op)
		} else if commit, ok := op.(*fs.Commit); ok {
			unused = append(unused, commit.Stripes...)
		}
	}
	return kept, unused
}

// name is a directory entry.
type name struct {
	dir  fs.Ino
	name string
}

// inode is one that the transaction creates.
type inode struct {
	links int
	needs []fs.Ino // must be kept if this one is
	kept  bool
}

// folder follows the names through a transaction.
type folder struct {
	names   map[name]fs.Ino // 0 for a name that does not exist; no key if that is unknown
	created map[fs.Ino]*inode
	needed  []fs.Ino // by operations on inodes that existed before
}

// follow applies an operation to the names. It returns the inode that the operation is about, and
// false if it cannot tell.
func (f *folder) follow(op fs.Op) (subject fs.Ino, known bool) {
	switch o := op.(type) {
	case *fs.Create:
		f.created[o.Ino] = new(inode)
		f.link(o.Ino, name{o.Parent, o.Name})
		return o.Ino, true
	case *fs.Link:
		f.link(o.Ino, name{o.Parent, o.Name})
		return o.Ino, true
	case *fs.Unlink:
		return f.unlink(name{o.Parent, o.Name})
	case *fs.Rename:
		return f.rename(o)
	case *fs.Commit:
		return o.Ino, true
	case *fs.SetAttr:
		return o.Ino, true
	case *fs.SetXattr:
		return o.Ino, true
	case *fs.Punch:
		return o.Ino, true
	case *fs.Clone:
		f.need(o.Dst, o.Src)
		return o.Dst, true
	}
	return 0, false
}

func (f *folder) lookup(at name) (ino fs.Ino, known bool) {
	ino, known = f.names[at]
	return ino, known || f.created[at.dir] != nil
}

func (f *folder) link(ino fs.Ino, at name) {
	if at.name == "" { // a file without a name
		f.need(ino, at.dir)
		return
	}
	f.names[at] = ino
	f.need(ino, at.dir)
	if n := f.created[ino]; n != nil {
		n.links++
	}
}

func (f *folder) unlink(at name) (ino fs.Ino, known bool) {
	ino, known = f.lookup(at)
	f.names[at] = 0
	if n := f.created[ino]; n != nil {
		n.links--
	}
	return ino, known
}

func (f *folder) rename(o *fs.Rename) (subject fs.Ino, known bool) {
	from, to := name{o.Parent, o.Name}, name{o.NewParent, o.NewName}
	moved, knownFrom := f.lookup(from)
	replaced, knownTo := f.lookup(to)
	if !knownFrom || !knownTo || o.Exchange || o.Whiteout != 0 {
		return 0, false
	}
	if moved != replaced { // otherwise nothing happens
		f.unlink(from)
		f.unlink(to)
		f.link(moved, to)
	}
	if replaced != 0 {
		f.need(replaced, moved) // this rename is what removes it
	}
	return moved, true
}

// need records that the operations on ino cannot be kept without those on other.
func (f *folder) need(ino, other fs.Ino) {
	if n := f.created[ino]; n != nil {
		n.needs = append(n.needs, other)
	} else {
		f.needed = append(f.needed, other)
	}
}

func (f *folder) keep(ino fs.Ino) {
	for work := []fs.Ino{ino}; len(work) > 0; {
		n := f.created[work[len(work)-1]]
		work = work[:len(work)-1]
		if n != nil && !n.kept {
			n.kept, work = true, append(work, n.needs...)
		}
	}
}
