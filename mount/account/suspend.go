package account

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// Since release 0.6.0, a suspended user is stored with this mark after her name. No folded name has
// a capital letter, and the space keeps the order of the names.
const suspendedMark = " (Suspended)"

// storedUser is a User without its methods.
type storedUser User

// MarshalJSON returns the stored form of the user.
func (u User) MarshalJSON() ([]byte, error) {
	if u.Suspended {
		u.Name += suspendedMark
	}
	return json.Marshal(storedUser(u))
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (u *User) UnmarshalJSON(b []byte) error {
	err := json.Unmarshal(b, (*storedUser)(u))
	u.Name, u.Suspended = strings.CutSuffix(u.Name, suspendedMark)
	return err
}

// CheckActive returns an error if the user is suspended.
func (u *User) CheckActive() error {
	if u.Suspended {
		return invalid("the account %s is suspended; an administrator can resume it", u.Name)
	}
	return nil
}

// signer returns the user who has signed a token, or nil if she is removed or suspended.
func (d *Directory) signer(t Token) *User {
	if u := d.Named(t.Signer); u != nil && !u.Suspended {
		return u
	}
	return nil
}

// Suspend ends a user's logins, and the invitations that she has made. Until Resume, her password,
// invitation and links do not work, nor do the keys that Remove would revoke. It returns the names
// of those.
func (s *Store) Suspend(ctx context.Context, who *User) (u *User, keys []string, err error) {
	u, err = s.updateUser(ctx, who, func(e *edit, u *User) error {
		u.Suspended = true
		u.endLogins()
		return e.editIssuers(func(i issuers) (err error) {
			e.endInvitationsBy(u, i)
			keys, err = e.updateSuspendedKeys(u, i)
			return err
		})
	})
	return u, keys, outlastCaches(ctx, err)
}

// Resume lets a suspended user in again. It returns the names of her keys that still do not work,
// because of another suspended user.
func (s *Store) Resume(ctx context.Context, who *User) (u *User, keys []string, err error) {
	u, err = s.updateUser(ctx, who, func(e *edit, u *User) error {
		u.Suspended = false
		return e.editIssuers(func(i issuers) (err error) {
			keys, err = e.updateSuspendedKeys(u, i)
			return err
		})
	})
	return u, keys, outlastCaches(ctx, err)
}

// updateSuspendedKeys decides which of the keys that end with a user are suspended, and returns
// their names. A key may have two users: the one that it acts as, and its maker.
func (e *edit) updateSuspendedKeys(u *User, i issuers) (names []string, err error) {
	err = e.s.keys.Stage(e.ctx, e.tx, func(keys *accesskey.Keys) error {
		for n := range *keys {
			k := &(*keys)[n]
			if !i.endsWith(u, k) {
				continue
			}

			suspends := func(user *User) bool { return user.Suspended && i.endsWith(user, k) }
			k.Suspended = slices.ContainsFunc(e.Users, suspends)
			if k.Suspended {
				names = append(names, k.Name)
			}
		}
		return nil
	})
	return names, err
}
