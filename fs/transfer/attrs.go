package transfer

import (
	"bytes"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// A file that is there with the size and time of its source is not copied again. What else is changed about a file leaves both as they are, so its owner, mode
// and attributes are compared, and brought.

// same brings what a file does not have of its source but for its bytes.
func (p *put) same(src string, f client.NewFile, dir folder, there fs.Attr) error {
	if !p.mine(there.UID) {
		p.Same.Add(1)
		return nil
	}
	if err := p.xattrs(src, &f, dir, &there); err != nil {
		return err
	}
	if !there.HasXattr && len(f.Xattrs) == 0 && !differ(&f, &there) {
		p.Same.Add(1)
		return nil
	}
	p.do(p.ctx, src, func() error {
		other, err := p.differs(&f, &there)
		if err != nil {
			return err
		}
		if !other {
			p.Same.Add(1)
			return nil
		}
		_, err = p.Client.Meta().Propose(p.ctx, &fs.Tx{Cred: p.Cred, Check: true, Ops: p.finish(there.Ino, &f)}, fs.Accepted)
		if err == nil {
			p.Changed.Add(1)
		}
		return err
	})
	return nil
}

// mine tells whether what belongs to a user may be changed.
func (c *Copy) mine(uid uint32) bool { return c.asRoot() || uid == c.Cred.UID }

// differ compares mode and owner.
func differ(f *client.NewFile, there *fs.Attr) bool {
	return f.Mode != there.Mode || f.Owner != nil && (f.Owner.UID != there.UID || f.Owner.GID != there.GID)
}

// differs compares mode, owner and attributes.
func (p *put) differs(f *client.NewFile, there *fs.Attr) (bool, error) {
	if differ(f, there) {
		return true, nil
	}
	capable := !there.HasXattr || !there.IsRegular() || !p.asRoot()
	for i := range f.Xattrs {
		x := &f.Xattrs[i]
		capable = capable || x.Name == capability
		have, err := p.stored(there, x.Name)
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
	have, err := p.stored(there, capability) // the source has none, and a new owner takes it away
	return have != nil, err
}

// stored returns an attribute of a file in the file system, or nil.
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

// same brings what a local file does not have of its source but for its bytes.
func (g *get) same(a fs.Attr, dst string, there *unix.Stat_t) error {
	if !g.mine(there.Uid) {
		g.Same.Add(1)
		return nil
	}
	have, err := g.local(dst)
	if err != nil {
		return err
	}
	other := modeOf(there) != a.Mode || g.asRoot() && (there.Uid != a.UID || there.Gid != a.GID)
	if !other && !a.HasXattr && len(have) == 0 {
		g.Same.Add(1)
		return nil
	}
	g.do(g.ctx, dst, func() error {
		want, err := g.stored(&a)
		if err != nil {
			return err
		}
		if !other && !lacks(have, want, false) && !lacks(want, have, true) {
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

// lacks tells whether some of the attributes in want, or of those that say who may do what, are not in have.
func lacks(have, want []fs.SetXattr, onlyRights bool) bool {
	values := map[string][]byte{}
	for _, x := range have {
		values[x.Name] = x.Value
	}
	for _, x := range want {
		if v, ok := values[x.Name]; (!ok || !bytes.Equal(v, x.Value)) && (!onlyRights || rights(x.Name)) {
			return true
		}
	}
	return false
}
