package acl

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Source reads extended attributes, as fs.Meta does.
type Source interface {
	GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error)
}

// Read returns an inode's Access or Default ACL, or nil if it has none.
func Read(ctx context.Context, from Source, attr *fs.Attr, name string) (List, error) {
	if !attr.HasXattr {
		return nil, nil
	}
	value, err := from.GetXattr(ctx, attr.Ino, name)
	if fs.KindOf(err) == fs.KindNoAttr {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return Parse(value)
}
