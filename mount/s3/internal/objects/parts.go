package objects

import (
	"context"
	"fmt"
	"strconv"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
)

// Part is a part of an upload.
type Part struct {
	Number int
	Object
}

func partName(number int) string { return fmt.Sprintf("%05d", number) }

// ListParts returns up to limit parts with numbers greater than after.
func (s *Store) ListParts(ctx context.Context, u *Upload, after, limit int) ([]Part, error) {
	var parts []Part
	err := s.eachEntry(ctx, u.Attr.Ino, partName(min(after, MaxParts)), func(e *fs.Dirent) (bool, error) {
		if number, err := strconv.Atoi(e.Name); err == nil && e.Attr.IsRegular() {
			parts = append(parts, Part{number, objectOf(&e.Attr)})
		}
		return len(parts) < limit, nil
	})
	if fs.KindOf(err) == fs.KindNotFound {
		err = errNoUpload()
	}
	return parts, err
}

// partRoom returns the size that quotas allow for a part. Parts lie outside the bucket, so those of
// all its open uploads are counted here.
func (s *Store) partRoom(ctx context.Context, u *Upload, number int) (int64, error) {
	p, err := s.checkWrite(ctx, &Write{Ref: *u.ref}, 0)
	if err != nil {
		return 0, err
	}
	room := p.room()
	if room == fs.MaxSize {
		return room, nil
	}
	err = s.eachUpload(ctx, uploadsOf(u.Bucket), func(other *Upload) error {
		return unlessGone(s.eachEntry(ctx, other.Attr.Ino, "", func(e *fs.Dirent) (bool, error) {
			if other.ID != u.ID || e.Name != partName(number) {
				room -= e.Attr.Used
			}
			return true, nil
		}))
	})
	return room, err
}

// PutPart stores a part, in place of any with that number.
func (s *Store) PutPart(ctx context.Context, u *Upload, number int, in *Input) (Object, error) {
	room, err := s.partRoom(ctx, u, number)
	if err != nil {
		return Object{}, err
	}
	content, digest, err := s.store(ctx, in, room)
	if err != nil {
		return Object{}, err
	}
	var res fs.Result
	tx := &fs.Tx{Cred: u.ref.Cred}
	ino, err := s.createFile(ctx, tx, u.Attr.Ino, &content)
	if err == nil {
		res, err = s.publishPart(ctx, tx, u, number, ino, digest.Encode())
	}
	return s.settle(ctx, &content, res, err)
}

func (s *Store) publishPart(
	ctx context.Context, tx *fs.Tx, u *Upload, number int, ino fs.Ino, digest string,
) (fs.Result, error) {
	tx.Pre = append(tx.Pre, u.stillOpen())
	tx.Ops = append(tx.Ops, &fs.Publish{Ino: ino, Parent: u.Attr.Ino, Name: partName(number), Digest: digest})
	res, err := s.propose(ctx, tx)
	if fs.KindOf(err) == fs.KindConflict {
		err = errNoUpload()
	}
	return res, err
}

// CopyPart makes a part that shares a range of src. It reads the data only if the upload needs a
// checksum; otherwise the part's ETag is made up. ErrChanged means that src has changed.
func (s *Store) CopyPart(ctx context.Context, u *Upload, number int, src *Object, off, n int64) (Object, error) {
	if room, err := s.partRoom(ctx, u, number); err != nil {
		return Object{}, err
	} else if n > max(room, 0) {
		return Object{}, fs.KindQuota
	}
	var digest string
	if u.Algorithm != checksum.None {
		d, err := s.digestOf(ctx, src, off, n, u.Algorithm)
		if digest = d.Encode(); err != nil {
			return Object{}, err
		}
	}
	ino, release, err := s.share(ctx, u.ref.Cred, u.Attr.Ino, src, off, n)
	defer release()
	if err != nil {
		return Object{}, err
	}
	res, err := s.publishPart(ctx, &fs.Tx{Cred: u.ref.Cred}, u, number, ino, digest)
	if err != nil {
		return Object{}, err
	}
	return published(res), nil
}
