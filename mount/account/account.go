// Package account keeps the users of a file system: people who log in to the console by name.
//
// A user is a name for a user ID and its groups. The metadata knows only the numbers, and decides
// what they may do. All users and groups are one encrypted note, the Directory, which a Store reads
// and changes. A change that also concerns access keys commits with them in one Tx.
//
// Logins and shared links are not stored. They are signed with a secret of their user (token.go),
// so every node accepts them, and they end with the user.
package account

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Limits of a Directory, which keep its note below a megabyte in practice.
const (
	maxUsers       = 1000
	maxGroups      = 1000
	maxMemberships = 64 // of one user
)

// A Role says what a user may do in the console. Roles are stored.
type Role string

// The roles.
const (
	Member        Role = "user"          // does what the user ID could do on a mount
	Viewer        Role = "viewer"        // sees everything, and changes nothing
	Administrator Role = "administrator" // does everything
)

// Check returns an error unless r is one of the roles.
func (r Role) Check() error {
	if r != Member && r != Viewer && r != Administrator {
		return invalid("%.70q is not a role; choose user, viewer or administrator", r)
	}
	return nil
}

// A User is the stored record of a person. It has secrets.
type User struct {
	Name    string    `json:"name"`
	UID     uint32    `json:"uid"`
	GIDs    []uint32  `json:"gids"` // the primary group first
	Role    Role      `json:"role"`
	Home    string    `json:"home,omitempty"`
	Created time.Time `json:"created"`
	// Suspended is stored as a part of the name; see suspendedMark.
	Suspended bool `json:"-"`

	Password Password `json:"password,omitzero"`
	// Invitation is the ID of the one token that may set the password, until InvitedUntil.
	Invitation   string    `json:"invitation,omitempty"`
	InvitedUntil time.Time `json:"invited_until,omitzero"`

	Secret string `json:"secret"` // signs tokens
	// Incrementing an epoch ends all logins, or all shared links.
	LoginEpoch int `json:"login_epoch,omitempty"`
	LinkEpoch  int `json:"link_epoch,omitempty"`
	// LoggedOut has the IDs of logins that have ended early, and their expiry in Unix seconds.
	LoggedOut map[string]int64 `json:"logged_out,omitempty"`
	// ExpiredThrough is the latest expiry that was dropped from LoggedOut. No login up to it is valid,
	// even if the clock that dropped it was ahead.
	ExpiredThrough int64 `json:"expired_through,omitempty"`
}

// Cred returns the user's identity in the file system.
func (u *User) Cred() fs.Cred { return fs.Cred{UID: u.UID, GID: u.GIDs[0], Groups: u.GIDs[1:]} }

// A Directory is all users and groups at one time.
type Directory struct {
	Users  []*User           `json:"users"` // sorted by name
	Groups map[string]uint32 `json:"groups,omitempty"`
	// These are set once the settings of the first start have been applied; see first.go.
	HadFirstAdministrator bool `json:"had_first_administrator,omitempty"`
	HadFirstKeys          bool `json:"had_first_keys,omitempty"`
}

// Fold returns a name as it is stored.
func Fold(name string) string {
	// Only ASCII: the lower case of the Kelvin sign would make a proxy's user another one.
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, strings.Trim(name, " \t"))
}

func (d *Directory) search(name string) (int, bool) {
	return slices.BinarySearchFunc(d.Users, Fold(name),
		func(u *User, name string) int { return strings.Compare(u.Name, name) })
}

// Named returns the user with a name, in upper or lower case, or nil.
func (d *Directory) Named(name string) *User {
	if i, ok := d.search(name); ok {
		return d.Users[i]
	}
	return nil
}

// WithUID returns the user with an ID, or nil.
func (d *Directory) WithUID(uid uint32) *User {
	for _, u := range d.Users {
		if u.UID == uid {
			return u
		}
	}
	return nil
}

// GroupName returns the name of a group, or "". A user's own group has the user's name.
func (d *Directory) GroupName(gid uint32) string {
	for name, id := range d.Groups {
		if id == gid {
			return name
		}
	}
	if u := d.WithUID(gid); u != nil && u.GIDs[0] == gid {
		return u.Name
	}
	return ""
}

// GroupID is the inverse of GroupName.
func (d *Directory) GroupID(name string) (uint32, bool) {
	if u := d.Named(name); u != nil {
		return u.UID, u.GIDs[0] == u.UID
	}
	gid, ok := d.Groups[Fold(name)]
	return gid, ok
}

// ParseID parses a user or group ID. The greatest number means "none" to the kernel.
func ParseID(s string) (uint32, bool) {
	n, err := strconv.ParseUint(s, 10, 32)
	return uint32(n), err == nil && uint32(n) != ^uint32(0)
}

// checkFree returns an error unless a new user or group can have a name. They share one name space,
// so that "share with NAME" is not ambiguous.
func (d *Directory) checkFree(name string) error {
	valid, _ := regexp.MatchString(`^[a-z0-9_][a-z0-9_.@+-]{0,63}$`, name) // the pattern is valid
	_, isGroup := d.Groups[name]
	switch {
	case !valid || strings.Trim(name, "0123456789") == "":
		return invalid("%.70q cannot be a name: use 1 to 64 of a-z, 0-9 and _ . @ + -, "+
			"and not only digits", name)
	case name == "root" || name == "administrator": // the log's name for a login by link
		return invalid("the name %s is reserved; choose another", name)
	case d.Named(name) != nil:
		return invalid("there is a user named %s already; choose another name", name)
	case isGroup:
		return invalid("there is a group named %s already; choose another name", name)
	}
	return nil
}

func invalid(format string, args ...any) error {
	return fs.Errorf("", fs.KindInvalid, "", format, args...)
}
