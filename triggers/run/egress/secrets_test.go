package egress

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"strings"
	"testing"
	"time"
)

// memoryStore is a SecretStore.
type memoryStore struct{ b []byte }

func (m *memoryStore) Load() ([]byte, error) { return m.b, nil }
func (m *memoryStore) Save(b []byte) error   { m.b = b; return nil }

func openSecrets(t *testing.T, store SecretStore) *Secrets {
	t.Helper()
	s, err := OpenSecrets(store)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSecrets(t *testing.T) {
	store, at := &memoryStore{}, time.Unix(1e9, 0).UTC()
	s := openSecrets(t, store)
	if err := s.Set("key", "first value", 1000, at); err != nil {
		t.Fatal(err)
	}
	if v, err := s.reveal("key", 1000); v != "first value" || err != nil {
		t.Errorf("%q, %v", v, err)
	}
	if err := s.Set("key", "second value", 1000, at); err != nil {
		t.Fatal(err)
	}
	for _, bad := range [][2]string{
		{"key", "short"}, {"a/b", "long enough"}, {"key", "\xff\xfe not text"}, {"key", strings.Repeat("x", maxSecret+1)},
	} {
		if err := s.Set(bad[0], bad[1], 0, at); err == nil || strings.Contains(err.Error(), bad[1]) {
			t.Errorf("%.20q: %v", bad, err)
		}
	}
	s2 := openSecrets(t, store)
	if list := fmt.Sprint(s2.List()); list != "[{key 1000 "+at.String()+"}]" {
		t.Error(list)
	}
	for owner, ok := range map[uint32]bool{0: true, 1000: true, 1001: false} {
		v, err := s2.reveal("key", owner)
		if ok != (err == nil) || ok && v != "second value" || !ok && !errors.Is(err, iofs.ErrPermission) {
			t.Errorf("uid %d read %q, %v", owner, v, err)
		}
	}
	if _, err := s2.reveal("none", 0); !errors.Is(err, iofs.ErrNotExist) ||
		!strings.Contains(err.Error(), "`wakefs secret add none`") {
		t.Error(err)
	}
	if err := errors.Join(s2.Remove("key"), openSecrets(t, store).Remove("key")); err == nil || len(s2.List()) != 0 {
		t.Errorf("removed twice: %v", err)
	}
	// A worker that read the first value may still hold it in a variable.
	if got := s.redactor([]string{"key"}).Redact("was first value"); got != "was ***" {
		t.Error(got)
	}
}

func TestRedact(t *testing.T) {
	s := openSecrets(t, &memoryStore{})
	for name, value := range map[string]string{
		"a": "password", "b": "password-2", "pem": "--BEGIN--\nabcdefghij\nxyz\n--END--",
	} {
		if err := s.Set(name, value, 0, time.Time{}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.reveal(name, 0); err != nil {
			t.Fatal(err)
		}
	}
	v := s.redactor([]string{"a", "b", "pem"})
	for text, want := range map[string]string{
		"nothing":                                 "nothing",
		"password":                                "***",
		"password-2 and password":                 "*** and ***",
		"passwor":                                 "passwor",
		"line abcdefghij.":                        "line ***.",
		"the end is passwor" + cuts[0]:            "the end is ***" + cuts[0],
		"the end is password-" + cuts[1]:          "the end is ******" + cuts[1],
		"the end is nothing of it?" + cuts[1]:     "the end is nothing of it?" + cuts[1],
		"--BEGIN--\nabcdefghij\nxyz\n--END-- and": "*** and",
	} {
		if got := v.Redact(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
	if got := s.redactor([]string{"b"}).Redact("password"); got != "password" {
		t.Errorf("an undeclared secret was redacted: %q", got)
	}
}
