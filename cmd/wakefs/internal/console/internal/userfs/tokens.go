package userfs

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// A token is for one inode, and a restored folder may be a copy. The copy takes over the tokens of
// the deleted folder, if it has the same path and owner. With another owner, a user who may only
// read the trash could have a machine deliver its files to her.

// A succession is a copy that takes over the tokens of a deleted folder.
type succession struct{ deleted, restored fs.Ino }

// noteSuccession records that the folder restored, at the path p, is a copy of one in the past.
func (o *op) noteSuccession(original Entry, restored fs.Ino, p string) error {
	if Present(original.Path) != p || !o.Controls(&original.Attr) {
		return nil
	}
	number, err := o.Files.Meta().GetXattr(o.ctx, original.Attr.Ino, fs.TokenFolderXattr)
	if fs.KindOf(err) == fs.KindNoAttr {
		return nil
	}
	if err != nil {
		return err
	}

	d := fs.Decoder{B: number}
	o.successions = append(o.successions, succession{fs.Ino(d.Uint()), restored})
	return d.Err
}

// handOverTokens carries out the successions of a Tx that has been accepted.
func (o *op) handOverTokens() error {
	for _, s := range o.successions {
		if err := client.RetryConflicts(func() error { return o.handOver(o.ctx, s) }); err != nil {
			return fs.Errorf("restore", fs.KindOther, "",
				"the folder is back, but its tokens are not; ask an administrator for new ones: %v", err)
		}
	}
	return nil
}

func (u *FS) handOver(ctx context.Context, s succession) error {
	members, err := u.Files.Meta().Members(ctx)
	if err != nil {
		return err
	}

	tx := &fs.Tx{Time: u.Clock()}
	for _, m := range members {
		if m.Folder == s.deleted {
			m.Folder = s.restored
			m.Epoch++
			tx.Ops = append(tx.Ops, &fs.PutMember{Member: m})
		}
	}
	if len(tx.Ops) == 0 {
		return nil
	}
	_, err = u.Files.Meta().Propose(ctx, tx, fs.Committed)
	return err
}
