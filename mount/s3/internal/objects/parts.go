package objects

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/client"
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

// partRoom returns the size that quotas allow for a part. Parts lie outside the bucket, so they are
// counted here, each against the quotas above its own key.
func (s *Store) partRoom(ctx context.Context, u *Upload, number int) (int64, error) {
	p, err := s.checkWrite(ctx, &Write{Ref: *u.ref}, 0)
	if err != nil {
		return 0, err
	}
	if p.Room == fs.MaxSize {
		return p.Room, nil
	}
	left, err := s.quotasByPrefix(ctx, p)
	if err != nil {
		return 0, err
	}
	open, err := s.Uploads(ctx, fs.Cred{}, u.ref.Bucket)
	if err != nil {
		return 0, err
	}
	for i := range open {
		other := &open[i]
		var used int64
		err := s.eachEntry(ctx, other.Attr.Ino, "", func(e *fs.Dirent) (bool, error) {
			if other.ID != u.ID || e.Name != partName(number) {
				used += e.Attr.Used
			}
			return true, nil
		})
		if unlessGone(err) != nil {
			return 0, err
		}
		for prefix := range left {
			if strings.HasPrefix(other.Key, prefix) {
				left[prefix] -= used
			}
		}
	}
	for _, bytes := range left {
		p.Room = min(p.Room, bytes)
	}
	return p.room(), nil
}

// checkPart returns an error unless quotas allow a part of this size.
func (s *Store) checkPart(ctx context.Context, u *Upload, number int, size int64) error {
	room, err := s.partRoom(ctx, u, number)
	if err == nil && size > max(room, 0) {
		return fs.KindQuota
	}
	return err
}

// quotasByPrefix returns the bytes that are left in the quotas above a key, by the prefix of the
// keys that each covers. It leaves out the root's, which counts the parts itself.
func (s *Store) quotasByPrefix(ctx context.Context, p *place) (map[string]int64, error) {
	quotas, err := s.files.Quotas(ctx, p.parent().Attr.Ino)
	if unlessGone(err) != nil {
		return nil, err
	}
	left, prefix := map[string]int64{}, ""
	for depth := 1; depth < min(len(p.Steps), len(p.names)); depth++ {
		for _, q := range quotas {
			if q.Dir == p.Steps[depth].Attr.Ino && q.MaxBytes > 0 {
				left[prefix] = q.BytesLeft()
			}
		}
		prefix += p.names[depth] + "/"
	}
	return left, nil
}

// PutPart stores a part, in place of any with that number.
func (s *Store) PutPart(ctx context.Context, u *Upload, number int, in *Input) (Object, error) {
	room, err := s.partRoom(ctx, u, number)
	if err != nil {
		return Object{}, err
	}
	return s.upload(ctx, u.ref, in, room, func(content *client.Content, digest string) (fs.Result, error) {
		if room != fs.MaxSize { // other parts may have taken it meanwhile
			if err := s.checkPart(ctx, u, number, content.Size); err != nil {
				return fs.Result{}, err
			}
		}
		tx := &fs.Tx{Cred: u.ref.Cred}
		ino, err := s.createFile(ctx, tx, u.Attr.Ino, content)
		if err != nil {
			return fs.Result{}, err
		}
		return s.publishPart(ctx, tx, u, number, ino, digest)
	})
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

// CopyPart makes a part that shares a range of src. It reads the range for the part's ETag.
// barriers are as in Write. ErrChanged means that src has changed.
func (s *Store) CopyPart(
	ctx context.Context, u *Upload, number int, src *Object, off, n int64, barriers []acl.Barrier,
) (Object, error) {
	if err := s.checkPart(ctx, u, number, n); err != nil {
		return Object{}, err
	}
	digest, err := s.digestOf(ctx, src, off, n, u.Algorithm)
	if err != nil {
		return Object{}, err
	}
	ino, release, err := s.share(ctx, u.ref.Cred, u.Attr.Ino, src, off, n)
	defer release()
	if err != nil {
		return Object{}, err
	}
	mark := &fs.SetXattr{Ino: ino, Name: copiedXattr, Value: markOfPart(barriers)}
	tx := &fs.Tx{Cred: u.ref.Cred, Ops: []fs.Op{mark}}
	res, err := s.publishPart(ctx, tx, u, number, ino, digest.Encode())
	if err != nil {
		return Object{}, err
	}
	return published(res), nil
}
