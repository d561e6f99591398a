package account

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// An administrator sees the secret of each key and invitation that she makes for others, so these
// end with her account. They are recorded in a note of their own, because a node of an earlier
// release would drop a new field of a key or a user.
const issuedNote = "issued keys and invitations"

// issuers maps the digest of a key's or an invitation's ID to the user ID of its maker. The note is
// not encrypted.
type issuers map[string]uint32

func digest(id string) string {
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:16])
}

func (i issuers) madeBy(u *User, id string) bool {
	uid, known := i[digest(id)]
	return known && uid == u.UID
}

// editIssuers adds a change of the note to the Tx.
func (e *edit) editIssuers(f func(issuers) error) error {
	return e.s.issued.Stage(e.ctx, e.tx, func(i *issuers) error {
		if *i == nil {
			*i = issuers{}
		}
		return f(*i)
	})
}

// RecordKey records who has made a key. Show its secret only if this succeeds.
func (s *Store) RecordKey(ctx context.Context, maker *User, keyID string) error {
	return s.record(ctx, maker, keyID)
}

// RecordInvitation is like RecordKey for a link from Invite.
func (s *Store) RecordInvitation(ctx context.Context, maker *User, link string) error {
	parsed, err := url.Parse(link)
	if err != nil {
		return err
	}
	return s.record(ctx, maker, ParseToken(parsed.Query().Get("token")).ID)
}

// record also forgets the keys and invitations that have ended.
func (s *Store) record(ctx context.Context, maker *User, id string) error {
	_, err := s.updateUser(ctx, maker, func(e *edit, _ *User) error {
		return e.editIssuers(func(i issuers) error {
			keys, err := s.keys.List(ctx)
			if err != nil {
				return err
			}
			live := map[string]bool{}
			for _, k := range keys {
				live[digest(k.ID)] = true
			}
			for _, u := range e.Users {
				live[digest(u.Invitation)] = true
			}
			maps.DeleteFunc(i, func(id string, _ uint32) bool { return !live[id] })
			i[digest(id)] = maker.UID
			return nil
		})
	})
	return err
}

// Belongings are what ends when a user is removed.
type Belongings struct {
	Keys    []string // the names of the keys of her ID, and of those that she has made
	Invited []string // the users whose open invitations she has made
}

// BelongingsOf returns what Remove would revoke.
func (s *Store) BelongingsOf(ctx context.Context, u *User) (b Belongings, err error) {
	i, err := s.issued.Current(ctx)
	if err != nil {
		return b, err
	}
	keys, err := s.keys.List(ctx)
	if err != nil {
		return b, err
	}
	d, err := s.Current(ctx)
	if err != nil {
		return b, err
	}
	for _, k := range keys {
		if i.endsWith(u, &k) {
			b.Keys = append(b.Keys, k.Name)
		}
	}
	for _, other := range d.Users {
		if i.madeBy(u, other.Invitation) && time.Now().Before(other.InvitedUntil) {
			b.Invited = append(b.Invited, other.Name)
		}
	}
	return b, nil
}

func (i issuers) endsWith(u *User, k *accesskey.Key) bool { return k.UID == u.UID || i.madeBy(u, k.ID) }

// removeKeys removes the keys of a user's ID and those that she has made, and returns their names.
// It also ends the invitations that she has made.
func (e *edit) removeKeys(u *User) (names []string, err error) {
	names = []string{}
	err = e.editIssuers(func(i issuers) error {
		e.endInvitations(u, i)
		return e.s.keys.Stage(e.ctx, e.tx, func(keys *accesskey.Keys) error {
			*keys = slices.DeleteFunc(*keys, func(k accesskey.Key) bool {
				ends := i.endsWith(u, &k)
				if ends {
					names = append(names, k.Name)
				}
				return ends
			})
			return nil
		})
	})
	return names, err
}

// endInvitationsBy ends the open invitations that a user has made.
func (e *edit) endInvitationsBy(u *User) error {
	return e.editIssuers(func(i issuers) error {
		e.endInvitations(u, i)
		return nil
	})
}

func (e *edit) endInvitations(u *User, i issuers) {
	for _, other := range e.Users {
		if i.madeBy(u, other.Invitation) {
			other.Invitation = ""
			other.InvitedUntil = time.Time{}
		}
	}
}
