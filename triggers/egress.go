package triggers

import (
	"strings"

	"github.com/wakefs/wakefs/triggers/internal/egress"
)

// Outbound is a node's allowlist of URLs that functions may request, and its connection pool. It
// is safe for concurrent use.
type Outbound = egress.Outbound

// Public stands for every host with a public address in the allowlist of an Outbound.
const Public = egress.Public

// NewOutbound returns an Outbound that allows the given URL prefixes (see script.ParsePrefix), one
// of which may be Public. An empty list allows nothing.
func NewOutbound(allow []string) (*Outbound, error) { return egress.NewOutbound(allow) }

// HTTPCall is the log record of one request that a function made.
type HTTPCall = egress.HTTPCall

// Secrets holds the values that functions may use but that must not appear in logs. It is safe for
// concurrent use.
type Secrets = egress.Secrets

// A SecretStore persists all secrets as one blob, and keeps it confidential.
type SecretStore = egress.SecretStore

// SecretInfo describes a secret without its value.
type SecretInfo = egress.SecretInfo

// OpenSecrets loads the secrets from store.
func OpenSecrets(store SecretStore) (*Secrets, error) { return egress.OpenSecrets(store) }

// maxCalls is how many requests of one entry are kept; the first ones.
const maxCalls = 100

// noteHTTP adds what an attempt has requested; one that is repeated after a conflict has requested it all the same.
func (e *Entry) noteHTTP(calls []HTTPCall, v egress.Redactor) {
	for _, c := range calls {
		if len(e.HTTP) == maxCalls {
			return
		}
		c.URL, c.Error = clipTo(v.Redact(c.URL), maxURL), clipTo(v.Redact(c.Error), 2*maxURL)
		e.HTTP = append(e.HTTP, c)
	}
}

// maxURL is how much of a URL is kept, in bytes.
const maxURL = 500

func clipTo(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit], "") + "…"
}
