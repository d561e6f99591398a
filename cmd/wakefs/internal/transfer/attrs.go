package transfer

import (
	"bytes"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// A destination file with the size and mtime of its source is not copied again. Other changes
// affect neither, so this file compares and updates the owner, mode and extended attributes.

// syncAttrs updates the attributes of a file whose data is already up to date.
func (p *put) syncAttrs(src string, f client.NewFile, dir destDir, existing fs.Attr) error {
	if !p.mayChange(existing.UID) {
		p.Same.Add(1)
		return nil
	}
	if err := p.xattrs(src, &f, dir, &existing); err != nil {
		return err
	}
	if !existing.HasXattr && len(f.Xattrs) == 0 && !modeOrOwnerDiffers(&f, &existing) {
		p.Same.Add(1)
		return nil
	}
	p.do(p.ctx, src, func() error {
		changed, err := p.attrsDiffer(&f, &existing)
		if err != nil {
			return err
		}
		if !changed {
			p.Same.Add(1)
			return nil
		}
		_, err = p.Client.Meta().Propose(p.ctx, &fs.Tx{Cred: p.Cred, Check: true, Ops: p.finish(existing.Ino, &f)},
			fs.Accepted)
		if err == nil {
			p.Changed.Add(1)
		}
		return err
	})
	return nil
}

// mayChange reports whether the copy may change the attributes of a file owned by uid.
func (c *Copy) mayChange(uid uint32) bool { return c.asRoot() || uid == c.Cred.UID }

// modeOrOwnerDiffers reports whether existing has another mode or owner than f.
func modeOrOwnerDiffers(f *client.NewFile, existing *fs.Attr) bool {
	return f.Mode != existing.Mode || f.Owner != nil && (f.Owner.UID != existing.UID || f.Owner.GID != existing.GID)
}

// attrsDiffer reports whether existing has another mode, owner or extended attributes than f.
func (p *put) attrsDiffer(f *client.NewFile, existing *fs.Attr) (bool, error) {
	if modeOrOwnerDiffers(f, existing) {
		return true, nil
	}
	capable := !existing.HasXattr || !existing.IsRegular() || !p.asRoot()
	for i := range f.Xattrs {
		x := &f.Xattrs[i]
		capable = capable || x.Name == capability
		have, err := p.stored(existing, x.Name)
		if err != nil {
			return false, err
		}
		if have == nil && noACL(x) {
			continue
		}
		if have == nil || !bytes.Equal(have, x.Value) {
			return true, nil
		}
	}
	if capable {
		return false, nil
	}
	// the source has none, and the chown in finish clears it
	have, err := p.stored(existing, capability)
	return have != nil, err
}

// stored returns an extended attribute of a wakefs file, or nil.
func (p *put) stored(a *fs.Attr, name string) ([]byte, error) {
	if !a.HasXattr {
		return nil, nil
	}
	v, err := p.Client.Meta().GetXattr(p.ctx, a.Ino, name)
	if fs.KindOf(err) == fs.KindNoAttr {
		return nil, nil
	}
	return append([]byte{}, v...), err
}

// syncAttrs updates the attributes of a local file whose data is already up to date.
func (g *get) syncAttrs(a fs.Attr, dst string, existing *unix.Stat_t) error {
	if !g.mayChange(existing.Uid) {
		g.Same.Add(1)
		return nil
	}
	have, err := g.local(dst)
	if err != nil {
		return err
	}
	changed := modeOf(existing) != a.Mode || g.asRoot() && (existing.Uid != a.UID || existing.Gid != a.GID)
	if !changed && !a.HasXattr && len(have) == 0 {
		g.Same.Add(1)
		return nil
	}
	g.do(g.ctx, dst, func() error {
		want, err := g.stored(&a)
		if err != nil {
			return err
		}
		if !changed && !lacks(have, want) && !lacks(want, have) {
			g.Same.Add(1)
			return nil
		}
		if err := g.finish(&a, dst); err != nil {
			return err
		}
		g.Changed.Add(1)
		return nil
	})
	return nil
}

// lacks reports whether an attribute in want is missing from have or has another value.
func lacks(have, want []fs.SetXattr) bool {
	values := map[string][]byte{}
	for _, x := range have {
		values[x.Name] = x.Value
	}
	for _, x := range want {
		if v, ok := values[x.Name]; !ok || !bytes.Equal(v, x.Value) {
			return true
		}
	}
	return false
}
