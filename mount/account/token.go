package account

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A Token shows that its holder was given something by a signer, until it expires. Its text is its
// fields, joined by tildes. The purpose is signed too, but is not a part of the text.
type Token struct {
	Signer  string // the name of a user, or the ID of an access key
	Expires int64  // in Unix seconds
	ID      string
	mac     string
}

// Sign returns a new token.
func Sign(signer, secret, purpose string, life time.Duration) Token {
	t := Token{Signer: signer, Expires: time.Now().Add(life).Unix(), ID: rand.Text()[:8]}
	t.mac = t.sum(secret, purpose)
	return t
}

// ParseToken returns the token of a text, or else one that is never valid.
func ParseToken(text string) Token {
	fields := strings.SplitN(text, "~", 4)
	if len(fields) < 4 {
		return Token{}
	}
	expires, err := strconv.ParseInt(fields[1], 10, 64)
	if err != nil {
		return Token{}
	}
	return Token{Signer: fields[0], Expires: expires, ID: fields[2], mac: fields[3]}
}

func (t Token) String() string { return fmt.Sprintf("%s~%d~%s~%s", t.Signer, t.Expires, t.ID, t.mac) }

func (t Token) sum(secret, purpose string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	fmt.Fprintf(mac, "wakefs~%s~%d~%s~%s", t.Signer, t.Expires, t.ID, purpose)
	return hex.EncodeToString(mac.Sum(nil)[:16]) // chats cut punctuation off the end of a link
}

// Expired reports whether the token's time is over.
func (t Token) Expired() bool { return time.Now().Unix() >= t.Expires }

// Valid reports whether the token was signed with a secret for a purpose, and has not expired.
func (t Token) Valid(secret, purpose string) bool {
	return !t.Expired() && hmac.Equal([]byte(t.mac), []byte(t.sum(secret, purpose)))
}
