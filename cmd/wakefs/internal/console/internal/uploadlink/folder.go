package uploadlink

import (
	"context"
	"errors"
	"path"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/anchor"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/hold"
)

// A link holds its folder by an anchor, so it follows a rename and ends with a deletion. The path
// in its record is only where its user last found the folder.

// locate returns a link with its state and the present path of its folder, and the folder's inode
// unless that is deleted. u is from userIn.
func (s *Store) locate(ctx context.Context, r *record, u *account.User) (admin.UploadLink, fs.Ino, error) {
	dir, p, err := s.findFolder(ctx, r)
	l := r.describe(u)
	if fs.KindOf(err) == fs.KindNotFound {
		l.State = admin.LinkEnded
		return l, 0, nil
	}
	if err == nil && l.State != admin.LinkExpired {
		err = s.cfg.Users.Holds().Check(ctx, hold.Link(r.ID))
	}
	if errors.Is(err, hold.ErrHeld) {
		l.State = admin.LinkHeld
		err = nil
	}
	if err != nil || p == r.Folder {
		return l, dir, err
	}

	// Where another user has put the folder may be a secret.
	_, err = s.filesOf(r, u).Stat(ctx, p)
	switch {
	case err == nil:
		l.Folder = p
		r.Folder = p
	case userfs.IsDenied(err) && l.State != admin.LinkExpired && l.State != admin.LinkHeld:
		l.State = admin.LinkPaused
	case !userfs.IsDenied(err) && !userfs.IsMissing(err) && fs.KindOf(err) != fs.KindNameTooLong:
		return l, 0, err
	}
	return l, dir, nil
}

// findFolder returns KindNotFound if the folder has been deleted.
func (s *Store) findFolder(ctx context.Context, r *record) (dir fs.Ino, p string, err error) {
	if r.Anchor == "" {
		if err := client.RetryConflicts(func() error { return s.adopt(ctx, r) }); err != nil {
			return 0, "", err
		}
	}
	if dir, err = anchor.Find(ctx, s.cfg.Files.Meta(), r.Anchor); err != nil {
		return 0, "", err
	}
	p, err = s.cfg.Files.Meta().Path(ctx, dir)
	return dir, p, err
}

// anchorFolder gives a record the anchor of a folder, and adds what stores that anchor to a Tx.
func (s *Store) anchorFolder(ctx context.Context, tx *fs.Tx, r *record, dir *fs.Attr) error {
	a, err := anchor.Of(ctx, s.cfg.Files.Meta(), dir.Ino)
	if err != nil {
		return err
	}
	r.Anchor = a.ID
	a.Put(tx, dir.Parent, path.Base(r.Folder))
	if dir.Implied { // S3 would delete it with its last file
		tx.Time = s.cfg.Clock()
		tx.Ops = append(tx.Ops, &fs.Imply{Dir: dir.Ino})
	}
	return nil
}

// adopt anchors a link that release 0.10.0 or earlier has stored with only a path, and updates r.
// KindNotFound if no folder has the path, or only one that was made after the link.
func (s *Store) adopt(ctx context.Context, r *record) error {
	now, err := s.read(ctx, r.ID)
	if err != nil {
		return err
	}
	if now == nil {
		return fs.KindNotFound
	}
	*r = *now
	if r.Anchor != "" {
		return nil
	}

	dir, err := s.filesAs(fs.Cred{}, s.cfg.Owner).Stat(ctx, r.Folder)
	if err != nil && !userfs.IsMissing(err) {
		return err
	}
	isLater := time.Unix(0, dir.Btime).After(r.Created.Add(metaTimeout)) // Add may have made it
	if err != nil || !dir.IsDir() || isLater {
		return fs.KindNotFound
	}

	tx := new(fs.Tx)
	if err := s.anchorFolder(ctx, tx, r, &dir); err != nil {
		return err
	}
	put, err := r.put()
	if err != nil {
		return err
	}
	tx.Ops = append(tx.Ops, put)
	r.stored = put.Value
	_, err = s.cfg.Files.Meta().Propose(ctx, tx, fs.Committed)
	return err
}

// AdoptAll anchors the links of release 0.10.0 and earlier, before their folders are renamed.
func (s *Store) AdoptAll(ctx context.Context) error {
	l, err := s.readAll(ctx)
	if err != nil {
		return err
	}
	for _, r := range l.records {
		if r.Anchor != "" {
			continue
		}
		if _, _, err := s.findFolder(ctx, r); err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
	}
	return nil
}
