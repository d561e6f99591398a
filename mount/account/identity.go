package account

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// removedNote lists the IDs of the removed users, whose functions must not run.
const removedNote = "removed users"

// Identity returns the groups that a user ID had at most a second ago, or nil if it has never had
// an account. A removed user has only the group of anonymous visitors. ownGroup says that no other
// user is in the primary group, which has the user's ID.
func (s *Store) Identity(ctx context.Context, uid uint32) (cred *fs.Cred, ownGroup bool, err error) {
	var everyone []*User
	u, err := s.Find(ctx, func(d *Directory) *User { // Add does not wait for the other nodes
		everyone = d.Users
		return d.WithUID(uid)
	})
	if err != nil {
		return nil, false, err
	}
	if u != nil {
		shares := func(other *User) bool { return other != u && slices.Contains(other.GIDs, u.GIDs[0]) }
		return new(u.Cred()), u.GIDs[0] == uid && !slices.ContainsFunc(everyone, shares), nil
	}
	removed, err := s.removed.Recent(ctx)
	if err != nil || !slices.Contains(*removed, uid) {
		return nil, false, err
	}
	return &fs.Cred{UID: uid, GID: anonymous}, false, nil
}

// Refresh makes Identity reflect all changes that were committed before the call.
func (s *Store) Refresh(ctx context.Context) error {
	if _, err := s.Current(ctx); err != nil {
		return err
	}
	_, err := s.removed.Current(ctx)
	return err
}

// noteRemoval adds a user's ID to removedNote.
func (e *edit) noteRemoval(u *User) error {
	return e.s.removed.Stage(e.ctx, e.tx, func(removed *[]uint32) error {
		if !slices.Contains(*removed, u.UID) {
			*removed = append(*removed, u.UID)
		}
		return nil
	})
}

// Barred says why a user ID may not act, as of at most a second ago. It returns "" if it may.
func (s *Store) Barred(ctx context.Context, uid uint32) (fs.Bar, error) {
	d, err := s.Recent(ctx)
	if err != nil {
		return "", err
	}
	if u := d.WithUID(uid); u != nil {
		switch {
		case u.Suspended:
			return fs.OwnerSuspended, nil
		case u.Role == Viewer:
			return fs.OwnerReadOnly, nil
		}
		return "", nil
	}

	removed, err := s.removed.Recent(ctx)
	if err != nil || !slices.Contains(*removed, uid) {
		return "", err
	}
	return fs.OwnerRemoved, nil
}
