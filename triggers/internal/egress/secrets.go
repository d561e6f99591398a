package egress

import (
	"encoding/json"
	"errors"
	"fmt"
	iofs "io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// SecretStore keeps all secrets in one piece, where nobody else can read them.
type SecretStore interface {
	// Load returns what was saved last; nil if nothing was.
	Load() ([]byte, error)
	Save(b []byte) error
}

// Secrets are the values that functions use and nobody is to see. It is safe for concurrent use.
type Secrets struct {
	store SecretStore

	mu   sync.Mutex
	kept map[string]secret
	told map[string][]string // every value that a function was given since the start, by name: a worker may still have an old one
}

type secret struct {
	Value string    `json:"value"`
	Owner uint32    `json:"owner"` // uid
	Set   time.Time `json:"set"`
}

// SecretInfo is what may be said of a secret.
type SecretInfo struct {
	Name  string
	Owner uint32 // whose functions may use it, beside root's
	Set   time.Time
}

// The bounds of a value, in bytes. A shorter one could not be told from other text in a log.
const (
	minSecret = 8
	maxSecret = 32 << 10
)

// OpenSecrets reads the secrets that there are.
func OpenSecrets(store SecretStore) (*Secrets, error) {
	s := &Secrets{store: store, told: map[string][]string{}}
	return s, s.Renew()
}

// Renew reads them again: another node may have set some.
func (s *Secrets) Renew() error {
	b, err := s.store.Load()
	kept := map[string]secret{}
	if err == nil && b != nil {
		err = json.Unmarshal(b, &kept)
	}
	if err != nil {
		return fmt.Errorf("the secrets of functions cannot be read: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kept = kept
	return nil
}

// Set keeps a value for the functions of owner, and of root. It replaces one of the same name.
func (s *Secrets) Set(name, value string, owner uint32, now time.Time) error {
	if err := script.CheckSecretName(name); err != nil {
		return err
	}
	switch {
	case len(value) < minSecret:
		return fmt.Errorf("the value has %d bytes: with less than %d it could not be kept out of the logs", len(value), minSecret)
	case len(value) > maxSecret:
		return fmt.Errorf("the value has more than %d bytes", maxSecret)
	case !utf8.ValidString(value) || strings.ContainsRune(value, 0):
		return errors.New("the value is no text: encode it, as by base64, and decode it in the function")
	}
	return s.change(func(m map[string]secret) error {
		m[name] = secret{value, owner, now}
		return nil
	})
}

// Remove forgets a secret.
func (s *Secrets) Remove(name string) error {
	return s.change(func(m map[string]secret) error {
		if _, ok := m[name]; !ok {
			return fs.Errorf("secret", fs.KindNotFound, name, "there is no such secret%s; see `wakefs secret list`",
				script.DidYouMean(name, slices.Sorted(maps.Keys(m))))
		}
		delete(m, name)
		return nil
	})
}

func (s *Secrets) change(f func(map[string]secret) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := maps.Clone(s.kept)
	if err := f(next); err != nil {
		return err
	}
	b, err := json.MarshalIndent(next, "", "  ")
	if err == nil {
		err = s.store.Save(append(b, '\n'))
	}
	if err == nil {
		s.kept = next
	}
	return err
}

// List tells which secrets there are, by name.
func (s *Secrets) List() []SecretInfo {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]SecretInfo, 0, len(s.kept))
	for _, name := range slices.Sorted(maps.Keys(s.kept)) {
		list = append(list, SecretInfo{name, s.kept[name].Owner, s.kept[name].Set})
	}
	return list
}

// tell gives a function of owner a value.
func (s *Secrets) tell(name string, owner uint32) (string, error) {
	var k secret
	ok := false
	if s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		k, ok = s.kept[name]
	}
	switch {
	case !ok:
		return "", &missingError{fmt.Sprintf("there is no secret %s: set it with `wakefs secret set %s`", name, name)}
	case owner != 0 && owner != k.Owner:
		return "", denied("the secret %s is for functions of uid %d and root; this one belongs to uid %d: set it with `wakefs secret set %s --owner %d`", name, k.Owner, owner, name, owner)
	}
	if !slices.Contains(s.told[name], k.Value) {
		s.told[name] = append(s.told[name], k.Value)
	}
	return k.Value, nil
}

// missingError is a secret that is not there.
type missingError struct{ text string }

func (e *missingError) Error() string { return e.text }
func (e *missingError) Unwrap() error { return iofs.ErrNotExist }
