package triggers

import (
	"context"
	"errors"
	"io"
	iofs "io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/internal/egress"
	"github.com/wakefs/wakefs/triggers/internal/fold"
	"github.com/wakefs/wakefs/triggers/internal/rebase"
	"github.com/wakefs/wakefs/triggers/internal/written"
	"github.com/wakefs/wakefs/triggers/wake"
)

// host is the file system as one invocation sees and changes it: a client inside an optimistic
// transaction. It implements wake.Host and is not safe for concurrent use.
type host struct {
	egress.Scope
	ctx  context.Context
	meta fs.Meta // the session, outside the transaction
	spec fs.Speculation
	c    *client.Client
	cred fs.Cred
	// umask is that of a program, while it creates a file or directory.
	umask uint32
	// paths resolves every path of the function; the client's own methods follow any link.
	paths resolver
	// unread is set when the content of a file could not be read.
	unread bool
	wrote  written.List
	claims claims
	reads  rebase.Reads
}

// inlineTotal is how many bytes of small files a call stores in its Tx. Further ones go to stripes,
// because the Tx of a call on another node must fit into one message.
const inlineTotal = 4 << 20

// newHost begins the transaction of an invocation of t.
func newHost(ctx context.Context, meta fs.Meta, stripes *client.Stripes, clock func() int64, t *fs.Trigger,
	chain []string,
) *host {
	spec := meta.Speculate(fs.SpeculateOptions{Cred: t.Owner, Chain: chain, Time: clock()})
	c := client.New(client.Options{Meta: spec, Stripes: stripes, Clock: clock, InlineTotal: inlineTotal})
	h := &host{ctx: ctx, meta: meta, spec: spec, c: c, cred: t.Owner}
	h.paths = resolver{c: c, uid: t.Owner.UID, reads: &h.reads}
	return h
}

// fold returns tx without the files that the call has created and removed again, and deletes their
// shards. The call must have ended.
func (h *host) fold(ctx context.Context, tx *fs.Tx) *fs.Tx {
	folded := *tx
	ops, unused := fold.Ops(tx)
	folded.Ops = slices.Clip(ops)
	for _, st := range unused {
		_ = h.c.Stripes().Delete(ctx, st) // the janitor's sweep finds what is left
	}
	return &folded
}

// abandon deletes the shards that the invocation stored and that will never be committed. The
// janitor's sweep finds any that cannot be deleted now.
func (h *host) abandon(ctx context.Context) {
	for _, op := range h.spec.Tx().Ops {
		if c, ok := op.(*fs.Commit); ok {
			for _, st := range c.Stripes {
				_ = h.c.Stripes().Delete(ctx, st)
			}
		}
	}
}

// kindErrors maps error kinds to the errors that scripts see. All other kinds are I/O errors.
var kindErrors = map[fs.Kind]error{
	fs.KindNotFound:    iofs.ErrNotExist,
	fs.KindExists:      iofs.ErrExist,
	fs.KindPermission:  iofs.ErrPermission,
	fs.KindAccess:      iofs.ErrPermission,
	fs.KindCrossDevice: iofs.ErrPermission,
	fs.KindInvalid:     iofs.ErrInvalid,
	fs.KindNotEmpty:    wake.ErrNotEmpty,
	fs.KindIsDir:       wake.ErrIsDir,
	fs.KindNotDir:      wake.ErrNotDir,
	fs.KindNoSpace:     wake.ErrNoSpace,
	fs.KindQuota:       wake.ErrQuota,
	fs.KindNameTooLong: wake.ErrNameTooLong,
	fs.KindTooBig:      wake.ErrFileTooLarge,
	fs.KindNoAttr:      wake.ErrNoXattr,
	fs.KindReadOnly:    wake.ErrReadOnly,
	fs.KindLoop:        wake.ErrLoop,
	fs.KindUnsupported: wake.ErrNotSupported,
}

func toScript(err error) error {
	if err == nil {
		return nil
	}
	if e, ok := kindErrors[fs.KindOf(err)]; ok {
		return e
	}
	return errors.Join(wake.ErrIO, err)
}

// The mode bits that Go and Linux store in different positions.
var modeBits = []struct {
	unix uint32
	goes iofs.FileMode
}{
	{fs.ModeSetUID, iofs.ModeSetuid}, {fs.ModeSetGID, iofs.ModeSetgid}, {fs.ModeSticky, iofs.ModeSticky},
}

var typeBits = map[uint32]iofs.FileMode{
	fs.ModeDir: iofs.ModeDir, fs.ModeSymlink: iofs.ModeSymlink, fs.ModeFIFO: iofs.ModeNamedPipe,
	fs.ModeSocket: iofs.ModeSocket,
	fs.ModeBlock:  iofs.ModeDevice, fs.ModeChar: iofs.ModeDevice | iofs.ModeCharDevice,
}

func toMode(m uint32) iofs.FileMode {
	out := iofs.FileMode(m&fs.ModePerm) | typeBits[m&fs.ModeType]
	for _, b := range modeBits {
		if m&b.unix != 0 {
			out |= b.goes
		}
	}
	return out
}

func fromMode(m iofs.FileMode) uint32 {
	out := uint32(m.Perm())
	for _, b := range modeBits {
		if m&b.goes != 0 {
			out |= b.unix
		}
	}
	return out
}

func toAttr(name string, a *fs.Attr) wake.Attr {
	return wake.Attr{
		Name: name, Mode: toMode(a.Mode), Size: a.Size, UID: a.UID, GID: a.GID, Nlink: a.Nlink,
		Ino: uint64(a.Ino), Version: uint64(a.Version),
		ModTime: time.Unix(0, a.Mtime), AccessTime: time.Unix(0, a.Atime), ChangeTime: time.Unix(0, a.Ctime),
	}
}

// Stat implements wake.Host.
func (h *host) Stat(name string, follow bool) (wake.Attr, error) {
	a, err := h.paths.resolve(h.ctx, name, follow)
	if err != nil {
		return wake.Attr{}, toScript(err)
	}
	// The function depends on the attributes, so they become a precondition.
	if a, err = h.c.GetAttr(h.ctx, a.Ino); err != nil {
		return wake.Attr{}, toScript(err)
	}
	h.reads.Saw(&a)
	return toAttr(path.Base(name), &a), nil
}

// ReadDir implements wake.Host.
func (h *host) ReadDir(name, after string, limit int) ([]wake.Attr, error) {
	dir, err := h.paths.resolve(h.ctx, name, true)
	if fs.KindOf(err) == fs.KindNotFound {
		h.paths.missed.Keep()
	}
	if err != nil {
		return nil, toScript(err)
	}
	h.reads.Listed(dir.Ino)
	if !dir.IsDir() {
		return nil, wake.ErrNotDir
	}
	entries, err := h.spec.ReadDir(h.ctx, dir.Ino, after, limit)
	if err != nil {
		return nil, toScript(err)
	}
	out := make([]wake.Attr, len(entries))
	for i := range entries {
		if err := h.c.Overlay(h.ctx, &entries[i].Attr); err != nil {
			return nil, toScript(err)
		}
		out[i] = toAttr(entries[i].Name, &entries[i].Attr)
	}
	return out, nil
}

// Open implements wake.Host.
func (h *host) Open(name string, flag wake.OpenFlag, perm iofs.FileMode) (wake.HostFile, wake.Attr, error) {
	var flags client.OpenFlags
	if flag&wake.OpenRead != 0 {
		flags |= client.Read
	}
	if flag&wake.OpenWrite != 0 {
		flags |= client.Write
	}
	if flag&wake.OpenTrunc != 0 {
		flags |= client.Truncate
	}
	handle, a, err := h.open(name, flag, flags, fromMode(perm))
	if err != nil {
		return nil, wake.Attr{}, toScript(err)
	}
	f := &hostFile{h: h, f: handle, flag: flag, name: name}
	if flag&(wake.OpenCreate|wake.OpenTrunc) != 0 {
		f.noteWrite()
	}
	return f, toAttr(path.Base(name), &a), nil
}

func (h *host) open(name string, flag wake.OpenFlag, flags client.OpenFlags, mode uint32) (*client.Handle, fs.Attr, error) {
	a, err := h.paths.resolve(h.ctx, name, true)
	switch {
	case err == nil && flag&wake.OpenCreate != 0 && flag&wake.OpenExcl != 0:
		return nil, a, fs.E("open", fs.KindExists, name, nil)
	case err == nil && a.IsDir():
		return nil, a, fs.E("open", fs.KindIsDir, name, nil)
	case err == nil:
		if err := h.mayOpen(&a, flag); err != nil {
			return nil, a, err
		}
		return h.c.Open(h.ctx, &h.cred, a.Ino, flags)
	case fs.KindOf(err) != fs.KindNotFound || flag&wake.OpenCreate == 0:
		return nil, a, err
	}
	dir, base, err := h.paths.parent(h.ctx, name)
	if err != nil {
		return nil, a, err
	}
	handle, a, err := h.c.Create(h.ctx, &h.cred, dir.Ino, base, mode, h.umask, flags&^client.Truncate)
	if fs.KindOf(err) == fs.KindExists && flag&wake.OpenExcl == 0 {
		// A dangling symbolic link: create its target.
		if target, no := h.Readlink(name); no == nil {
			if !strings.HasPrefix(target, "/") {
				target = name[:strings.LastIndexByte(name, '/')+1] + target
			}
			return h.open(target, flag, flags, mode)
		}
	}
	return handle, a, err
}

// mayOpen checks the permissions that reads and writes will need, so that the caller learns of them
// when it opens the file, as from open(2).
func (h *host) mayOpen(a *fs.Attr, flag wake.OpenFlag) error {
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
	// The transaction shows an ACL only to readers of the file, and the session only committed ones.
	list, err := acl.Read(h.ctx, h.spec, a, acl.Access)
	if fs.KindOf(err) == fs.KindAccess {
		list, err = acl.Read(h.ctx, h.meta, a, acl.Access)
	}
	if err == nil && !list.Permits(a, &h.cred, want) {
		err = fs.KindAccess
	}
	return err
}

// atNew is like at, for a name that is to be created.
func (h *host) atNew(name string, do func(dir fs.Ino, base string) error) error {
	if name == "/" {
		return iofs.ErrExist
	}
	return h.at(name, do)
}

// at calls do with the directory and the last element of a path.
func (h *host) at(name string, do func(dir fs.Ino, base string) error) error {
	dir, base, err := h.paths.parent(h.ctx, name)
	if fs.KindOf(err) == fs.KindNotFound {
		h.paths.missed.Below(base)
	}
	if err != nil {
		return toScript(err)
	}
	err = do(dir.Ino, base)
	if fs.KindOf(err) == fs.KindNotFound {
		h.reads.Missed(dir.Ino, base, "")
	}
	return toScript(err)
}

// Mkdir implements wake.Host.
func (h *host) Mkdir(name string, perm iofs.FileMode) error {
	return h.atNew(name, func(dir fs.Ino, base string) error {
		a, err := h.c.Make(h.ctx, &h.cred, &fs.Create{Parent: dir, Name: base, Mode: fs.ModeDir | fromMode(perm), Umask: h.umask})
		if err == nil {
			h.reads.Made(dir, base, &a)
		}
		return err
	})
}

// Remove implements wake.Host.
func (h *host) Remove(name string) error {
	return h.at(name, func(dir fs.Ino, base string) error {
		a, err := h.c.Lookup(h.ctx, dir, base)
		if err == nil {
			_, err = h.c.Unlink(h.ctx, &h.cred, dir, base, a.IsDir())
		}
		if err == nil {
			h.wrote.Remove(name)
		}
		return err
	})
}

// Rename implements wake.Host.
func (h *host) Rename(oldName, newName string) error {
	return h.at(oldName, func(from fs.Ino, base string) error {
		to, newBase, err := h.paths.parent(h.ctx, newName)
		if err == nil {
			_, err = h.c.Rename(h.ctx, &h.cred, &fs.Rename{Parent: from, Name: base, NewParent: to.Ino, NewName: newBase})
		}
		if err == nil {
			h.wrote.Rename(oldName, newName)
		}
		return err
	})
}

// Symlink implements wake.Host.
func (h *host) Symlink(target, name string) error {
	return h.atNew(name, func(dir fs.Ino, base string) error {
		_, err := h.c.Make(h.ctx, &h.cred, &fs.Create{Parent: dir, Name: base, Mode: fs.ModeSymlink | 0o777, Target: target})
		return err
	})
}

// Readlink implements wake.Host.
func (h *host) Readlink(name string) (string, error) {
	a, err := h.paths.resolve(h.ctx, name, false)
	if err != nil {
		return "", toScript(err)
	}
	t, err := h.spec.Readlink(h.ctx, a.Ino)
	return t, toScript(err)
}

// Link implements wake.Host.
func (h *host) Link(oldName, newName string) error {
	a, err := h.paths.resolve(h.ctx, oldName, false)
	if err != nil {
		return toScript(err)
	}
	return h.atNew(newName, func(dir fs.Ino, base string) error {
		_, err := h.c.Link(h.ctx, &h.cred, a.Ino, dir, base)
		return err
	})
}

// SetAttr implements wake.Host.
func (h *host) SetAttr(name string, ch wake.Change) error {
	a, err := h.paths.resolve(h.ctx, name, true)
	if err != nil {
		return toScript(err)
	}
	op := &fs.SetAttr{Ino: a.Ino}
	if ch.Mode != nil {
		op.Set, op.Mode = op.Set|fs.SetMode, fromMode(*ch.Mode)
	}
	if ch.UID != nil {
		op.Set, op.UID = op.Set|fs.SetUID, *ch.UID
	}
	if ch.GID != nil {
		op.Set, op.GID = op.Set|fs.SetGID, *ch.GID
	}
	if ch.Size != nil {
		op.Set, op.Size = op.Set|fs.SetSize|fs.SetClose, *ch.Size
	}
	if ch.AccessTime != nil {
		op.Set, op.Atime = op.Set|fs.SetAtime, ch.AccessTime.UnixNano()
	}
	if ch.ModTime != nil {
		op.Set, op.Mtime = op.Set|fs.SetMtime, ch.ModTime.UnixNano()
	}
	_, err = h.c.SetAttr(h.ctx, &h.cred, op)
	return toScript(err)
}

// SetUmask sets the bits that new files and directories lack, unless they inherit a default ACL.
func (h *host) SetUmask(mask iofs.FileMode) { h.umask = uint32(mask) }

// Lchown gives a symbolic link that a program has created to the owner of its sources.
func (h *host) Lchown(name string, uid, gid uint32) error {
	a, err := h.paths.resolve(h.ctx, name, false)
	if err == nil {
		_, err = h.c.SetAttr(h.ctx, &h.cred, &fs.SetAttr{Ino: a.Ino, Set: fs.SetUID | fs.SetGID, UID: uid, GID: gid})
	}
	return toScript(err)
}

// GetXattr implements wake.Host.
func (h *host) GetXattr(name, attr string) ([]byte, error) {
	a, err := h.paths.resolve(h.ctx, name, true)
	if err != nil {
		return nil, toScript(err)
	}
	h.reads.SawXattrs(a.Ino)
	v, err := h.spec.GetXattr(h.ctx, a.Ino, attr)
	return v, toScript(err)
}

// SetXattr implements wake.Host.
func (h *host) SetXattr(name, attr string, value []byte, flag wake.XattrFlag) error {
	op := &fs.SetXattr{Name: attr, Value: value}
	switch flag {
	case wake.XattrCreate:
		op.Flags = fs.XattrCreate
	case wake.XattrReplace:
		op.Flags = fs.XattrReplace
	}
	return h.setXattr(name, op)
}

// RemoveXattr implements wake.Host.
func (h *host) RemoveXattr(name, attr string) error {
	return h.setXattr(name, &fs.SetXattr{Name: attr, Flags: fs.XattrRemove})
}

func (h *host) setXattr(name string, op *fs.SetXattr) error {
	a, err := h.paths.resolve(h.ctx, name, true)
	if err != nil {
		return toScript(err)
	}
	op.Ino = a.Ino
	err = h.c.SetXattr(h.ctx, &h.cred, op)
	if fs.KindOf(err) == fs.KindRange {
		if len(op.Name) > fs.MaxName {
			return wake.ErrNameTooLong
		}
		return wake.ErrFileTooLarge
	}
	return toScript(err)
}

// ListXattr implements wake.Host.
func (h *host) ListXattr(name string) ([]string, error) {
	a, err := h.paths.resolve(h.ctx, name, true)
	if err != nil {
		return nil, toScript(err)
	}
	h.reads.SawXattrs(a.Ino)
	names, err := h.spec.ListXattr(h.ctx, a.Ino)
	return names, toScript(err)
}

// hostFile is an open file of an invocation.
type hostFile struct {
	h *host
	f *client.Handle
	// flag is the mode in which the file was opened.
	flag    wake.OpenFlag
	name    string // the path by which it was opened
	written bool   // the host has it among the written files
}

func (f *hostFile) noteWrite() {
	if !f.written {
		f.h.wrote.Add(f.name)
		f.written = true
	}
}

// ReadAt implements wake.HostFile.
func (f *hostFile) ReadAt(p []byte, off int64) (int, error) {
	if f.flag&wake.OpenRead == 0 {
		return 0, iofs.ErrPermission
	}
	if off < 0 {
		return 0, iofs.ErrInvalid
	}
	n, err := f.f.ReadAt(f.h.ctx, p, off)
	if err != nil {
		f.h.unread = true
		return n, toScript(err)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt implements wake.HostFile.
func (f *hostFile) WriteAt(p []byte, off int64) (int, error) {
	if f.flag&wake.OpenWrite == 0 {
		return 0, iofs.ErrPermission
	}
	if off < 0 {
		return 0, iofs.ErrInvalid
	}
	if err := f.f.WriteAt(f.h.ctx, p, off, false); err != nil {
		return 0, toScript(err)
	}
	f.noteWrite()
	return len(p), nil
}

// Share is the optional method of a wake.HostFile.
func (f *hostFile) Share(src wake.HostFile, size int64) (int64, error) {
	from, ok := src.(*hostFile)
	if !ok || from.flag&wake.OpenRead == 0 || f.flag&wake.OpenWrite == 0 {
		return 0, iofs.ErrPermission
	}
	n, err := client.CopyRange(f.h.ctx, from.f, 0, f.f, 0, size)
	return n, toScript(err)
}

// Truncate changes the size of the file, even if it has no name any more.
func (f *hostFile) Truncate(size int64) error {
	if f.flag&wake.OpenWrite == 0 {
		return iofs.ErrPermission
	}
	_, err := f.h.c.SetAttr(f.h.ctx, &f.h.cred, &fs.SetAttr{Ino: f.f.Ino(), Set: fs.SetSize, Size: size})
	return toScript(err)
}

// Close implements wake.HostFile.
func (f *hostFile) Close() error {
	err := f.f.Flush(f.h.ctx)
	return toScript(errors.Join(err, f.f.Release(f.h.ctx)))
}
