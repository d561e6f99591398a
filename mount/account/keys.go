package account

import (
	"context"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

const maxOwnKeys = 10

// KeyPrefix begins the names of the keys that the user has made. No other key has a slash in its
// name.
func (u *User) KeyPrefix() string { return u.Name + "/" }

// Made reports whether the user has made a key.
func (u *User) Made(k *accesskey.Key) bool { return strings.HasPrefix(k.Name, u.KeyPrefix()) }

// AddKey adds a key that acts as the user's ID, whatever the role, and returns it with its secret.
// Of k, the name, the buckets and ReadOnly count.
func (s *Store) AddKey(ctx context.Context, who *User, k accesskey.Key) (accesskey.Key, error) {
	if k.Grants(accesskey.ScriptBucket) {
		return k, invalid("a key for %s can run code; ask an administrator for one",
			accesskey.ScriptBucket)
	}
	k.UID, k.GIDs = who.UID, who.GIDs
	k, err := accesskey.Generate(k)
	if err != nil {
		return k, err
	}
	k.Name = who.KeyPrefix() + k.Name
	_, err = s.updateUser(ctx, who, func(e *edit, u *User) error {
		return s.keys.Stage(ctx, e.tx, func(keys *accesskey.Keys) error {
			if len(u.OwnKeys(*keys)) >= maxOwnKeys {
				return invalid("you have %d keys already; revoke one first", maxOwnKeys)
			}
			return keys.Insert(k)
		})
	})
	return k, err
}

// OwnKeys returns those of a list that the user has made.
func (u *User) OwnKeys(all []accesskey.Key) []accesskey.Key {
	return slices.DeleteFunc(slices.Clone(all), func(k accesskey.Key) bool { return !u.Made(&k) })
}

// presentRights implements accesskey.Rights. The stored groups of a key count only if its user ID
// has no account. A key that an administrator has made for another user needs her role too, since
// she has seen its secret.
func (s *Store) presentRights(ctx context.Context, k *accesskey.Key, current bool) error {
	directory, issued := s.directory.Recent, s.issued.Recent
	if current {
		directory, issued = s.directory.Current, s.issued.Current
	}
	d, err := directory(ctx)
	if err != nil || len(d.Users) == 0 {
		return err
	}
	if u := d.WithUID(k.UID); u != nil {
		k.GIDs, k.ReadOnly, k.Suspended = u.GIDs, k.ReadOnly || u.Role == Viewer, u.Suspended
	}

	makers, err := issued(ctx)
	if err != nil {
		return err
	}
	uid, isKnown := (*makers)[digest(k.ID)]
	if maker := d.WithUID(uid); isKnown && maker != nil {
		needsRole := uid != k.UID || k.Grants(accesskey.ScriptBucket)
		k.Suspended = k.Suspended || maker.Suspended || (needsRole && maker.Role != Administrator)
	}
	return nil
}
