package objects

import (
	"context"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

const (
	publicXattr = "trusted.s3.public" // "read" or "list"
	// publicInodeXattr has the inode number of the folder that was made public, so that a copy with
	// all attributes is not public too. Release 0.3.0 did not set it.
	publicInodeXattr = publicXattr + ".inode"
)

// Public returns what unsigned requests may do in the bucket: "read", "list" or nothing. The bucket
// must have been read as root.
func (b *Bucket) Public() string {
	ino, known := b.Xattrs[publicInodeXattr]
	if known && ino != inodeName(b.Attr.Ino) {
		return ""
	}
	return b.Xattrs[publicXattr]
}

// SetPublic is the function of that name for the bucket's owner.
func (s *Store) SetPublic(ctx context.Context, cred fs.Cred, bucket, access string) error {
	_, err := s.change(ctx, func(from fs.ObjectReader) (*fs.Tx, error) {
		p, err := locateOwnBucket(ctx, from, cred, bucket, publicXattr)
		if err != nil {
			return nil, err
		}
		if !mayBePublic(bucket) {
			return nil, fault.AccessDenied.New("the bucket %s cannot be public", bucket)
		}
		tx := publicTx(&p.last().Attr, xattrsOf(p.Xattrs), access)
		if tx != nil {
			tx.Cred = cred
			tx.Pre = []fs.Pre{p.entry(1)}
		}
		return tx, nil
	})
	return err
}

// SetPublic sets what unsigned requests may do in a bucket, and lets others enter and read its
// folder. With an empty access it makes the bucket private, and leaves the mode.
func SetPublic(ctx context.Context, m fs.Meta, bucket, access string) error {
	a, err := m.Lookup(ctx, fs.RootIno, bucket)
	if fs.KindOf(err) == fs.KindNotFound {
		return fs.Errorf("bucket", fs.KindNotFound, bucket, "give the name of a folder in /")
	} else if err != nil {
		return err
	}
	if !a.IsDir() || !mayBePublic(bucket) {
		return fs.Errorf("bucket", fs.KindInvalid, bucket, "only a folder other than triggers can be public, and "+BucketRule)
	}
	old := Xattrs{}
	for _, name := range []string{publicXattr, publicInodeXattr} {
		value, err := m.GetXattr(ctx, a.Ino, name)
		if err == nil {
			old[name] = string(value)
		} else if fs.KindOf(err) != fs.KindNoAttr {
			return err
		}
	}
	tx := publicTx(&a, old, access)
	if tx == nil {
		return nil
	}
	_, err = m.Propose(ctx, tx, fs.Committed)
	return err
}

func mayBePublic(bucket string) bool {
	return ValidBucket(bucket) && bucket != strings.TrimPrefix(fs.ScriptDir, "/")
}

// publicTx returns the Tx that changes the access to a bucket, or nil if there is nothing to do.
func publicTx(bucket *fs.Attr, old Xattrs, access string) *fs.Tx {
	tx, want := &fs.Tx{}, Xattrs{}
	if access != "" {
		want = Xattrs{publicXattr: access, publicInodeXattr: inodeName(bucket.Ino)}
		tx.Ops = []fs.Op{&fs.SetAttr{Ino: bucket.Ino, Set: fs.SetMode, Mode: bucket.Mode | 0o005}}
	}
	replaceXattrs(tx, bucket.Ino, old, want)
	if len(tx.Ops) == 0 {
		return nil
	}
	return tx
}

// EachPublic calls fn for each folder in the root that is public, even if its present name is not
// that of a bucket.
func EachPublic(ctx context.Context, m fs.Meta, fn func(name string, folder fs.Ino)) error {
	const page = 1000
	for after := ""; ; {
		entries, err := m.ReadDir(ctx, fs.RootIno, after, page)
		if err != nil {
			return err
		}
		for _, e := range entries {
			after = e.Name
			if !e.Attr.IsDir() {
				continue
			}
			access, err := m.GetXattr(ctx, e.Attr.Ino, publicXattr)
			if k := fs.KindOf(err); err != nil && k != fs.KindNoAttr && k != fs.KindNotFound {
				return err
			}
			if len(access) > 0 {
				fn(e.Name, e.Attr.Ino)
			}
		}
		if len(entries) < page {
			return nil
		}
	}
}
