package client

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// OpenNamed is Open for a writer that has found the file as name in dir. If the file has lost that
// name before the leader has recorded the writer, OpenNamed truncates nothing and returns
// KindNotFound. The writes would otherwise go to a file that a function has removed or moved away.
func (c *Client) OpenNamed(
	ctx context.Context, cred *fs.Cred, dir fs.Ino, name string, ino fs.Ino, flags OpenFlags,
) (*Handle, fs.Attr, error) {
	named := []fs.Pre{{Kind: fs.PreEntry, Ino: dir, Name: name, Child: ino}}
	h, attr, err := c.openIf(ctx, cred, named, ino, flags)
	if fs.KindOf(err) != fs.KindConflict {
		return h, attr, err
	}

	if c.cache != nil { // the caller looks the name up next, perhaps before the leader has recalled it
		c.cache.DropName(dir, name)
	}
	return nil, fs.Attr{}, fs.E("open", fs.KindNotFound, name, nil)
}

// checkNames checks preconditions of the kind fs.PreEntry without a Tx, and past the cache. Errors:
// KindConflict.
func (c *Client) checkNames(ctx context.Context, named []fs.Pre) error {
	for _, p := range named {
		a, err := c.o.Meta.Lookup(ctx, p.Ino, p.Name)
		if err != nil && fs.Undecided(err) {
			return err
		}
		if err != nil || a.Ino != p.Child {
			return fs.E("open", fs.KindConflict, p.Name, err)
		}
	}
	return nil
}
