package account

import (
	"cmp"
	"context"
	"crypto/rand"
	"math/big"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/internal/sealed"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// A Store reads and changes the users. It is safe for concurrent use. Callers must not modify what
// it returns. A method that takes rights away returns when no node grants them any more.
type Store struct {
	meta      fs.Meta
	keys      *accesskey.Ring
	directory *sealed.Note[Directory]
	removed   *sealed.Note[[]uint32] // see removedNote
	issued    *sealed.Note[issuers]
	fileIDs   *IDSource // a pointer, because releases have a Store that is comparable
}

// NewStore returns the users of the file system that m belongs to, and lets keys follow them.
func NewStore(m fs.Meta, sealer accesskey.Sealer, keys *accesskey.Ring) *Store {
	s := &Store{
		meta: m, keys: keys,
		directory: sealed.New[Directory](m, sealer, "users"),
		removed:   sealed.New[[]uint32](m, sealer, removedNote),
		issued:    sealed.New[issuers](m, sealed.InClear{}, issuedNote),
	}
	keys.Follow(s.presentRights)
	return s
}

// An IDSource calls fn for each user ID and group ID that owns a file or stands in an ACL.
type IDSource func(ctx context.Context, fn func(id uint32)) error

// AvoidIDs keeps the IDs of files from new users and groups. Files that were copied in may have
// those of strangers. It must be called before any other method.
func (s *Store) AvoidIDs(source IDSource) { s.fileIDs = &source }

// None returns a Store that finds no users and cannot add any, because it has no key.
func None(m fs.Meta) *Store { return NewStore(m, noKey{}, accesskey.NewRing(m, noKey{})) }

type noKey struct{}

func (noKey) Seal(string, []byte) ([]byte, error)   { return nil, fs.KindUnsupported }
func (noKey) Unseal(string, []byte) ([]byte, error) { return nil, fs.KindCorrupt }

// Current returns the directory.
func (s *Store) Current(ctx context.Context) (*Directory, error) { return s.directory.Current(ctx) }

// Recent returns the directory as of at most a second ago.
func (s *Store) Recent(ctx context.Context) (*Directory, error) { return s.directory.Recent(ctx) }

// Last returns the directory as it was read last, without waiting for the cluster.
func (s *Store) Last() *Directory { return s.directory.Last() }

// Find returns the user whom choose selects from a recent directory or else from the current one,
// or nil.
func (s *Store) Find(ctx context.Context, choose func(*Directory) *User) (*User, error) {
	d, err := s.Recent(ctx)
	if err != nil {
		return nil, err
	}
	if u := choose(d); u != nil {
		return u, nil
	}
	if d, err = s.Current(ctx); err != nil {
		return nil, err
	}
	return choose(d), nil
}

// Get returns the user with a name. KindNotFound.
func (s *Store) Get(ctx context.Context, name string) (*User, error) {
	d, err := s.Current(ctx)
	if err != nil {
		return nil, err
	}
	if u := d.Named(name); u != nil {
		return u, nil
	}
	return nil, noUser(name)
}

func noUser(name string) error {
	return fs.Errorf("", fs.KindNotFound, "", "there is no user %.70q; see the list of users", name)
}

// Settings are what can be changed about a user. What is empty or nil stays as it is.
type Settings struct {
	Role Role `json:"role,omitempty"`
	// Groups are all but the primary one. Each is NAME, which is made on first use, GID or NAME:GID.
	Groups []string `json:"groups"`
	Home   *string  `json:"home,omitempty"` // "" for none
}

// An Identity is a user ID that exists already, with its primary group.
type Identity struct {
	UID uint32 `json:"uid"`
	GID uint32 `json:"gid"`
}

// Add adds a user, who has no password yet. If id is nil, it chooses one that was never in use.
func (s *Store) Add(ctx context.Context, name string, id *Identity, set Settings) (u *User, err error) {
	err = s.update(ctx, func(e *edit) (err error) {
		u, err = e.add(name, id, set)
		return err
	})
	return u, err
}

// Set changes a user. An administrator who loses that role loses the invitations that she has made.
func (s *Store) Set(ctx context.Context, who *User, set Settings) (*User, error) {
	u, err := s.updateUser(ctx, who, func(e *edit, u *User) error {
		before := u.Role
		if err := e.apply(u, set); err != nil || before != Administrator || u.Role == Administrator {
			return err
		}
		return e.endInvitationsBy(u)
	})
	return u, outlastCaches(ctx, err)
}

// Remove removes a user and all keys of the user ID, and returns the names of those.
func (s *Store) Remove(ctx context.Context, who *User) (keys []string, err error) {
	_, err = s.updateUser(ctx, who, func(e *edit, u *User) (err error) {
		e.drop(u)
		if err := e.noteRemoval(u); err != nil {
			return err
		}
		keys, err = e.removeKeys(u)
		return err
	})
	return keys, outlastCaches(ctx, err)
}

// Retract takes back an Add. Unlike Remove, it leaves the keys that the user ID had before.
func (s *Store) Retract(ctx context.Context, who *User) error {
	_, err := s.updateUser(ctx, who, func(e *edit, u *User) error {
		e.drop(u)
		return nil
	})
	return err
}

// outlastCaches waits until all nodes know of a change, unless that has failed with err.
func outlastCaches(ctx context.Context, err error) error {
	if err != nil {
		return err
	}
	return fs.Sleep(ctx, sealed.CacheFor)
}

// An edit is one attempt to change the directory.
type edit struct {
	*Directory
	s    *Store
	ctx  context.Context
	tx   *fs.Tx
	used *fs.PutNote // in tx, once an ID has been chosen
	// ofFiles has the bits of usedNote for the IDs of files. It is read once for all attempts.
	ofFiles func() (*big.Int, error)
}

func (s *Store) update(ctx context.Context, f func(*edit) error) error {
	ofFiles := sync.OnceValues(func() (*big.Int, error) { return s.idsOfFiles(ctx) })
	return s.directory.Update(ctx, func(d *Directory, tx *fs.Tx) error {
		return f(&edit{Directory: d, s: s, ctx: ctx, tx: tx, ofFiles: ofFiles})
	})
}

// updateUser calls f with the current record of a user, and returns that. A later user of the same
// name is another one. A request that began before her suspension is refused.
func (s *Store) updateUser(ctx context.Context, who *User, f func(*edit, *User) error) (u *User, err error) {
	err = s.update(ctx, func(e *edit) error {
		u = e.Named(who.Name)
		if u == nil || u.Secret != who.Secret {
			return noUser(who.Name)
		}
		if err := u.CheckActive(); err != nil && !who.Suspended {
			return err
		}
		return f(e, u)
	})
	return u, err
}

func (e *edit) add(name string, id *Identity, set Settings) (*User, error) {
	name = Fold(name)
	if err := e.checkFree(name); err != nil {
		return nil, err
	}
	if len(e.Users) >= maxUsers {
		return nil, invalid("there are %d users already; remove some", maxUsers)
	}
	id, err := e.identity(id)
	if err != nil {
		return nil, err
	}
	u := &User{
		Name: name, UID: id.UID, GIDs: []uint32{id.GID}, Role: Member,
		Created: time.Now().UTC().Truncate(time.Second), Secret: rand.Text(),
	}
	i, _ := e.search(name)
	e.Users = slices.Insert(e.Users, i, u)
	return u, e.apply(u, set)
}

func (e *edit) drop(u *User) {
	e.Users = slices.DeleteFunc(e.Users, func(other *User) bool { return other == u })
}

func (e *edit) apply(u *User, set Settings) error {
	u.Role = cmp.Or(set.Role, u.Role)
	if err := u.Role.Check(); err != nil {
		return err
	}
	if set.Home != nil {
		u.Home = *set.Home
	}
	if set.Groups == nil {
		return nil
	}
	if len(set.Groups) > maxMemberships {
		return invalid("a user can be in %d groups; name fewer", maxMemberships)
	}
	u.GIDs = []uint32{u.GIDs[0]}
	for _, group := range set.Groups {
		gid, err := e.group(Fold(group))
		if err != nil {
			return err
		}
		if !slices.Contains(u.GIDs, gid) {
			u.GIDs = append(u.GIDs, gid)
		}
	}
	return nil
}
