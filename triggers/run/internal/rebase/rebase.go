package rebase

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// Present reads the committed state, as fs.Meta does.
type Present interface {
	acl.Source
	Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error)
	GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error)
}

// Rebase returns a copy of the call's transaction whose preconditions accept the harmless changes
// so far, or nil if there are none. The copy still conflicts with any other change, and with all
// that now cannot be read.
func (r *Reads) Rebase(ctx context.Context, now Present, tx *fs.Tx) *fs.Tx {
	if len(tx.Pre) == 0 || tx.Pre[0].Ino == 0 { // it has a read view, which has its own rules
		return nil
	}
	r.noteWrites(tx)
	b := rebaser{Reads: r, now: now, moved: make(map[fs.Ino]fs.Ino)}
	for _, p := range tx.Pre {
		switch g := r.gaps[dentry{p.Ino, p.Name}]; {
		case p.Kind == fs.PreVersion:
			b.renew(ctx, p)
		case p.Kind == fs.PreEntry && p.Child == 0 && g != nil:
			b.fill(ctx, dentry{p.Ino, p.Name}, g)
		default:
			b.pre = append(b.pre, p)
		}
	}
	if !b.changed {
		return nil
	}
	next := tx.Revised(b.pre, nil)
	for _, op := range tx.Ops {
		if !b.isObsolete(op) {
			next.Ops = append(next.Ops, b.redirect(op))
		}
	}
	return next
}

// completesDir reports whether op only gives a directory that the call has made the owner and
// group that Made has recorded.
func (r *Reads) completesDir(op *fs.SetAttr) bool {
	g := r.made[op.Ino]
	return g != nil && op.Set == fs.SetUID|fs.SetGID && op.UID == g.made.UID && op.GID == g.made.GID
}

// isObsolete reports whether op makes a directory for which another stands in.
func (b *rebaser) isObsolete(op fs.Op) bool {
	switch o := op.(type) {
	case *fs.Create:
		return b.moved[o.Ino] != 0
	case *fs.SetAttr: // any but completesDir's would have kept the directory
		return b.moved[o.Ino] != 0
	}
	return false
}

// noteWrites records the names that tx creates, and makes any change to what it writes a conflict.
func (r *Reads) noteWrites(tx *fs.Tx) {
	write := func(ino fs.Ino) {
		r.made[ino].Keep()
		if f := r.files[ino]; f != nil {
			f.exact = true
		}
	}
	replaced := make(map[dentry]bool)
	replace := func(at dentry) {
		replaced[at] = true
		r.gap(at).Keep()
	}
	for _, op := range tx.Ops {
		switch o := op.(type) {
		case *fs.Create:
			if g := r.gap(dentry{o.Parent, o.Name}); g.made.Ino != o.Ino {
				g.Keep()
			}
		case *fs.Link:
			write(o.Ino)
			replace(dentry{o.Parent, o.Name})
		case *fs.Unlink:
			replace(dentry{o.Parent, o.Name})
		case *fs.Rename:
			replace(dentry{o.Parent, o.Name})
			replace(dentry{o.NewParent, o.NewName})
		case *fs.SetAttr:
			if !r.completesDir(o) {
				write(o.Ino)
			}
		case *fs.SetXattr:
			write(o.Ino)
		case *fs.Commit:
			write(o.Ino)
		case *fs.Punch:
			write(o.Ino)
		case *fs.Clone:
			write(o.Dst)
		}
	}
	for _, p := range tx.Pre {
		if replaced[dentry{p.Ino, p.Name}] {
			write(p.Child)
		}
	}
}

// rebaser builds the preconditions of one call of Rebase.
type rebaser struct {
	*Reads
	now     Present
	pre     []fs.Pre
	moved   map[fs.Ino]fs.Ino // the directories that stand in for those that the call has made
	changed bool
}

// renew adds a precondition on a file's version, with the present one if that is as good.
func (b *rebaser) renew(ctx context.Context, p fs.Pre) {
	if f := b.files[p.Ino]; f != nil && !f.exact && f.attr.Version == p.Version {
		a, err := b.now.GetAttr(ctx, p.Ino)
		if err == nil && a.Version != p.Version && alike(&f.attr, &a) && b.hasSameACL(ctx, f, &a) {
			p.Version, b.changed = a.Version, true
		}
	}
	b.pre = append(b.pre, p)
}

func (b *rebaser) hasSameACL(ctx context.Context, f *file, a *fs.Attr) bool {
	if !f.hasACL {
		return true
	}
	list, err := acl.Read(ctx, b.now, a, acl.Access)
	return err == nil && slices.Equal(list, f.acl)
}

// fill adds the preconditions for a name that was missing. If a suitable directory is there now,
// they are on that, and on the names below it.
func (b *rebaser) fill(ctx context.Context, at dentry, g *Gap) {
	p := fs.Pre{Kind: fs.PreEntry, Ino: at.dir, Name: at.name}
	if !g.exact && len(g.below) > 0 {
		a, err := b.now.Lookup(ctx, at.dir, at.name)
		if err == nil && g.accepts(&a) {
			p.Child = a.Ino
		}
	}
	b.pre = append(b.pre, p)
	if p.Child == 0 {
		return
	}
	b.changed = true
	if g.made.Ino != 0 {
		b.moved[g.made.Ino] = p.Child
	}
	for _, name := range slices.Sorted(maps.Keys(g.below)) {
		b.fill(ctx, dentry{p.Child, name}, g.below[name])
	}
}

// accepts reports whether an inode is a directory like the one that the call has made, if any. Its
// files would get the same group and permissions there.
func (g *Gap) accepts(a *fs.Attr) bool {
	own := &g.made
	like := a.Mode == own.Mode && a.UID == own.UID && a.GID == own.GID && a.HasXattr == own.HasXattr
	return a.IsDir() && (own.Ino == 0 || like)
}

// redirect returns op with the directories that stand in for the call's own.
func (b *rebaser) redirect(op fs.Op) fs.Op {
	to := func(dir fs.Ino) fs.Ino { return cmp.Or(b.moved[dir], dir) }
	switch o := op.(type) {
	case *fs.Create:
		o = new(*o)
		o.Parent = to(o.Parent)
		return o
	case *fs.Link:
		o = new(*o)
		o.Parent = to(o.Parent)
		return o
	case *fs.Unlink:
		o = new(*o)
		o.Parent = to(o.Parent)
		return o
	case *fs.Rename:
		o = new(*o)
		o.Parent, o.NewParent = to(o.Parent), to(o.NewParent)
		return o
	}
	return op
}
