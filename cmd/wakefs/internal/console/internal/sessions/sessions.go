// Package sessions keeps who is logged in to a node's console with a link or an access key, and
// slows down guessing.
//
// A browser holds a random token. The node stores only its hash, in a file of the data directory,
// so that open pages go on after a restart. Login links are kept in memory.
package sessions

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	iofs "io/fs"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// How long a link and a session are valid.
const (
	LinkLife = 10 * time.Minute
	Life     = 7 * 24 * time.Hour
)

const (
	file = "console.json"
	// maxEach bounds the sessions of one key, those of administrators, and the links. A new one
	// replaces the oldest.
	maxEach     = 32
	maxFileSize = 16 << 20
)

// A Session is one browser's login.
type Session struct {
	Hash    string    `json:"hash"`
	Key     string    `json:"key,omitempty"` // the ID of an access key; empty for an administrator
	Expires time.Time `json:"expires"`
}

// Of returns a Session that stands for a login that is kept elsewhere.
func Of(key, id string) Session { return Session{Hash: hash(key + " " + id), Key: key} }

// Name identifies the session in a log, without revealing its token.
func (s *Session) Name() string { return s.Hash[:8] }

func hash(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// list holds sessions or links, oldest first.
type list []Session

func (l *list) add(key string, life time.Duration) (token string) {
	token, now, kept := rand.Text()+rand.Text(), time.Now(), 0
	for i, s := range slices.Backward(*l) {
		if s.Key == key {
			kept++
		}
		surplus := s.Key == key && kept >= maxEach
		if surplus || now.After(s.Expires) {
			*l = slices.Delete(*l, i, i+1)
		}
	}
	*l = append(*l, Session{Hash: hash(token), Key: key, Expires: now.Add(life)})
	return token
}

// find returns the index of a valid token, or -1.
func (l list) find(token string) int {
	h := hash(token)
	return slices.IndexFunc(l, func(s Session) bool { return s.Hash == h && time.Now().Before(s.Expires) })
}

// A Store is safe for concurrent use. A method that cannot write the file returns an error, but its
// change holds until the node restarts.
type Store struct {
	dir disk.FS

	mu              sync.Mutex
	sessions, links list
}

// Open reads the sessions in dir. With an error it returns an empty Store.
func Open(dir disk.FS) (*Store, error) {
	var saved list
	b, err := disk.ReadFile(dir, file, maxFileSize)
	if err == nil {
		err = json.Unmarshal(b, &saved)
	}
	if err == nil {
		return &Store{dir: dir, sessions: saved}, nil
	}
	if errors.Is(err, iofs.ErrNotExist) || fs.KindOf(err) == fs.KindNotFound {
		err = nil
	}
	return &Store{dir: dir}, err
}

func (s *Store) saveLocked() error {
	b, err := json.Marshal(s.sessions)
	if err != nil {
		return err
	}
	return disk.WriteFile(s.dir, file, b)
}

// NewLink returns a token that UseLink accepts once.
func (s *Store) NewLink() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.links.add("", LinkLife)
}

// UseLink reports whether a link's token is valid, and uses it up.
func (s *Store) UseLink(token string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.links.find(token)
	if i >= 0 {
		s.links = slices.Delete(s.links, i, i+1)
	}
	return i >= 0
}

// Begin starts a session of an access key or, if key is empty, of an administrator.
func (s *Store) Begin(key string) (token string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sessions.add(key, Life), s.saveLocked()
}

// Find returns the session of a token.
func (s *Store) Find(token string) (Session, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := s.sessions.find(token); i >= 0 {
		return s.sessions[i], true
	}
	return Session{}, false
}

// End ends a session.
func (s *Store) End(session Session) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sessions = slices.DeleteFunc(s.sessions, func(o Session) bool { return o.Hash == session.Hash })
	return s.saveLocked()
}

// EndAll ends all sessions, and discards all links.
func (s *Store) EndAll() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sessions, s.links = nil, nil
	return s.saveLocked()
}
