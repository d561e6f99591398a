package account

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/wakefs/wakefs/mount/hold"
)

// HoldID identifies the user in a hold.List.
func (u *User) HoldID() hold.ID { return hold.User(u.Secret) }

// Holds returns the list of the held credentials, which include the users.
func (s *Store) Holds() *hold.List { return s.keys.Holds() }

// EndAfterRewind ends all logins and invitations, after a restore or recovery. No administrator can
// know which of them had ended in the meantime.
func (s *Store) EndAfterRewind(ctx context.Context) error {
	if d, err := s.Current(ctx); err != nil || len(d.Users) == 0 {
		return err
	}
	err := s.update(ctx, func(e *edit) error {
		for _, u := range e.Users {
			u.endLogins()
			// The next epochs may have been used, also after another restore of the same copy.
			u.LoginEpoch += 1<<20 + rand.IntN(1<<40)
			u.Invitation = ""
			u.InvitedUntil = time.Time{}
		}
		return nil
	})
	if err != nil {
		return err
	}
	_, err = s.Current(ctx) // update has cached the former directory
	return err
}
