package offsite

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/mount/s3/bucket"
)

// The notes in the metadata. Each holds JSON.
const (
	settingsNote = "offsite"         // settings, encrypted by the authority; absent while off
	journalNote  = "offsite/journal" // journal
	unusedNote   = "offsite/unused"  // []unusedPacks
)

// The defaults of the settings.
const (
	DefaultEvery = 15 * time.Minute
	DefaultKeep  = 30 * day
)

const day = 24 * time.Hour

type schedule struct {
	Every time.Duration `json:"every"`
	Keep  time.Duration `json:"keep"`
	Limit int64         `json:"limit,omitempty"` // bytes per second
	// Earlier has the longer retentions that older points still enjoy.
	Earlier []retention `json:"earlier,omitempty"`
}

type settings struct {
	Recovery admin.Recovery `json:"recovery"`
	schedule

	// A restore sets these.
	ReadOnly bool `json:"read_only,omitempty"`
	Browse   bool `json:"browse,omitempty"`
	Nodes    int  `json:"nodes,omitempty"` // the refill waits for so many
}

// journal is what the next leader must know about the rounds.
type journal struct {
	// These two outlast the settings, for a copy that is resumed.
	Copy     []byte   `json:"copy"` // see copyID
	Schedule schedule `json:"schedule"`

	Reserved uint64    `json:"reserved"` // the highest number that a point may have got
	Point    string    `json:"point,omitempty"`
	Taken    time.Time `json:"taken,omitzero"`
	// WaitingSince is the time of the oldest change that an unfinished round was to save.
	WaitingSince time.Time `json:"waiting_since,omitzero"`
	// Base is the newest point that this very metadata has made, or was restored from. Point may be
	// another site's.
	Base pointID `json:"base,omitzero"`
	// LastPack is the highest pack that a point up to Reserved may name, or 0 if that is unknown.
	LastPack fs.PackID `json:"last_pack,omitempty"`
	// Unnamed has packs that no such point names.
	Unnamed repo.PackSet `json:"unnamed,omitempty"`
}

// A pointID identifies a point. Its name does not, because a clone may use the same.
type pointID struct {
	Number uint64    `json:"number"`
	Taken  time.Time `json:"taken"`
	Digest []byte    `json:"digest"` // of the metadata's files
}

func identify(info repo.PointInfo, p *repo.Point) pointID {
	sum := sha256.New()
	for _, f := range p.Files {
		for _, piece := range f.Pieces {
			sum.Write(piece.Hash[:])
		}
	}
	return pointID{info.Number, info.Taken, sum.Sum(nil)}
}

func (id pointID) info() repo.PointInfo { return repo.PointInfo{Number: id.Number, Taken: id.Taken} }

func (id pointID) is(p *repo.Point) bool {
	return bytes.Equal(id.Digest, identify(id.info(), p).Digest)
}

// copyID identifies a copy wherever it is moved, without revealing its key.
func copyID(r *admin.Recovery) []byte {
	sum := sha256.Sum256(r.Key)
	return sum[:16]
}

// A Dialer returns the client of a bucket.
type Dialer func(bucket.Config) (bucket.Bucket, error)

// DialS3 is the Dialer for real servers. The connections of a client close when they are idle.
func DialS3(c bucket.Config) (bucket.Bucket, error) { return bucket.Open(c) }

func (dial Dialer) open(r *admin.Recovery, limit int64) (*repo.Repo, error) {
	b, err := dial(bucket.Config{
		URL: r.URL, Region: r.Region, CA: r.CA, KeyID: r.KeyID, Secret: r.Secret, SessionToken: r.SessionToken,
		Limit: limit,
	})
	if err != nil {
		return nil, err
	}
	return repo.New(b, r.Key)
}

// A target is one version of the settings, with the copy that they name. It is immutable.
type target struct {
	settings
	sealed []byte // the note
	repo   *repo.Repo
}

var (
	errOff    = errors.New("there is no off-site copy; start or resume one with `wakefs offsite set`")
	errLocked = errors.New("the settings of the off-site copy cannot be decrypted; " +
		"run `wakefs offsite set --recovery FILE` with its recovery file")
	errReadOnly = errors.New("this file system was restored from the off-site copy, and only reads it; " +
		"if the old site is gone for good, run `wakefs offsite set --take-over`")
)

// targetIn returns the leader's target, errOff or errLocked.
func (s *Service) targetIn(term meta.Term) (*target, error) {
	sealed, err := term.Note(settingsNote)
	if err != nil {
		return nil, err
	}
	return s.targetOf(sealed)
}

// targetOf returns the target for a value of the note, errOff or errLocked.
func (s *Service) targetOf(sealed []byte) (*target, error) {
	if len(sealed) == 0 {
		s.target.Store(nil)
		return nil, errOff
	}
	if t := s.target.Load(); t != nil && bytes.Equal(t.sealed, sealed) {
		return t, nil
	}
	plain, err := s.o.Trust.Unseal(settingsNote, sealed)
	if err != nil {
		return nil, errLocked
	}
	t := &target{sealed: sealed}
	if err := json.Unmarshal(plain, &t.settings); err != nil {
		return nil, err
	}
	if t.repo, err = s.o.Dial.open(&t.Recovery, t.Limit); err != nil {
		return nil, err
	}
	s.target.Store(t)
	return t, nil
}

// putSettings returns the operation that replaces the note old.
func (s *Service) putSettings(next *settings, old []byte) (*fs.PutNote, error) {
	plain, err := json.Marshal(next)
	if err != nil {
		return nil, err
	}
	sealed, err := s.o.Trust.Seal(settingsNote, plain)
	return &fs.PutNote{Name: settingsNote, Value: sealed, Old: old}, err
}

// A noteSource is the live metadata, or a cut of it.
type noteSource interface {
	Note(name string) ([]byte, error)
}

// readNote decodes a note. It returns the zero value if there is none.
func readNote[T any](from noteSource, name string) (value T, raw []byte, err error) {
	raw, err = from.Note(name)
	if err == nil && len(raw) > 0 {
		err = json.Unmarshal(raw, &value)
	}
	return value, raw, err
}

// updateNote changes a note, in one Tx with also. It calls change again if the note has changed
// meanwhile: the Tx of a writer that has just been stopped may still be on its way.
func updateNote[T any](ctx context.Context, term meta.Term, name string, change func(*T), also ...fs.Op) error {
	return client.RetryConflicts(func() error {
		value, old, err := readNote[T](term, name)
		if err != nil {
			return err
		}

		change(&value)
		raw, err := json.Marshal(value)
		if err != nil {
			return err
		}
		return term.Commit(ctx, append(also, &fs.PutNote{Name: name, Value: raw, Old: old})...)
	})
}
