package account

import (
	"crypto/rand"
	"crypto/subtle"
	"unicode/utf8"

	"golang.org/x/crypto/argon2"
	"golang.org/x/text/unicode/norm"
)

// The least and the most characters of a password.
const MinPassword, MaxPassword = 10, 128

// A Password is the Argon2id hash of one, with its parameters. The zero value matches nothing.
type Password struct {
	Passes uint32 `json:"passes"`
	KiB    uint32 `json:"kib"`
	Salt   []byte `json:"salt"`
	Hash   []byte `json:"hash"`
}

// newParameters returns a salt with OWASP's least cost for Argon2id, which suits a small board.
func newParameters() Password {
	return Password{Passes: 2, KiB: 19 << 10, Salt: []byte(rand.Text())}
}

// CheckPassword returns an error if a text cannot be a password.
func CheckPassword(text string) error {
	if n := utf8.RuneCountInString(text); n < MinPassword || n > MaxPassword {
		return invalid("a password needs %d to %d characters; a few words make a good one",
			MinPassword, MaxPassword)
	}
	return nil
}

// HashPassword hashes a password. Like Matches, it takes 19 MiB and tens of milliseconds.
func HashPassword(text string) Password {
	p := newParameters()
	p.Hash = p.hash(text)
	return p
}

func (p Password) hash(text string) []byte {
	const threads, size = 1, 32
	// Keyboards differ in how they compose accents.
	return argon2.IDKey(norm.NFC.Bytes([]byte(text)), p.Salt, p.Passes, p.KiB, threads, size)
}

// IsZero reports whether there is no password.
func (p Password) IsZero() bool { return len(p.Hash) == 0 }

// Matches reports whether text is the password. It takes as long if there is none, so that the time
// does not reveal which names exist.
func (p Password) Matches(text string) bool {
	if p.IsZero() {
		p = newParameters()
	}
	return subtle.ConstantTimeCompare(p.hash(text), p.Hash) == 1
}
