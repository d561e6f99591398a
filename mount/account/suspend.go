package account

import (
	"context"
	"encoding/json"
	"strings"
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
		return e.endInvitationsBy(u)
	})
	if err = outlastCaches(ctx, err); err != nil {
		return nil, nil, err
	}
	keys, err = s.suspendedKeys(ctx, u)
	return u, keys, err
}

// Resume lets a suspended user in again. It returns the names of her keys that still do not work,
// because of another user.
func (s *Store) Resume(ctx context.Context, who *User) (u *User, keys []string, err error) {
	u, err = s.updateUser(ctx, who, func(_ *edit, u *User) error {
		u.Suspended = false
		return nil
	})
	if err = outlastCaches(ctx, err); err != nil {
		return nil, nil, err
	}
	keys, err = s.suspendedKeys(ctx, u)
	return u, keys, err
}

// suspendedKeys returns the names of the keys that end with a user, and do not work now.
func (s *Store) suspendedKeys(ctx context.Context, u *User) (names []string, err error) {
	makers, err := s.issued.Current(ctx)
	if err != nil {
		return nil, err
	}
	keys, err := s.keys.List(ctx)
	for _, k := range keys {
		if k.Suspended && makers.endsWith(u, &k) {
			names = append(names, k.Name)
		}
	}
	return names, err
}
