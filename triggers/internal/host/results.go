package host

import (
	iofs "io/fs"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/wake"
)

// The permissions that lead to a file's content, as in an ACL.
const (
	mayRead   = 4
	maySearch = 1
)

// Guards returns the attributes of source, followed by those of the folders that restrict access
// to it but would not restrict access to result. Package wake derives a result's permissions from
// them. Results do not get the source's ACL, so each mode has only what the inode's ACL grants to a
// whole class.
//
// A result can have an ACL of its own, whose mask is the group bits of its mode. If that ACL names
// a reader who may be unable to read the source, the source is reported without group bits.
func (h *Host) Guards(source, result string) ([]wake.Attr, error) {
	if h.own.has(source) {
		a, err := h.own.stat(source)
		return []wake.Attr{a}, err
	}
	from, err := h.paths.Trail(h.ctx, source, true)
	if err != nil {
		return nil, toScript(err)
	}
	// The function depends on the source's attributes, so they become a precondition.
	file, err := h.c.GetAttr(h.ctx, from.End().Ino)
	if err != nil {
		return nil, toScript(err)
	}
	h.reads.Saw(&file)
	to, err := h.paths.Trail(h.ctx, path.Dir(result), true)
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		to = nil // no folder counts as shared; writing the result reports the error
	}
	folders := from[:len(from)-1]
	for i := 0; len(folders) > 0 && i < len(to) && folders[0].Ino == to[i].Ino; i++ {
		folders = folders[1:]
	}
	var guards []wake.Attr
	var barriers []barrier
	for i, a := range append(Trail{file}, folders...) {
		guard := toAttr("", &a)
		list, denied, err := h.accessACL(&a)
		if err != nil {
			return nil, toScript(err)
		}
		guard.Mode &^= denied
		b := barrier{attr: guard, list: list, need: maySearch}
		if i == 0 {
			b.need = mayRead
		}
		if i == 0 || !b.isOpen() {
			guards = append(guards, guard)
		}
		if !b.isOpen() {
			barriers = append(barriers, b)
		}
	}
	// Only where a group is let in and others are not does a result's mask matter.
	onlyGroup := len(barriers) > 0 && !slices.ContainsFunc(barriers, barrier.stopsGroup)
	if !onlyGroup || len(to) == 0 {
		return guards, nil
	}
	h.acls.needed = true
	if err := h.pinACLs(); err != nil {
		return nil, toScript(err)
	}
	readers, err := h.namedReaders(result, to.End())
	if err != nil {
		return nil, toScript(err)
	}
	for _, reader := range readers {
		if slices.ContainsFunc(barriers, func(b barrier) bool { return !b.admits(reader) }) {
			guards[0].Mode &^= 0o070
		}
	}
	return guards, nil
}

// accessACL returns an inode's ACL, and the group and other bits that it denies to some user of
// that class. With an ACL the group bits of a mode are its mask, not what the group may do.
func (h *Host) accessACL(a *fs.Attr) (list acl.List, denied iofs.FileMode, err error) {
	list, err = acl.Read(h.ctx, h.spec, a, acl.Access)
	if fs.KindOf(err) == fs.KindAccess { // an earlier release hides it, and it may deny anything
		return nil, 0o077, nil
	}
	h.reads.SawACL(a.Ino, list)
	return list, iofs.FileMode(list.Denied()), err
}

// namedReaders returns the users and groups whom an ACL of result may allow to read it: the one
// that it has, or the one that a new file inherits from the nearest folder that exists.
func (h *Host) namedReaders(result string, folder fs.Attr) ([]acl.Entry, error) {
	entries, err := acl.Read(h.ctx, h.spec, &folder, acl.Default)
	if err != nil {
		return nil, err
	}
	existing, err := h.paths.Trail(h.ctx, result, true)
	if err == nil { // otherwise it will be new, or writing it reports the error
		file := existing.End()
		list, _, err := h.accessACL(&file)
		if err != nil {
			return nil, err
		}
		entries = append(entries, list...)
	}
	return slices.DeleteFunc(entries, func(e acl.Entry) bool {
		named := e.Tag == acl.NamedUser || e.Tag == acl.NamedGroup
		return !named || e.Perm&mayRead == 0
	}), nil
}

// A barrier is a source, or a folder on the way to it.
type barrier struct {
	attr wake.Attr // without the bits that list denies to some
	list acl.List
	need uint16 // mayRead or maySearch
}

func (b barrier) stopsGroup() bool { return uint16(b.attr.Mode)>>3&b.need == 0 }

// isOpen reports whether everyone passes.
func (b barrier) isOpen() bool { return !b.stopsGroup() && uint16(b.attr.Mode)&b.need != 0 }

// admits reports whether a user or group is certain to pass a barrier that does not stop its own
// group. The groups of a user are unknown.
func (b barrier) admits(who acl.Entry) bool {
	isOwner := who.Tag == acl.NamedUser && who.ID == b.attr.UID
	isGroup := who.Tag == acl.NamedGroup && who.ID == b.attr.GID
	isNamed := slices.ContainsFunc(b.list, func(e acl.Entry) bool {
		return e.Tag == who.Tag && e.ID == who.ID && e.Perm&b.need != 0
	})
	return isOwner || isGroup || isNamed
}
