package run

import (
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/run/egress"
)

// Outbound is a node's allowlist of URLs and TCP destinations, and its connection pool. It is
// safe for concurrent use.
type Outbound egress.Outbound

// Public stands for every host with a public address in the allowlist of an Outbound.
const Public = egress.Public

// NewOutbound returns an Outbound that allows the given URL prefixes (see script.ParsePrefix), one
// of which may be Public. An empty list allows nothing.
func NewOutbound(allow []string) (*Outbound, error) {
	o, err := egress.NewOutbound(allow)
	return (*Outbound)(o), err
}

func (o *Outbound) impl() *egress.Outbound { return (*egress.Outbound)(o) }

// Policy returns a canonical form of the allowlist, by which nodes compare theirs.
func (o *Outbound) Policy() string { return o.impl().Policy() }

// AllowTCP lets functions connect to destinations, each HOST:PORT. It must be called before o is
// used.
func (o *Outbound) AllowTCP(destinations []string) error { return o.impl().AllowTCP(destinations) }

// SetAllowed replaces the URL prefixes and the destinations while o is in use.
func (o *Outbound) SetAllowed(urls, destinations []string) error {
	return o.impl().SetAllowed(urls, destinations)
}

// Close closes idle connections.
func (o *Outbound) Close() { o.impl().Close() }

// Secrets holds the values that functions may use but that must not appear in logs. It is safe for
// concurrent use.
type Secrets egress.Secrets

// A SecretStore persists all secrets as one blob, and keeps it confidential.
type SecretStore interface {
	// Load returns the last blob saved, or nil.
	Load() ([]byte, error)
	Save(b []byte) error
}

// OpenSecrets loads the secrets from store.
func OpenSecrets(store SecretStore) (*Secrets, error) {
	s, err := egress.OpenSecrets(store)
	return (*Secrets)(s), err
}

func (s *Secrets) impl() *egress.Secrets { return (*egress.Secrets)(s) }

// Reload reloads the secrets, which another node may have changed.
func (s *Secrets) Reload() error { return s.impl().Reload() }

// Set stores or replaces a secret that the functions of owner, and those of root, may read.
func (s *Secrets) Set(name, value string, owner uint32, now time.Time) error {
	return s.impl().Set(name, value, owner, now)
}

// Remove deletes a secret.
func (s *Secrets) Remove(name string) error { return s.impl().Remove(name) }

// List returns the secrets, sorted by name.
func (s *Secrets) List() []funcapi.SecretInfo {
	list := []funcapi.SecretInfo{}
	for _, info := range s.impl().List() {
		list = append(list, funcapi.SecretInfo(info))
	}
	return list
}

// maxCalls is how many requests a log entry records; later ones are omitted.
const maxCalls = 100

// noteHTTP records the requests of an attempt. They were sent even if a conflict repeats the call.
func noteHTTP(e *funcapi.Entry, calls []egress.Record, v egress.Redactor) {
	for _, c := range calls {
		if len(e.HTTP) == maxCalls {
			return
		}
		c.URL, c.Error = ClipTo(v.Redact(c.URL), maxURL), ClipTo(v.Redact(c.Error), 2*maxURL)
		e.HTTP = append(e.HTTP, funcapi.HTTPCall(c))
	}
}

// noteTCP is noteHTTP for connections.
func noteTCP(e *funcapi.Entry, connections []egress.Connection, v egress.Redactor) {
	for _, c := range connections[:min(len(connections), maxCalls-len(e.TCP))] {
		c.Address, c.Error = v.Redact(c.Address), ClipTo(v.Redact(c.Error), 2*maxURL)
		e.TCP = append(e.TCP, funcapi.TCPCall(c))
	}
}

// maxURL is the length in bytes at which a logged URL is cut.
const maxURL = 500

func ClipTo(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit], "") + "…"
}

// Deprecated: Use Reload.
func (s *Secrets) Renew() error { return s.Reload() }
