package egress

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A Scope is one call's access to HTTP and secrets. It implements wake.Outbound.
type Scope struct {
	out     *Outbound
	secrets *Secrets     // nil: no secrets
	spec    *script.Spec // the script's directives
	owner   uint32
	dryRun  bool // requests are not sent
	trial   bool // see Trial
	key     string
	calls   []Record
}

// A Record describes one request of a function. It has the fields of triggers.HTTPCall.
type Record struct {
	Method   string
	URL      string // without the query
	Status   int    // 0 if there was no response
	Sent     int    // bytes of the body
	Received int    // bytes of the body
	Took     time.Duration
	Hops     int  // redirects that were followed
	Held     bool // not sent, because of a dry run
	Error    string
}

// A Mode says whether a Scope has real effects.
type Mode int

const (
	Live   Mode = iota // requests are sent
	DryRun             // requests are checked and recorded, but not sent
	// a dry run without a node: only the script's allowlist applies, and secrets are placeholders
	Trial
)

// NewScope returns the Scope of a call of a function with the given directives and owner. secrets
// may be nil.
func NewScope(out *Outbound, secrets *Secrets, spec *script.Spec, owner uint32, call []fs.Invocation, mode Mode) Scope {
	return Scope{
		out: out, secrets: secrets, spec: spec, owner: owner, dryRun: mode != Live, trial: mode == Trial, key: keyOf(call),
	}
}

// Requests returns the HTTP requests that the function has made so far.
func (o *Scope) Requests() []Record { return o.calls }

// Key returns the idempotency key of the call.
func (o *Scope) Key() string { return o.key }

// keyOf derives a key from a call's events, so it is the same for every attempt.
func keyOf(call []fs.Invocation) string {
	h := sha256.New()
	for i := range call {
		fmt.Fprintf(h, "%s\n%d\n%d\n%d\n", call[i].Trigger, call[i].ID, call[i].Event.Time, call[i].Event.Ino)
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// check returns an error unless the script's allowlist covers u.
func (o *Scope) check(u *url.URL) error {
	for _, s := range o.spec.HTTP {
		if p, err := script.ParsePrefix(s); err == nil && p.Allows(u) {
			return nil
		}
	}
	return denied("the script does not allow %s: add //wake:allow http %s://%s/", withoutQuery(u), u.Scheme, u.Host)
}

// HTTP implements wake.Outbound.
func (o *Scope) HTTP(ctx context.Context, r wake.Request) (wake.Response, error) {
	started := time.Now()
	c := Record{Method: r.Method, URL: "?", Sent: len(r.Body), Held: o.dryRun}
	res, err := o.send(ctx, &r, &c)
	c.Status, c.Received, c.Took = res.Status, len(res.Body), time.Since(started)
	if err != nil {
		c.Error = err.Error()
		err = fmt.Errorf("http: %s %s: %w", c.Method, c.URL, err)
	}
	o.calls = append(o.calls, c)
	return res, err
}

func (o *Scope) send(ctx context.Context, r *wake.Request, c *Record) (res wake.Response, err error) {
	req, err := newRequest(ctx, r)
	if err != nil {
		return res, err
	}
	c.Method, c.URL = req.Method, withoutQuery(req.URL)
	if err := o.check(req.URL); err != nil {
		return res, err
	}
	if !o.trial {
		if err := o.out.allows(req.URL); err != nil {
			return res, err
		}
	}
	if o.dryRun {
		// Report success, so that the dry run shows what else the function would do.
		return wake.Response{Status: 200, Header: map[string]string{}}, nil
	}
	res, c.Hops, err = o.out.do(req, o.check)
	return res, err
}

// Secret implements wake.Outbound.
func (o *Scope) Secret(name string) (string, error) {
	if !slices.Contains(o.spec.Secrets, name) {
		return "", denied("the script does not declare the secret %q: add //wake:secret %s", name, name)
	}
	if o.trial {
		return "value-of-" + name, nil
	}
	return o.secrets.reveal(name, o.owner)
}

// Redactor returns the Redactor for the function's output.
func (o *Scope) Redactor() Redactor { return o.secrets.redactor(o.spec.Secrets) }
