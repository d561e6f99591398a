package uploadlink

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// HoldAll stops each link that has not expired, until Resume. It returns the number of those links.
func (s *Store) HoldAll(ctx context.Context) (held int, err error) {
	l, err := s.readAll(ctx)
	if err != nil {
		return 0, err
	}
	for _, r := range l.records {
		if r.describe(nil).State == admin.LinkExpired {
			continue
		}
		if _, err := s.setHeld(ctx, r.ID, true); err != nil {
			return held, err
		}
		held++
	}
	return held, nil
}

// Resume lets a held link work again, at its former URL. It changes no other link.
func (s *Store) Resume(ctx context.Context, id string) (admin.UploadLink, error) {
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	r, err := s.setHeld(ctx, id, false)
	if err != nil {
		return admin.UploadLink{}, err
	}
	users, err := s.cfg.Users.Current(ctx)
	if err != nil {
		return admin.UploadLink{}, err
	}
	u := r.userIn(users)
	if r.hasEnded(u) {
		return admin.UploadLink{}, noSuchLink(id)
	}
	link, _, err := s.locate(ctx, r, u)
	return link, err
}

func (s *Store) setHeld(ctx context.Context, id string, held bool) (r *record, err error) {
	err = client.RetryConflicts(func() error {
		if r, err = s.read(ctx, id); err != nil {
			return err
		}
		if r == nil {
			return noSuchLink(id)
		}
		if held == (r.Held != "") {
			return nil
		}

		r.Secret, r.Held = r.Held, r.Secret
		put, err := r.put()
		if err != nil {
			return err
		}
		_, err = s.cfg.Files.Meta().Propose(ctx, &fs.Tx{Ops: []fs.Op{put}}, fs.Committed)
		return err
	})
	return r, err
}
