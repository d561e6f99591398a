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

// outside is what an invocation reaches beside files. It implements wake.Outbound.
type Scope struct {
	out     *Outbound
	secrets *Secrets     // nil: there are none
	says    *script.Spec // the script's directives
	owner   uint32
	hold    bool // nothing is sent
	trial   bool // there is no node: only the script's directives count, and secrets are made up
	key     string
	calls   []Record
}

// A Record describes one request of a function. It has the fields of triggers.HTTPCall.
type Record struct {
	Method   string
	URL      string // without the query
	Status   int    // of the response; 0: there was none
	Sent     int    // bytes of the body
	Received int    // bytes of the body
	Took     time.Duration
	Hops     int  // redirects that were followed
	Held     bool // a dry run: it was not sent
	Error    string
}

// A Mode says whether a Scope has real effects.
type Mode int

const (
	Live   Mode = iota // requests are sent
	DryRun             // requests are checked and recorded, but not sent
	Trial              // a dry run without a node: only the script's allowlist applies, and secrets are placeholders
)

// NewScope returns the Scope of a call of a function with the given directives and owner. secrets
// may be nil.
func NewScope(out *Outbound, secrets *Secrets, spec *script.Spec, owner uint32, call []fs.Invocation, mode Mode) Scope {
	return Scope{
		out: out, secrets: secrets, says: spec, owner: owner, hold: mode != Live, trial: mode == Trial, key: keyOf(call),
	}
}

// Requests returns the HTTP requests that the function has made so far.
func (o *Scope) Requests() []Record { return o.calls }

// Key is the idempotency key of the invocation.
func (o *Scope) Key() string { return o.key }

// keyOf makes a key of what makes a call the same: its events.
func keyOf(call []fs.Invocation) string {
	h := sha256.New()
	for i := range call {
		fmt.Fprintf(h, "%s\n%d\n%d\n%d\n", call[i].Trigger, call[i].ID, call[i].Event.Time, call[i].Event.Ino)
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// check says why the script does not let itself request a URL.
func (o *Scope) check(u *url.URL) error {
	for _, s := range o.says.HTTP {
		if p, err := script.ParsePrefix(s); err == nil && p.Allows(u) {
			return nil
		}
	}
	return denied("the script does not allow %s: add //wake:allow http %s://%s/", bare(u), u.Scheme, u.Host)
}

// HTTP implements wake.Outbound.
func (o *Scope) HTTP(ctx context.Context, r wake.Request) (wake.Response, error) {
	started := time.Now()
	c := Record{Method: r.Method, URL: "?", Sent: len(r.Body), Held: o.hold}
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
	c.Method, c.URL = req.Method, bare(req.URL)
	if err := o.check(req.URL); err != nil {
		return res, err
	}
	if !o.trial {
		if err := o.out.allows(req.URL); err != nil {
			return res, err
		}
	}
	if o.hold {
		// A function that goes on shows what else it would do.
		return wake.Response{Status: 200, Header: map[string]string{}}, nil
	}
	res, c.Hops, err = o.out.do(req, o.check)
	return res, err
}

// Secret implements wake.Outbound.
func (o *Scope) Secret(name string) (string, error) {
	if !slices.Contains(o.says.Secrets, name) {
		return "", denied("the script does not ask for the secret %q: add //wake:secret %s", name, name)
	}
	if o.trial {
		return "value-of-" + name, nil
	}
	return o.secrets.tell(name, o.owner)
}

// veil hides what the function must not tell.
func (o *Scope) Redactor() Redactor { return o.secrets.redactor(o.says.Secrets) }
