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
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/script"
)

// A SecretStore persists all secrets as one blob, and keeps it confidential.
type SecretStore interface {
	// Load returns the last blob saved, or nil.
	Load() ([]byte, error)
	Save(b []byte) error
}

// Secrets holds the values that functions may use but that must not appear in logs. It is safe for
// concurrent use.
type Secrets struct {
	store SecretStore

	mu     sync.Mutex
	values map[string]secret
	// by name, every value handed out since the start: a worker may still hold an old one
	revealed map[string][]string
}

type secret struct {
	Value string    `json:"value"`
	Owner uint32    `json:"owner"` // uid
	Set   time.Time `json:"set"`
}

// The limits of a value, in bytes. A shorter one could not be distinguished from other text in a
// log.
const (
	minSecret = 8
	maxSecret = 32 << 10
)

// OpenSecrets loads the secrets from store.
func OpenSecrets(store SecretStore) (*Secrets, error) {
	s := &Secrets{store: store, revealed: map[string][]string{}}
	return s, s.Reload()
}

// Reload reloads the secrets, which another node may have changed.
func (s *Secrets) Reload() error {
	b, err := s.store.Load()
	kept := map[string]secret{}
	if err == nil && b != nil {
		err = json.Unmarshal(b, &kept)
	}
	if err != nil {
		return fmt.Errorf("cannot read the secrets of functions: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values = kept
	return nil
}

// Set stores or replaces a secret that the functions of owner, and those of root, may read.
func (s *Secrets) Set(name, value string, owner uint32, now time.Time) error {
	if err := script.CheckSecretName(name); err != nil {
		return err
	}
	switch {
	case len(value) < minSecret:
		return fmt.Errorf("the value has %d bytes: at least %d are needed to redact it from logs", len(value), minSecret)
	case len(value) > maxSecret:
		return fmt.Errorf("the value has more than %d bytes", maxSecret)
	case !utf8.ValidString(value) || strings.ContainsRune(value, 0):
		return errors.New("the value is not text: encode it, for example with base64, and decode it in the function")
	}
	return s.change(func(m map[string]secret) error {
		m[name] = secret{value, owner, now}
		return nil
	})
}

// Remove deletes a secret.
func (s *Secrets) Remove(name string) error {
	return s.change(func(m map[string]secret) error {
		if _, ok := m[name]; !ok {
			return fs.Errorf("secret", fs.KindNotFound, name, "no such secret%s; see `wakefs secret list`",
				script.DidYouMean(name, slices.Sorted(maps.Keys(m))))
		}
		delete(m, name)
		return nil
	})
}

func (s *Secrets) change(f func(map[string]secret) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := maps.Clone(s.values)
	if err := f(next); err != nil {
		return err
	}
	b, err := json.MarshalIndent(next, "", "  ")
	if err == nil {
		err = s.store.Save(append(b, '\n'))
	}
	if err == nil {
		s.values = next
	}
	return err
}

// List returns the secrets, sorted by name.
func (s *Secrets) List() []funcapi.SecretInfo {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]funcapi.SecretInfo, 0, len(s.values))
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		list = append(list, funcapi.SecretInfo{Name: name, Owner: s.values[name].Owner, Set: s.values[name].Set})
	}
	return list
}

// reveal returns a value to a function of owner, and remembers it for redaction.
func (s *Secrets) reveal(name string, owner uint32) (string, error) {
	var k secret
	ok := false
	if s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		k, ok = s.values[name]
	}
	switch {
	case !ok:
		return "", &missingError{fmt.Sprintf("there is no secret %s: set it with `wakefs secret add %s`", name, name)}
	case owner != 0 && owner != k.Owner:
		return "", denied("the secret %s is for functions of uid %d and root; this one belongs to uid %d: "+
			"set it with `wakefs secret add %s --owner %d`", name, k.Owner, owner, name, owner)
	}
	if !slices.Contains(s.revealed[name], k.Value) {
		s.revealed[name] = append(s.revealed[name], k.Value)
	}
	return k.Value, nil
}

// missingError reports a secret that does not exist.
type missingError struct{ text string }

func (e *missingError) Error() string { return e.text }
func (e *missingError) Unwrap() error { return iofs.ErrNotExist }
