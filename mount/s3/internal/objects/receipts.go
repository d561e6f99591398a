package objects

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// A receipt is the emptied folder of a completed upload. With it, a client that has lost the
// response can repeat the completion weeks later, and need not make the object a second time.
//
// Receipts have a folder of their own, so that a sweep reads only those that may have expired.
const (
	keepReceipts       = 30 * 24 * time.Hour
	defaultMaxReceipts = 1_000_000
)

// endedUpload returns an upload that has ended, as long as it is remembered.
func (s *Store) endedUpload(ctx context.Context, ref *Ref, id string) (*Upload, error) {
	// In the order in which it moves, so that a concurrent sweep cannot hide it.
	u, err := s.findUpload(ctx, ref, id, endedDir)
	if fault.NoSuchUpload.Matches(err) {
		return s.findUpload(ctx, ref, id, receiptsDir)
	}
	return u, err
}

// retire turns an upload in endedDir into a receipt, or removes it if it was aborted.
func (s *Store) retire(ctx context.Context, u *Upload) error {
	_, err := s.o.Reader.GetXattr(ctx, u.Attr.Ino, resultXattr)
	if fs.KindOf(err) == fs.KindNoAttr {
		return s.removeUpload(ctx, u)
	}
	if err != nil {
		return unlessGone(err)
	}
	if err := s.removeParts(ctx, u); err != nil {
		return err
	}
	receipts, err := s.sharedFolder(ctx, receiptsDir)
	if err != nil {
		return err
	}
	move := &fs.Rename{Parent: u.parent, Name: u.ID, NewParent: receipts.Ino, NewName: u.ID}
	_, err = s.propose(ctx, &fs.Tx{Ops: []fs.Op{move}})
	return unlessGone(err)
}

// sweepReceipts removes the receipts that have expired, and the oldest beyond MaxReceipts.
func (s *Store) sweepReceipts(ctx context.Context, dir fs.Ino) error {
	expiry := s.o.Clock() - int64(keepReceipts)
	early := 0
	err := s.eachEntry(ctx, dir, "", func(e *fs.Dirent) (bool, error) {
		if e.Attr.Ctime > expiry {
			// Counted each time, because other nodes may be sweeping too.
			folder, err := s.o.Reader.GetAttr(ctx, dir)
			if err != nil {
				return false, err
			}
			if int(folder.Nlink)-2 <= s.MaxReceipts {
				// IDs sort by the start of their uploads, and none ends before it starts.
				return e.Name < idPrefix(expiry), nil
			}
			early++
		}
		return true, s.removeUpload(ctx, &Upload{ID: e.Name, Attr: e.Attr, parent: dir})
	})
	if early > 0 {
		s.o.Log.Warn("forgot the oldest completed uploads early; a sender that has been offline "+
			"since then may deliver a file twice", "forgotten", early, "limit", s.MaxReceipts)
	}
	return err
}
