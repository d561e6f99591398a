// Package egress controls what functions reach outside the file system: servers and secrets.
//
// An Outbound is a node's allowlist of URLs and TCP destinations. Secrets is its store of secret
// values. A Scope combines both with one script's directives for the duration of one call.
//
// Invariants:
//
//   - A request, each redirect and each connection must be allowed by both the script and the node.
//   - The IP address is checked when it is dialed, after DNS resolution, which defeats server-side
//     request forgery (SSRF) and DNS rebinding (address.go).
//   - Every secret value that a function has read is redacted from its logs and errors (redact.go).
//
// Outbound and Secrets are safe for concurrent use, and of a Scope only Dial is. All locks are
// leaves; Secrets.mu is held while the SecretStore saves.
package egress

import (
	"crypto/tls"
	"fmt"
	iofs "io/fs"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
)

// Outbound is a node's allowlist of URLs and its connection pool. It is safe for concurrent use.
type Outbound struct {
	list   atomic.Pointer[allowlist] // nil allows nothing
	client *http.Transport
}

// An allowlist is immutable once an Outbound has it.
type allowlist struct {
	public   bool // any host with a public address
	prefixes []script.Prefix
	policy   string   // canonical form of the two
	tcp      []string // destinations, in canonical form
}

func parseAllowlist(urls []string) (*allowlist, error) {
	list := &allowlist{policy: strings.Join(slices.Compact(slices.Sorted(slices.Values(urls))), " ")}
	for _, s := range urls {
		if s == Public {
			list.public = true
			continue
		}
		p, err := script.ParsePrefix(s)
		if err != nil {
			return nil, err
		}
		list.prefixes = append(list.prefixes, p)
	}
	return list, nil
}

func (o *Outbound) allowed() *allowlist {
	if list := o.list.Load(); list != nil {
		return list
	}
	return new(allowlist)
}

const handshakeTimeout = 10 * time.Second

// Public stands for every host with a public address in an allowlist.
const Public = "public"

// NewOutbound returns an Outbound that allows the given URL prefixes (see script.ParsePrefix), one
// of which may be Public. An empty list allows nothing.
func NewOutbound(allow []string) (*Outbound, error) {
	list, err := parseAllowlist(allow)
	if err != nil {
		return nil, err
	}

	o := new(Outbound)
	o.list.Store(list)
	o.client = &http.Transport{
		DialContext:            o.dial,
		TLSClientConfig:        &tls.Config{MinVersion: tls.VersionTLS12},
		DisableCompression:     true, // no decompression bombs
		MaxResponseHeaderBytes: 64 << 10,
		MaxIdleConnsPerHost:    2, MaxIdleConns: 64, IdleConnTimeout: 30 * time.Second,
		TLSHandshakeTimeout: handshakeTimeout,
	} // no proxy: it would resolve names without the address check
	return o, nil
}

// SetAllowed replaces the allowlist for the requests and connections that begin from now on.
func (o *Outbound) SetAllowed(urls, destinations []string) error {
	list, err := parseAllowlist(urls)
	if err != nil {
		return err
	}
	if err := o.storeWithTCP(*list, destinations); err != nil {
		return err
	}

	o.client.CloseIdleConnections() // their addresses were checked against the old list
	return nil
}

// Policy returns a canonical form of the allowlist, by which nodes compare theirs.
func (o *Outbound) Policy() string { return o.allowed().policy }

// Close closes idle connections.
func (o *Outbound) Close() { o.client.CloseIdleConnections() }

// allows returns an error unless the node's allowlist covers u, which a function requests.
func (o *Outbound) allows(u *url.URL, function string) error {
	list := o.allowed()
	for i := range list.prefixes {
		if list.prefixes[i].Allows(u) {
			return nil
		}
	}
	if list.public {
		return nil // dial checks the address
	}
	return denied("this node does not allow requests to %s: run `%s` on every node",
		withoutQuery(u), AllowCommand(function))
}

// deniedError reports a request that is not allowed.
type deniedError struct{ text string }

func (e *deniedError) Error() string { return e.text }
func (e *deniedError) Unwrap() error { return iofs.ErrPermission }

func denied(format string, args ...any) error { return &deniedError{fmt.Sprintf(format, args...)} }

// withoutQuery formats a URL for logs. The query may contain credentials.
func withoutQuery(u *url.URL) string { return u.Scheme + "://" + u.Host + u.EscapedPath() }
