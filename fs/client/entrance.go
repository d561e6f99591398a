package client

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A script runs as its owner and group, so giving a file a name in fs.ScriptDir deploys code with
// their rights. Only root may do that with what is not the caller's own. Others get
// KindCrossDevice, on which mv(1) makes a copy that is theirs.

// admitRename checks a rename, and returns the preconditions under which the result holds.
func (c *Client) admitRename(ctx context.Context, cred *fs.Cred, op *fs.Rename) ([]fs.Pre, error) {
	from, to := dentry{op.Parent, op.Name}, dentry{op.NewParent, op.NewName}
	pre, err := c.admitMove(ctx, cred, from, to)
	if err != nil || !op.Exchange {
		return pre, err
	}
	back, err := c.admitMove(ctx, cred, to, from)
	return append(pre, back...), err
}

func (c *Client) admitMove(ctx context.Context, cred *fs.Cred, from, to dentry) ([]fs.Pre, error) {
	guarded, err := c.guardsEntrance(ctx, cred, to)
	if err != nil || !guarded {
		return nil, err
	}
	a, err := c.Lookup(ctx, from.dir, from.name)
	if err != nil {
		return nil, err
	}
	pre := []fs.Pre{{Kind: fs.PreEntry, Ino: from.dir, Name: from.name, Child: a.Ino}}
	if !a.IsDir() {
		return pre, admitFile(cred, &a, from.dir, to)
	}
	// What is in a directory has passed this check only if it is among the scripts already. It may
	// have the group of a setgid directory above it, which the deployer must continue to see.
	way, err := c.wayFromScripts(ctx, from.dir)
	if err != nil {
		return nil, err
	}
	givesGroup := func(dir fs.Attr) bool { return dir.Mode&fs.ModeSetGID != 0 && !cred.Member(dir.GID) }
	carriesGroup := from.dir != to.dir && slices.ContainsFunc(way, givesGroup)
	if a.UID != cred.UID || way == nil || carriesGroup {
		return nil, errEntrance(to)
	}
	return pre, nil
}

// admitLink checks a new hard link.
func (c *Client) admitLink(ctx context.Context, cred *fs.Cred, ino fs.Ino, to dentry) error {
	guarded, err := c.guardsEntrance(ctx, cred, to)
	if err != nil || !guarded {
		return err
	}
	a, err := c.GetAttr(ctx, ino)
	if err != nil {
		return err
	}
	return admitFile(cred, &a, a.Parent, to)
}

func admitFile(cred *fs.Cred, a *fs.Attr, from fs.Ino, to dentry) error {
	carriesGroup := from != to.dir && !cred.Member(a.GID)
	if a.UID != cred.UID || carriesGroup {
		return errEntrance(to)
	}
	return nil
}

func errEntrance(to dentry) error {
	return fs.Errorf("move", fs.KindCrossDevice, to.name,
		"only files of your own user and groups can be moved or linked into %s; copy it instead", fs.ScriptDir)
}

// guardsEntrance reports whether the rule applies to a caller and a new name.
func (c *Client) guardsEntrance(ctx context.Context, cred *fs.Cred, to dentry) (bool, error) {
	if cred == nil || cred.UID == 0 {
		return false, nil
	}
	if to == (dentry{fs.RootIno, fs.ScriptDir[1:]}) {
		return true, nil
	}
	way, err := c.wayFromScripts(ctx, to.dir)
	return way != nil, err
}

// wayFromScripts returns dir and its ancestors up to fs.ScriptDir, or nil if that is none of them.
// It goes by inode, because fs.ScriptDir may be a symbolic link.
func (c *Client) wayFromScripts(ctx context.Context, dir fs.Ino) (way []fs.Attr, err error) {
	scripts, err := c.Resolve(ctx, fs.ScriptDir, true)
	switch fs.KindOf(err) {
	case fs.KindNotFound, fs.KindNotDir, fs.KindLoop, fs.KindAccess: // no name leads there
		return nil, nil
	}
	for err == nil && !dir.IsPast() {
		var a fs.Attr
		a, err = c.meta.GetAttr(ctx, dir)
		way = append(way, a)
		if dir == scripts.Ino {
			return way, err
		}
		if dir == fs.RootIno || a.Nlink == 0 {
			break
		}
		dir = a.Parent
	}
	return nil, err
}
