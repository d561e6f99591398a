package mount

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// sealableBy returns the inodes whose permissions the leader may narrow in a rename, because they
// enter a closed directory with ACLs. The kernel expects no such change, and keeps the old ones.
func (m *Mount) sealableBy(ctx context.Context, op *fs.Rename) (inodes []fs.Ino, err error) {
	if op.Parent == op.NewParent {
		return nil, nil
	}

	add := func(from fs.Ino, name string, to fs.Ino) error {
		dir, err := m.c.GetAttr(ctx, to)
		if err != nil || !dir.HasXattr || dir.Mode&0o001 != 0 {
			return err
		}
		a, err := m.c.Lookup(ctx, from, name)
		inodes = append(inodes, a.Ino)
		return err
	}
	if err := add(op.Parent, op.Name, op.NewParent); err != nil || !op.Exchange {
		return inodes, err
	}
	err = add(op.NewParent, op.NewName, op.Parent)
	return inodes, err
}
