package objects

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// How long uploads stay after their last change.
const (
	keepOpen  = 7 * 24 * time.Hour
	keepEnded = time.Hour // a completed one then becomes a receipt
)

// end adds the end of an upload to a Tx. ended is the folder of that name.
func (u *Upload) end(tx *fs.Tx, ended fs.Ino) {
	tx.Pre = append(tx.Pre, u.stillOpen())
	tx.Ops = append(tx.Ops, &fs.Rename{Parent: u.parent, Name: u.ID, NewParent: ended, NewName: u.ID})
}

// Abort ends an upload and removes its parts.
func (s *Store) Abort(ctx context.Context, u *Upload) error {
	ended, err := s.sharedFolder(ctx, endedDir)
	if err != nil {
		return err
	}
	tx := &fs.Tx{}
	u.end(tx, ended.Ino)
	if _, err := s.propose(ctx, tx); fs.KindOf(err) == fs.KindConflict {
		return errNoUpload()
	} else if err != nil {
		return err
	}
	u.parent = ended.Ino
	s.tidy(s.removeUpload(ctx, u))
	return nil
}

// tidy reports the failure of a cleanup that the next Sweep will repeat.
func (s *Store) tidy(err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		s.o.Log.Warn("cannot remove the parts of an upload now; they will be removed within two hours", "err", err)
	}
}

// removeParts empties the folder of an upload that has ended.
func (s *Store) removeParts(ctx context.Context, u *Upload) error {
	for {
		list, err := s.o.Reader.Names(ctx, u.Attr.Ino, "", joinPieces)
		if err != nil || len(list) == 0 {
			return unlessGone(err)
		}
		tx := &fs.Tx{}
		for i := range list {
			tx.Ops = append(tx.Ops, &fs.Unlink{Parent: u.Attr.Ino, Name: list[i].Name})
		}
		if _, err := s.propose(ctx, tx); unlessGone(err) != nil {
			return err
		}
	}
}

func (s *Store) removeUpload(ctx context.Context, u *Upload) error {
	err := s.removeParts(ctx, u)
	if err == nil {
		_, err = s.propose(ctx, &fs.Tx{Ops: []fs.Op{&fs.Unlink{Parent: u.parent, Name: u.ID, Dir: true}}})
	}
	return unlessGone(err)
}

// Sweep aborts the uploads that are abandoned or whose bucket is gone, and retires those that have
// ended. Several nodes may do so at once, but a node's own calls must not be concurrent.
//
// An upload is aborted by the second call that finds it old and unchanged, so that a node whose
// clock is ahead spares those in progress.
func (s *Store) Sweep(ctx context.Context) error {
	before := s.idle
	s.idle = map[fs.Ino]int64{}
	abandoned := func(u *Upload) bool {
		if s.o.Clock()-u.Attr.Mtime < int64(keepOpen) {
			return false
		}
		s.idle[u.Attr.Ino] = u.Attr.Mtime
		return before[u.Attr.Ino] == u.Attr.Mtime
	}
	w, err := walkUploads(ctx, s.o.Reader)
	if err != nil || len(w.Steps) < 2 {
		return err
	}
	return s.eachEntry(ctx, w.Steps[1].Attr.Ino, "", func(e *fs.Dirent) (bool, error) {
		if e.Name == receiptsDir {
			return true, s.sweepReceipts(ctx, e.Attr.Ino)
		}
		if e.Name != endedDir {
			return true, s.sweepBucket(ctx, e.Name, abandoned)
		}
		return true, s.eachUpload(ctx, endedDir, func(u *Upload) error {
			if s.o.Clock()-u.Attr.Ctime < int64(keepEnded) {
				return nil
			}
			return s.retire(ctx, u)
		})
	})
}

// sweepBucket sweeps the open uploads in a folder of fs.UploadDir, and removes it with its bucket.
func (s *Store) sweepBucket(ctx context.Context, folder string, abandoned func(*Upload) bool) error {
	ino, err := strconv.ParseUint(folder, 10, 64)
	if err != nil {
		return nil // not ours
	}
	bucket, err := s.o.Reader.GetAttr(ctx, fs.Ino(ino))
	if unlessGone(err) != nil {
		return err
	}
	gone := err != nil || bucket.Nlink == 0
	err = s.eachUpload(ctx, folder, func(u *Upload) error {
		if !gone && !abandoned(u) {
			return nil
		}
		if err := s.Abort(ctx, u); !fault.NoSuchUpload.Matches(err) {
			return err
		}
		return nil
	})
	if err != nil || !gone {
		return err
	}
	w, err := walkUploads(ctx, s.o.Reader, folder)
	if err == nil && len(w.Steps) == 3 && w.Steps[2].Empty {
		_, err = s.propose(ctx, &fs.Tx{Ops: []fs.Op{&fs.Unlink{Parent: w.Steps[1].Attr.Ino, Name: folder, Dir: true}}})
	}
	return unlessGone(err)
}
