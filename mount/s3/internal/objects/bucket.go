package objects

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// Bucket is a bucket's folder.
type Bucket struct {
	Name   string
	Attr   fs.Attr
	Xattrs Xattrs // none unless the caller may list it
}

var bucketXattrs = []string{TagsXattr, LocationXattr, CORSXattr, publicXattr}

// Bucket returns a bucket that cred may enter.
func (s *Store) Bucket(ctx context.Context, cred fs.Cred, name string) (Bucket, error) {
	p, err := locate(ctx, s.o.Reader, &Ref{Cred: cred, Bucket: name}, bucketXattrs, false)
	if err != nil {
		return Bucket{}, err
	}
	if !p.last().MaySearch {
		return Bucket{}, fs.KindAccess
	}
	return Bucket{name, p.last().Attr, xattrsOf(p.Xattrs)}, nil
}

// EachBucket calls fn for the buckets with names greater than after that want selects and cred may
// enter, in order, until it returns false.
func (s *Store) EachBucket(
	ctx context.Context, cred fs.Cred, after string, want func(string) bool, fn func(Bucket) bool,
) error {
	ctx, cancel := context.WithTimeout(ctx, metaTimeout)
	defer cancel()
	return s.eachEntry(ctx, fs.RootIno, after, func(e *fs.Dirent) (bool, error) {
		if !e.Attr.IsDir() || !ValidBucket(e.Name) || !want(e.Name) {
			return true, nil
		}
		b, err := s.Bucket(ctx, cred, e.Name)
		if fault.NoSuchBucket.Matches(err) || fs.KindOf(err) == fs.KindAccess {
			return true, nil
		}
		return err == nil && fn(b), err
	})
}

// eachEntry calls fn for a folder's entries behind after, until it returns false.
func (s *Store) eachEntry(ctx context.Context, dir fs.Ino, after string, fn func(*fs.Dirent) (bool, error)) error {
	for e, err := range fs.Entries(ctx, s.o.Reader, dir, after) {
		if err != nil {
			return err
		}
		if more, err := fn(e); err != nil || !more {
			return err
		}
	}
	return nil
}

// CreateBucket makes a bucket, unless cred owns one of that name already.
func (s *Store) CreateBucket(ctx context.Context, cred fs.Cred, name string, x Xattrs) error {
	if !ValidBucket(name) {
		return fault.InvalidBucketName.New(BucketRule)
	}
	_, err := s.change(ctx, func(from fs.ObjectReader) (*fs.Tx, error) {
		w, err := walk(ctx, from, &fs.WalkRequest{Cred: cred, Names: []string{name}})
		if err != nil {
			return nil, err
		}
		if len(w.Steps) > 1 {
			if a := &w.Steps[1].Attr; !a.IsDir() || a.UID != cred.UID {
				return nil, fault.BucketAlreadyExists.New("/%s exists, and is not a folder of this key's user", name)
			}
			return nil, nil
		}
		if !w.Steps[0].MayWrite {
			return nil, fault.AccessDenied.New("a bucket is a folder in /, where this key's user may not write; " +
				"create the folder for that user on a mount")
		}
		tx := &fs.Tx{Cred: cred, Check: true}
		ino, err := s.create(ctx, tx, fs.Create{Parent: fs.RootIno, Name: name, Mode: fs.ModeDir | 0o750})
		replaceXattrs(tx, ino, nil, x)
		return tx, err
	})
	return err
}

// DeleteBucket removes an empty bucket, and aborts its uploads.
func (s *Store) DeleteBucket(ctx context.Context, cred fs.Cred, name string) error {
	var ino fs.Ino
	_, err := s.change(ctx, func(from fs.ObjectReader) (*fs.Tx, error) {
		p, err := locate(ctx, from, &Ref{Cred: cred, Bucket: name}, nil, false)
		if err != nil {
			return nil, err
		}
		ino = p.last().Attr.Ino
		if !p.last().Empty {
			return nil, fault.BucketNotEmpty.New("the bucket has objects, or files that are not listed, such as symbolic links")
		}
		return &fs.Tx{
			Cred: cred, Check: true, Pre: []fs.Pre{p.entry(1)},
			Ops: []fs.Op{&fs.Unlink{Parent: fs.RootIno, Name: name, Dir: true}},
		}, nil
	})
	if err == nil {
		s.tidy(s.sweepBucket(ctx, inodeName(ino), func(*Upload) bool { return false }))
	}
	return err
}

// SetBucketXattr sets an attribute of a bucket, or removes it if value is empty. Only the bucket's
// owner and root may.
func (s *Store) SetBucketXattr(ctx context.Context, cred fs.Cred, bucket, name, value string) error {
	_, err := s.change(ctx, func(from fs.ObjectReader) (*fs.Tx, error) {
		p, err := locateOwnBucket(ctx, from, cred, bucket, name)
		if err != nil {
			return nil, err
		}
		a := &p.last().Attr
		tx, want := &fs.Tx{Cred: cred, Pre: []fs.Pre{p.entry(1)}}, Xattrs{}
		if value != "" {
			want[name] = value
		}
		replaceXattrs(tx, a.Ino, xattrsOf(p.Xattrs), want)
		if len(tx.Ops) == 0 {
			return nil, nil
		}
		return tx, nil
	})
	return err
}

// locateOwnBucket walks to a bucket whose settings cred may change, and reads the attributes with
// a prefix.
func locateOwnBucket(ctx context.Context, from fs.ObjectReader, cred fs.Cred, bucket, xattr string) (*place, error) {
	p, err := locate(ctx, from, &Ref{Bucket: bucket}, []string{xattr}, false)
	if err == nil && cred.UID != 0 && cred.UID != p.last().Attr.UID {
		return nil, fault.AccessDenied.New("only the owner of a bucket may change its settings")
	}
	return p, err
}
