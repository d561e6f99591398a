// Package accesskey keeps the access keys of S3 clients. All keys of a file system are one
// encrypted note in the metadata, so every node knows them.
package accesskey

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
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

const (
	note    = "s3 keys"
	maxKeys = 1000
	// cacheFor is how long a node may go on accepting a key without looking again.
	cacheFor    = time.Second
	metaTimeout = 30 * time.Second // for the metadata, as during an election
)

// Ring is the set of keys. It is safe for concurrent use.
type Ring struct {
	meta   fs.Meta
	sealer Sealer
	cache  atomic.Pointer[state]
}

// state is the note at one time. It is immutable.
type state struct {
	asked  time.Time
	sealed []byte
	keys   []Key // by name
	byID   map[string]*Key
}

// NewRing returns the keys of the file system that m belongs to.
func NewRing(m fs.Meta, sealer Sealer) *Ring { return &Ring{meta: m, sealer: sealer} }

// load reads the note. After a restore without the certificate authority it cannot be decrypted.
// Its keys are of no use then, so there are none, and the next update replaces the note.
func (r *Ring) load(ctx context.Context) (*state, error) {
	ctx, cancel := context.WithTimeout(ctx, metaTimeout)
	defer cancel()
	s := &state{asked: time.Now(), byID: map[string]*Key{}}
	var err error
	if s.sealed, err = r.meta.Note(ctx, note); err != nil {
		return nil, err
	}
	if old := r.cache.Load(); old != nil && bytes.Equal(old.sealed, s.sealed) {
		s.keys, s.byID = old.keys, old.byID
	} else if len(s.sealed) > 0 {
		if s.keys, err = r.decode(s.sealed); err != nil {
			return nil, err
		}
		for i := range s.keys {
			s.byID[s.keys[i].ID] = &s.keys[i]
		}
	}
	r.cache.Store(s)
	return s, nil
}

func (r *Ring) decode(sealed []byte) (keys []Key, err error) {
	b, err := r.sealer.Unseal(note, sealed)
	if fs.KindOf(err) == fs.KindCorrupt {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &keys)
	}
	return keys, err
}

// Lookup returns the key with an ID, or nil. The caller must not modify it.
func (r *Ring) Lookup(ctx context.Context, id string) (*Key, error) {
	if s := r.cache.Load(); s != nil && time.Since(s.asked) < cacheFor && s.byID[id] != nil {
		return s.byID[id], nil
	}
	s, err := r.load(ctx)
	if err != nil {
		return nil, err
	}
	return s.byID[id], nil
}

// List returns all keys by name, with their secrets.
func (r *Ring) List(ctx context.Context) ([]Key, error) {
	s, err := r.load(ctx)
	if err != nil {
		return nil, err
	}
	return append([]Key{}, s.keys...), nil
}

// Add stores a key, and returns it with a new ID and secret. KindExists if its name is taken.
func (r *Ring) Add(ctx context.Context, k Key) (Key, error) {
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
	return k, r.update(ctx, func(keys []Key) ([]Key, error) {
		i, taken := slices.BinarySearchFunc(keys, k.Name,
			func(k Key, name string) int { return strings.Compare(k.Name, name) })
		if taken {
			return nil, fs.Errorf("add key", fs.KindExists, k.Name, "choose another name, or remove that key first")
		}
		if len(keys) >= maxKeys {
			return nil, fs.Errorf("add key", fs.KindInvalid, k.Name, "there are %d keys already; remove some", maxKeys)
		}
		return slices.Insert(keys, i, k), nil
	})
}

// Remove deletes a key, and returns when no node accepts it any more.
func (r *Ring) Remove(ctx context.Context, name string) error {
	err := r.update(ctx, func(keys []Key) ([]Key, error) {
		i := slices.IndexFunc(keys, func(k Key) bool { return k.Name == name })
		if i < 0 {
			return nil, fs.Errorf("remove key", fs.KindNotFound, name, "`wakefs s3 key list` shows the names")
		}
		return slices.Delete(keys, i, i+1), nil
	})
	if err != nil {
		return err
	}
	return fs.Sleep(ctx, cacheFor)
}

// update replaces the keys with what edit makes of a copy.
func (r *Ring) update(ctx context.Context, edit func([]Key) ([]Key, error)) error {
	for {
		s, err := r.load(ctx)
		if err != nil {
			return err
		}
		keys, err := edit(slices.Clone(s.keys))
		if err != nil {
			return err
		}
		b, err := json.Marshal(keys)
		if err == nil {
			b, err = r.sealer.Seal(note, b)
		}
		if err == nil {
			_, err = r.meta.Propose(ctx, &fs.Tx{Ops: []fs.Op{&fs.PutNote{Name: note, Value: b, Old: s.sealed}}},
				fs.Committed)
		}
		if fs.KindOf(err) != fs.KindConflict {
			return err
		}
	}
}
