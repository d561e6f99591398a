// Package accesskey keeps the access keys of S3 clients. All keys of a file system are one
// encrypted note in the metadata, so every node knows them.
package accesskey

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/hold"
	"github.com/wakefs/wakefs/mount/internal/sealed"
)

// Key is an access key. A request needs both its grant and the file permissions of its Cred.
type Key struct {
	Name       string    `json:"name"`
	ID         string    `json:"access_key"`
	Secret     string    `json:"secret_key,omitempty"`
	UID        uint32    `json:"uid"`
	GIDs       []uint32  `json:"gids"` // the primary group first
	AllBuckets bool      `json:"all_buckets"`
	Buckets    []string  `json:"buckets"`
	ReadOnly   bool      `json:"read_only"`
	Created    time.Time `json:"created"`
	// Suspended says that the key does not work now, because of the account of its user or of its
	// maker. Only a Ring sets it, from its Rights.
	Suspended bool `json:"suspended,omitempty"`

	isHidden bool // from earlier releases; see hidden.go
}

// ScriptBucket is the bucket of the functions' scripts. A key must be granted it by name.
var ScriptBucket = fs.ScriptDir[1:]

// Grants reports whether the key may be used for a bucket.
func (k *Key) Grants(bucket string) bool {
	amongAll := k.AllBuckets && bucket != ScriptBucket
	return amongAll || slices.Contains(k.Buckets, bucket)
}

// Cred returns the identity that the key acts as.
func (k *Key) Cred() fs.Cred { return fs.Cred{UID: k.UID, GID: k.GIDs[0], Groups: k.GIDs[1:]} }

// A Sealer encrypts data so that only the nodes can read it; see trust.Authority.
type Sealer interface {
	Seal(what string, b []byte) ([]byte, error)
	Unseal(what string, sealed []byte) ([]byte, error)
}

const maxKeys = 1000

// Generate checks a key, and returns it with a new ID and secret.
func Generate(k Key) (Key, error) {
	if ok, _ := regexp.MatchString(`^\w[\w.@-]{0,63}$`, k.Name); !ok { // the pattern is valid
		return Key{}, fs.Errorf("add key", fs.KindInvalid, "",
			"the name %q is not 1 to 64 letters, digits and . _ - @", k.Name)
	}
	hasBucket := k.AllBuckets || len(k.Buckets) > 0
	if len(k.GIDs) == 0 || !hasBucket {
		return Key{}, fs.Errorf("add key", fs.KindInvalid, k.Name, "a key needs a group and a bucket")
	}
	k.ID, k.Secret = "WK"+rand.Text()[:18], (rand.Text() + strings.ToLower(rand.Text()))[:40]
	k.Created, k.Buckets = time.Now().UTC().Truncate(time.Second), append([]string{}, k.Buckets...)
	k.Suspended, k.isHidden = false, false
	return k, nil
}

// Keys is a list that is sorted by name.
type Keys []Key

func (l Keys) search(name string) (int, bool) {
	return slices.BinarySearchFunc(l, name, func(k Key, name string) int { return strings.Compare(k.Name, name) })
}

func (l Keys) withID(id string) *Key {
	for i := range l {
		if l[i].ID == id {
			return &l[i]
		}
	}
	return nil
}

// Insert adds a key. KindExists if its name or its ID is taken.
func (l *Keys) Insert(k Key) error {
	i, taken := l.search(k.Name)
	switch {
	case taken:
		return fs.Errorf("add key", fs.KindExists, k.Name, "choose another name, or remove that key first")
	case l.withID(k.ID) != nil:
		return fs.Errorf("add key", fs.KindExists, k.Name, "another key has the ID %s; choose a new one", k.ID)
	case len(*l) >= maxKeys:
		return fs.Errorf("add key", fs.KindInvalid, k.Name, "there are %d keys already; remove some", maxKeys)
	}
	*l = slices.Insert(*l, i, k)
	return nil
}

// Ring is the set of keys. It is safe for concurrent use.
type Ring struct {
	note   *sealed.Note[Keys]
	rights Rights
	holds  *hold.List
}

// Rights gives a copy of a stored key the present rights of its user. These may be a second old,
// unless current is set.
type Rights func(ctx context.Context, k *Key, current bool) error

// Follow sets the rights of all keys that the ring returns. Call it before any other method.
func (r *Ring) Follow(rights Rights) { r.rights = rights }

// NewRing returns the keys of the file system that m belongs to.
func NewRing(m fs.Meta, sealer Sealer) *Ring {
	return &Ring{
		note: sealed.New[Keys](m, sealer, "s3 keys"), holds: hold.NewList(m),
		rights: func(context.Context, *Key, bool) error { return nil },
	}
}

// Holds returns the list of the held credentials, which include the keys.
func (r *Ring) Holds() *hold.List { return r.holds }

// Lookup returns the key with an ID, or nil if there is none or it is suspended. hold.ErrHeld.
func (r *Ring) Lookup(ctx context.Context, id string) (*Key, error) {
	keys, err := r.note.Recent(ctx)
	isNew := err == nil && keys.withID(id) == nil
	if isNew {
		keys, err = r.note.Current(ctx)
	}
	if err != nil || keys.withID(id) == nil {
		return nil, err
	}

	k := *keys.withID(id)
	if err := r.rights(ctx, &k, isNew); err != nil || k.Suspended {
		return nil, err
	}
	if err := r.holds.Check(ctx, hold.Key(id)); err != nil {
		return nil, err
	}
	return &k, nil
}

// List returns all keys by name, with their secrets.
func (r *Ring) List(ctx context.Context) ([]Key, error) {
	keys, err := r.note.Current(ctx)
	if err != nil {
		return nil, err
	}
	list := append([]Key{}, *keys...)
	for i := 0; i < len(list) && err == nil; i++ {
		err = r.rights(ctx, &list[i], i == 0)
	}
	return list, err
}

// ShareKey is the name of the key that signs links unless another is chosen.
const ShareKey = "share"

// Signer returns the key with a name. It makes ShareKey on first use, which reads as root.
// hold.ErrHeld.
func (r *Ring) Signer(ctx context.Context, name string) (Key, error) {
	for {
		keys, err := r.note.Current(ctx)
		if err != nil {
			return Key{}, err
		}
		i, ok := keys.search(name)
		if ok {
			k := (*keys)[i]
			if err := r.holds.Check(ctx, hold.Key(k.ID)); err != nil {
				return Key{}, fmt.Errorf("the key %s: %w", name, err)
			}
			if err := r.rights(ctx, &k, true); err != nil || !k.Suspended {
				return k, err
			}
			return Key{}, fs.Errorf("key", fs.KindInvalid, name, "it is suspended with its user; choose another")
		}
		if name != ShareKey {
			return Key{}, fs.Errorf("key", fs.KindNotFound, name, "`wakefs s3 key list` shows the names")
		}
		k, err := r.Add(ctx, Key{Name: name, GIDs: []uint32{0}, AllBuckets: true, ReadOnly: true})
		if fs.KindOf(err) != fs.KindExists {
			return k, err
		}
	}
}

// Add stores a key, and returns it with a new ID and secret. KindExists if its name is taken.
func (r *Ring) Add(ctx context.Context, k Key) (Key, error) {
	k, err := Generate(k)
	if err != nil {
		return Key{}, err
	}
	return k, r.note.Update(ctx, func(keys *Keys, _ *fs.Tx) error { return keys.Insert(k) })
}

// Remove deletes a key, and returns when no node accepts it any more.
func (r *Ring) Remove(ctx context.Context, name string) error {
	err := r.note.Update(ctx, func(keys *Keys, _ *fs.Tx) error {
		i, ok := keys.search(name)
		if !ok {
			return fs.Errorf("remove key", fs.KindNotFound, name, "`wakefs s3 key list` shows the names")
		}
		*keys = slices.Delete(*keys, i, i+1)
		return nil
	})
	if err != nil {
		return err
	}
	return fs.Sleep(ctx, sealed.CacheFor)
}

// Stage adds the operation to tx that stores what edit makes of a copy of the keys. The Tx
// conflicts if they change in the meantime.
func (r *Ring) Stage(ctx context.Context, tx *fs.Tx, edit func(*Keys) error) error {
	return r.note.Stage(ctx, tx, edit)
}
