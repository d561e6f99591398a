package admin

import (
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs/bytesize"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// UserRequest is the request of "user.add" and "user.set", and with only a name of the other
// calls about a user.
type UserRequest struct {
	Name string `json:"name"`
	account.Settings
	Quota *int64 `json:"quota,omitempty"` // of the home folder, in bytes; 0 for none

	// Only for "user.add".
	ID         *account.Identity `json:"id,omitempty"`          // nil to have one chosen
	NoPassword bool              `json:"no_password,omitempty"` // make no invitation
}

// ParseQuota sets Quota, unless size is empty.
func (q *UserRequest) ParseQuota(size string) error {
	if size == "" {
		return nil
	}
	n, err := bytesize.ParseQuota(size)
	if err != nil {
		return err
	}
	q.Quota = &n
	return nil
}

// ParseID sets ID and adds its groups, unless id is empty; see accesskey.ParseIdentity.
func (q *UserRequest) ParseID(id string) error {
	if id == "" {
		return nil
	}
	uid, gids, err := accesskey.ParseIdentity(id)
	if err != nil {
		return fmt.Errorf("%.40q is not a user ID; give a number, UID:GID, or an account of this machine", id)
	}
	q.ID = &account.Identity{UID: uid, GID: gids[0]}
	for _, gid := range gids[1:] {
		q.Groups = append(q.Groups, fmt.Sprint(gid))
	}
	return nil
}

// User is the response to the calls "user.*", or an element of that to "user.list".
type User struct {
	Name         string       `json:"name"`
	UID          uint32       `json:"uid"`
	GIDs         []uint32     `json:"gids"`   // the primary group first
	Groups       []string     `json:"groups"` // all but that one, by name if they have one
	Role         account.Role `json:"role"`
	Home         string       `json:"home"`
	Created      time.Time    `json:"created"`
	HasPassword  bool         `json:"has_password"`
	InvitedUntil time.Time    `json:"invited_until,omitzero"`
	Suspended    bool         `json:"suspended,omitempty"`

	// Invitation is the link from "user.add" and "user.invite". It is only a path if the node serves
	// no console.
	Invitation string `json:"invitation,omitempty"`
	// RemovedKeys are the names of the keys that "user.remove" has revoked.
	RemovedKeys []string `json:"removed_keys,omitempty"`
	// SuspendedKeys are the names of the user's keys that do not work after "user.suspend" or
	// "user.resume".
	SuspendedKeys []string `json:"suspended_keys,omitempty"`
	// Tokens are the IDs of the tokens for one folder that "user.remove", "user.suspend" or
	// "user.resume" has revoked, suspended or resumed with the user.
	Tokens []string `json:"tokens,omitempty"`
}

// Login says in a few words how the user can log in.
func (u User) Login() string {
	switch {
	case u.Suspended:
		return "suspended"
	case u.HasPassword:
		return "password"
	case u.InvitedUntil.IsZero():
		return "single sign-on"
	case time.Now().Before(u.InvitedUntil):
		return "invited"
	}
	return "invitation expired"
}
