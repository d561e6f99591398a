package host

import (
	"errors"
	iofs "io/fs"
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Open implements wake.Host.
func (h *Host) Open(name string, flag wake.OpenFlag, perm iofs.FileMode) (wake.HostFile, wake.Attr, error) {
	return h.openAs(opening{name: name, flag: flag, mode: fromMode(perm), isUnseen: h.isBookkeeping(name)})
}

// OpenForProgram implements command.Host. The Host's own copies use it too.
func (h *Host) OpenForProgram(name string, flag wake.OpenFlag, perm iofs.FileMode) (wake.HostFile, wake.Attr, error) {
	return h.openAs(opening{name: name, flag: flag, mode: fromMode(perm), isForProgram: true})
}

// An opening is one call of Open or OpenForProgram.
type opening struct {
	name         string
	flag         wake.OpenFlag
	mode         uint32
	isForProgram bool
	isUnseen     bool // the file is neither an input nor an output
}

func (o *opening) has(flag wake.OpenFlag) bool { return o.flag&flag != 0 }

func (o *opening) clientFlags() (flags client.OpenFlags) {
	if o.has(wake.OpenRead) {
		flags |= client.Read
	}
	if o.has(wake.OpenWrite) {
		flags |= client.Write
	}
	if o.has(wake.OpenTrunc) {
		flags |= client.Truncate
	}
	return flags
}

// opened is the outcome of an opening.
type opened struct {
	handle *client.Handle
	attr   fs.Attr
	trail  Trail // nil if the call has created the file
}

func (h *Host) openAs(o opening) (wake.HostFile, wake.Attr, error) {
	name := o.name
	if h.inWork(name) {
		return h.workFiles().Open(name, o.flag, toMode(o.mode&^h.umask))
	}
	if h.own.has(name) {
		return h.own.open(name, o.flag)
	}

	mayBeOutdated := len(h.cache.dirs) > 0
	found, err := h.open(o)
	if err == errHasLinks {
		if err := h.separate(name); err != nil {
			return nil, wake.Attr{}, err
		}
		found, err = h.open(o)
	}
	if fs.KindOf(err) == fs.KindNotFound && o.flag == wake.OpenRead && !o.isUnseen {
		put(&h.inputs.missing, name, true)
	}
	if err != nil {
		return nil, wake.Attr{}, toScript(err)
	}

	a := &found.attr
	f := &File{h: h, f: found.handle, flag: o.flag, name: name, atEnd: h.noteOpen(name, o.flag, a)}
	f.isForProgram, f.mayBeOutdated = o.isForProgram, mayBeOutdated
	if found.trail != nil && o.has(wake.OpenRead) && !o.isUnseen {
		f.trail = append(found.trail[:len(found.trail)-1], *a)
	}
	if o.has(wake.OpenWrite) && !o.isUnseen {
		f.out = h.noteWriter(&o, a, found.trail == nil)
	}
	if o.has(wake.OpenCreate | wake.OpenTrunc) {
		f.noteWrite()
	}
	return f, toAttr(path.Base(name), a), nil
}

func (h *Host) open(o opening) (found opened, err error) {
	what := read
	if o.has(wake.OpenWrite | wake.OpenTrunc) {
		what = change
	}
	trail, err := h.paths.trailFor(h.ctx, what, o.name, true)
	if fs.KindOf(err) == fs.KindNotFound && o.has(wake.OpenCreate) {
		return h.create(o)
	}
	if err != nil {
		return found, err
	}

	a := trail.End()
	switch {
	case o.has(wake.OpenCreate) && o.has(wake.OpenExcl):
		return found, fs.E("open", fs.KindExists, o.name, nil)
	case a.IsDir():
		return found, fs.E("open", fs.KindIsDir, o.name, nil)
	}
	if err := h.mayOpen(&a, o.flag); err != nil {
		return found, err
	}
	if o.has(wake.OpenTrunc) && a.Nlink > 1 && a.IsRegular() {
		return found, errHasLinks
	}

	found.trail = trail
	found.handle, found.attr, err = h.openWhole(o.name, &a, o.clientFlags())
	return found, err
}

// errHasLinks says that a file must be separated from its other names before it is emptied.
var errHasLinks = errors.New("the file has other hard links")

// separate puts an empty file in place of the one at name. Its other names keep the content.
func (h *Host) separate(name string) error {
	name, err := h.endOfLinks(name)
	if err != nil {
		return err
	}
	old, err := h.Inode(name)
	if err != nil {
		return err
	}
	old.Mtime = h.clock()
	_, err = h.renew(name, &old, nil)
	return err
}

// endOfLinks returns a path of the file at name whose last element is no symbolic link. name must
// have been resolved, so the links end.
func (h *Host) endOfLinks(name string) (string, error) {
	a, err := h.Stat(name, false)
	if err != nil || a.Mode.Type() != iofs.ModeSymlink {
		return name, err
	}
	target, err := h.Readlink(name)
	if err != nil {
		return "", err
	}
	return h.endOfLinks(targetOf(name, target))
}

// targetOf returns the path to which a symbolic link leads.
func targetOf(link, target string) string {
	if strings.HasPrefix(target, "/") {
		return target
	}
	return link[:strings.LastIndexByte(link, '/')+1] + target
}

func (h *Host) create(o opening) (found opened, err error) {
	dir, base, err := h.paths.parentFor(h.ctx, change, o.name)
	if err != nil {
		return found, err
	}

	// A function asks for 0644, and means what any program gets: a default ACL may let a team write.
	mode, umask := o.mode, h.umask
	if !o.isForProgram && mode == 0o644 {
		mode, umask = 0o666, 0o022
	}
	found.handle, found.attr, err = h.c.Create(h.ctx, &h.cred, dir.Ino, base, mode, umask, o.clientFlags()&^client.Truncate)
	if fs.KindOf(err) != fs.KindExists || o.has(wake.OpenExcl) {
		return found, err
	}

	// Another call or a program has just made the file: open it. The commit will conflict.
	if _, no := h.paths.resolveFor(h.ctx, change, o.name, true); fs.KindOf(no) != fs.KindNotFound {
		return h.open(o)
	}
	// A dangling symbolic link: create its target.
	if target, no := h.paths.danglingTarget(h.ctx, o.name); no == nil {
		o.name = targetOf(o.name, target)
		return h.open(o)
	}
	return found, err
}

// mayOpen checks the permissions that reads and writes will need, so that the caller learns of them
// when it opens the file, as from open(2).
func (h *Host) mayOpen(a *fs.Attr, flag wake.OpenFlag) error {
	if h.cred.UID == 0 || a.Ino.IsPast() {
		return nil
	}
	var want uint32
	if flag&wake.OpenRead != 0 {
		want |= 4
	}
	if flag&wake.OpenWrite != 0 {
		want |= 2
	}
	// The transaction shows an ACL only to readers of the file, and the session only committed
	// ones.
	list, err := acl.Read(h.ctx, h.spec, a, acl.Access)
	if fs.KindOf(err) == fs.KindAccess {
		list, err = acl.Read(h.ctx, h.meta, a, acl.Access)
	}
	if err == nil && !list.Permits(a, &h.cred, want) {
		err = fs.KindAccess
	}
	return err
}
