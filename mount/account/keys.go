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
		u.limit(&k)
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

// limit gives one of the user's own keys the user's present rights.
func (u *User) limit(k *accesskey.Key) {
	k.GIDs = u.GIDs
	k.ReadOnly = k.ReadOnly || u.Role == Viewer
}

// adaptKeys makes the keys follow a change of a user, who had the groups before.
func (e *edit) adaptKeys(u *User, before []uint32) error {
	lost := func(gid uint32) bool {
		return slices.Contains(before, gid) && !slices.Contains(u.GIDs, gid)
	}
	return e.s.keys.Stage(e.ctx, e.tx, func(keys *accesskey.Keys) error {
		for i := range *keys {
			k := &(*keys)[i]
			if u.Made(k) {
				u.limit(k)
			} else if k.UID == u.UID {
				if lost(k.GIDs[0]) {
					k.GIDs[0] = u.GIDs[0]
				}
				k.GIDs = slices.DeleteFunc(k.GIDs, lost)
			}
		}
		return nil
	})
}
