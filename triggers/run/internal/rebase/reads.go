// Package rebase lets the transaction of a long call commit after changes that cannot have affected
// its result. The host records in a Reads what the call has seen, and after a conflict Reads.Rebase
// states the same transaction in terms of the present. The metadata validates that like any other.
//
// Two kinds of change are harmless:
//
//   - A file that the call has only read has new times, names or extended attributes. Its content,
//     owner and permissions are the same. The call then counts as having run before that change.
//   - A directory that was missing on the way to the call's files has been created, as by another
//     call of the same function. The call then uses that one, if all that it missed below is still
//     missing.
package rebase

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// Reads records what a call has seen. The zero value is empty. Saw and Missed may be called on
// nil. It is not safe for concurrent use.
type Reads struct {
	files map[fs.Ino]*file
	gaps  map[dentry]*Gap // in directories that the call has not created
	made  map[fs.Ino]*Gap // the directories that it has created
}

// file is what the call first saw of an inode that is no directory.
type file struct {
	attr   fs.Attr
	acl    acl.List
	hasACL bool // the call has looked at acl, which may be nil
	exact  bool // any change is a conflict
}

type dentry struct {
	dir  fs.Ino
	name string
}

// A Gap is a name that was missing.
type Gap struct {
	below map[string]*Gap // what the call has missed or created below it
	made  madeDir         // the directory that the call has created there; zero if none
	exact bool            // it must stay missing
}

// madeDir is the part of a directory's fs.Attr that matters. A call has a Gap for each new file.
type madeDir struct {
	Ino            fs.Ino
	Mode, UID, GID uint32
	HasXattr       bool
}

// Saw records the attributes of an inode, each time that the call gets them.
func (r *Reads) Saw(a *fs.Attr) {
	if r == nil || a.IsDir() {
		return
	}
	if f := r.files[a.Ino]; f != nil {
		f.exact = f.exact || !alike(&f.attr, a)
		return
	}
	if r.files == nil {
		r.files = make(map[fs.Ino]*file)
	}
	r.files[a.Ino] = &file{attr: *a}
}

// alike reports whether two states of a file have the same content, owner and permission bits.
func alike(a, b *fs.Attr) bool {
	return a.DataVersion == b.DataVersion && a.Size == b.Size && a.Flags == b.Flags &&
		a.Mode == b.Mode && a.UID == b.UID && a.GID == b.GID
}

// SawACL records the access ACL of an inode, from which a result gets its permissions.
func (r *Reads) SawACL(ino fs.Ino, list acl.List) {
	if f := r.files[ino]; f != nil {
		f.exact = f.exact || f.hasACL && !slices.Equal(f.acl, list)
		f.acl, f.hasACL = list, true
	}
}

// SawXattrs records that the call has read the extended attributes of an inode.
func (r *Reads) SawXattrs(ino fs.Ino) {
	if f := r.files[ino]; f != nil {
		f.exact = true
	}
}

// Missed records that dir has no such name, while rest of a path was still to be resolved. It
// returns the Gap of the whole path.
func (r *Reads) Missed(dir fs.Ino, name, rest string) *Gap {
	if r == nil {
		return nil
	}
	g := r.gap(dentry{dir, name})
	for name := range strings.SplitSeq(rest, "/") {
		if name != "" {
			g = g.Below(name)
		}
	}
	return g
}

// Made records that the call has created a directory.
func (r *Reads) Made(dir fs.Ino, name string, a *fs.Attr) {
	if r.made == nil {
		r.made = make(map[fs.Ino]*Gap)
	}
	g := r.gap(dentry{dir, name})
	g.made = madeDir{a.Ino, a.Mode, a.UID, a.GID, a.HasXattr}
	r.made[a.Ino] = g
}

// Listed records that the call has listed a directory.
func (r *Reads) Listed(dir fs.Ino) { r.made[dir].Keep() }

// Keep records that the call depends on all that is missing at g, not just on some names below it.
// g may be nil.
func (g *Gap) Keep() {
	if g != nil {
		g.exact = true
	}
}

func (r *Reads) gap(at dentry) *Gap {
	if dir := r.made[at.dir]; dir != nil {
		return dir.Below(at.name)
	}
	if r.gaps == nil {
		r.gaps = make(map[dentry]*Gap)
	}
	if r.gaps[at] == nil {
		r.gaps[at] = new(Gap)
	}
	return r.gaps[at]
}

// Below records that the call has missed a name below g, and returns its Gap.
func (g *Gap) Below(name string) *Gap {
	if g == nil {
		return nil
	}
	if g.below == nil {
		g.below = make(map[string]*Gap)
	}
	if g.below[name] == nil {
		g.below[name] = new(Gap)
	}
	return g.below[name]
}
