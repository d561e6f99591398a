package account

import (
	"context"
	"fmt"
	"net/url"
	"time"
)

// How long tokens are valid.
const (
	LoginLife      = 7 * 24 * time.Hour
	InvitationLife = 7 * 24 * time.Hour
	BrowserLife    = 365 * 24 * time.Hour
)

// maxLoggedOut bounds User.LoggedOut. One more logout ends all logins of the user.
const maxLoggedOut = 16

func (u *User) loginPurpose() string { return fmt.Sprint("login ", u.LoginEpoch) }

func (u *User) linkPurpose(subject string) string {
	return fmt.Sprint("link ", u.LinkEpoch, " ", subject)
}

// NewLogin returns the token of a browser that has logged in.
func (u *User) NewLogin() Token { return Sign(u.Name, u.Secret, u.loginPurpose(), LoginLife) }

// LoggedIn returns the user of a login that has not ended, or nil.
func (d *Directory) LoggedIn(t Token) *User {
	u := d.signer(t)
	if u == nil || !t.Valid(u.Secret, u.loginPurpose()) || u.LoggedOut[t.ID] != 0 || t.Expires <= u.ExpiredThrough {
		return nil
	}
	return u
}

// NewBrowser returns a token that shows only that a browser has once logged in as the user.
func (u *User) NewBrowser() Token { return Sign(u.Name, u.Secret, "browser", BrowserLife) }

// Knows reports whether a token is from NewBrowser.
func (u *User) Knows(browser Token) bool { return browser.Valid(u.Secret, "browser") }

// NewLink returns the token of a link with which anybody reads a file as the user. subject names
// the file.
func (u *User) NewLink(subject string, life time.Duration) Token {
	return Sign(u.Name, u.Secret, u.linkPurpose(subject), life)
}

// HasLinked reports whether a token is from NewLink and has not ended, even if the user is
// suspended.
func (u *User) HasLinked(t Token, subject string) bool {
	return t.Valid(u.Secret, u.linkPurpose(subject))
}

// Linked returns the user who has shared a file by a link that still holds, or nil.
func (d *Directory) Linked(t Token, subject string) *User {
	u := d.signer(t)
	if u == nil || !u.HasLinked(t, subject) {
		return nil
	}
	return u
}

// RevokeLinks ends all links of a user.
func (s *Store) RevokeLinks(ctx context.Context, who *User) error {
	_, err := s.updateUser(ctx, who, func(_ *edit, u *User) error {
		u.LinkEpoch++
		return nil
	})
	return outlastCaches(ctx, err)
}

func (u *User) endLogins() {
	u.LoginEpoch++
	u.LoggedOut = nil
	u.ExpiredThrough = 0
}

// LogOut ends one login.
func (s *Store) LogOut(ctx context.Context, who *User, login Token) error {
	_, err := s.updateUser(ctx, who, func(_ *edit, u *User) error {
		if u.LoggedOut == nil {
			u.LoggedOut = map[string]int64{}
		}
		now := time.Now().Unix()
		for id, expires := range u.LoggedOut {
			if expires < now {
				u.ExpiredThrough = max(u.ExpiredThrough, expires)
				delete(u.LoggedOut, id)
			}
		}
		u.LoggedOut[login.ID] = login.Expires
		if len(u.LoggedOut) > maxLoggedOut {
			u.endLogins()
		}
		return nil
	})
	return outlastCaches(ctx, err)
}

// LogOutAll ends the logins of all users.
func (s *Store) LogOutAll(ctx context.Context) error {
	if d, err := s.Current(ctx); err != nil || len(d.Users) == 0 {
		return err
	}
	return outlastCaches(ctx, s.update(ctx, func(e *edit) error {
		for _, u := range e.Users {
			u.endLogins()
		}
		return nil
	}))
}

// Invite returns the user and a path in the console at which the password can be set once. An
// earlier invitation ends. The present password holds until then.
func (s *Store) Invite(ctx context.Context, who *User) (u *User, path string, err error) {
	t := Sign(who.Name, who.Secret, "invitation", InvitationLife)
	u, err = s.updateUser(ctx, who, func(_ *edit, u *User) error {
		u.Invitation = t.ID
		u.InvitedUntil = time.Unix(t.Expires, 0).UTC()
		return u.CheckActive()
	})
	return u, "/invitation?token=" + url.QueryEscape(t.String()), err
}

// Invited returns the user of an invitation that is still open, or nil.
func (d *Directory) Invited(t Token) *User {
	u := d.signer(t)
	if u == nil || !t.Valid(u.Secret, "invitation") || u.Invitation != t.ID {
		return nil
	}
	return u
}

// SetPassword sets a password, which ends the user's logins and invitation. who is the record with
// which the caller has checked the invitation or the old password; those must still be the same.
func (s *Store) SetPassword(ctx context.Context, who *User, p Password) (*User, error) {
	u, err := s.updateUser(ctx, who, func(_ *edit, u *User) error {
		if u.LoginEpoch != who.LoginEpoch || u.Invitation != who.Invitation {
			return invalid("the account has just been changed; load the page again")
		}
		u.Password = p
		u.Invitation = ""
		u.InvitedUntil = time.Time{}
		u.endLogins()
		return nil
	})
	if who.Password.IsZero() { // there were no logins
		return u, err
	}
	return u, outlastCaches(ctx, err)
}
