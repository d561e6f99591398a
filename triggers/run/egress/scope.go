package egress

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A Scope is one call's access to the network and secrets. It implements wake.Outbound and
// wake.Dialer.
type Scope struct {
	// Waiting, if not nil, is called with true when a request is sent, and with false when its
	// response has been read.
	Waiting func(bool)
	// Sync, if not nil, is called before each request and connection, which is not made if it fails.
	Sync func(context.Context) error
	// MaxSilence is how long a server must have been silent when the call runs out of time, for
	// that to be an Outage. The default is half of the script's wall budget.
	MaxSilence time.Duration

	out     *Outbound
	secrets *Secrets     // nil: no secrets
	spec    *script.Spec // the script's directives
	owner   uint32
	dryRun  bool // requests are not sent
	trial   bool // see Trial
	key     string
	calls   []Record
	tcp     *connections
	outages *outages
}

// A Record describes one request of a function. It has the fields of calllog.HTTPCall.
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
		tcp: new(connections), outages: new(outages), MaxSilence: spec.Budget.Wall / 2,
	}
}

// Requests returns the HTTP requests that the function has made so far.
func (o *Scope) Requests() []Record { return o.calls }

// Key returns the idempotency key of the call.
func (o *Scope) Key() string { return o.key }

// keyOf derives a key from a call's events, so it is the same for every attempt of a step.
func keyOf(call []fs.Invocation) string {
	h := sha256.New()
	for i := range call {
		fmt.Fprintf(h, "%s\n%d\n%d\n%d\n", call[i].Trigger, call[i].ID, call[i].Event.Time, call[i].Event.Ino)
		if step := call[i].Event.Step; step > 0 {
			fmt.Fprintf(h, "step %d\n", step)
		}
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

// checkBoth is like check, and also applies the node's allowlist if there is a node.
func (o *Scope) checkBoth(u *url.URL) error {
	if err := o.check(u); err != nil || o.trial {
		return err
	}
	return o.out.allows(u, o.spec.Name)
}

// HTTP implements wake.Outbound.
func (o *Scope) HTTP(ctx context.Context, r wake.Request) (wake.Response, error) {
	res, x, err := o.begin(ctx, &r, nil, 0)
	if err != nil {
		return res, err
	}
	defer x.Close()
	res.Body, err = io.ReadAll(io.LimitReader(x, wake.MaxBody+1))
	if err == nil && len(res.Body) > wake.MaxBody {
		err = x.fail(fmt.Errorf("the response has more than %d MiB; set Request.ResponseFile", wake.MaxBody>>20))
	}
	if err != nil {
		return wake.Response{}, err
	}
	return res, nil
}

// StreamHTTP is like HTTP, but returns the response body as a stream, which the caller must close
// before the next request. If file is not nil, its first size bytes are the request body. It is
// read by another goroutine, possibly even after the stream is closed.
func (o *Scope) StreamHTTP(
	ctx context.Context, r wake.Request, file io.ReaderAt, size int64,
) (wake.Response, io.ReadCloser, error) {
	res, x, err := o.begin(ctx, &r, file, size)
	if err != nil {
		return res, nil, err
	}
	return res, x, nil
}

// An exchange is a request in progress. Reading it yields the response body, and closing it records
// the request.
type exchange struct {
	ctx     context.Context
	scope   *Scope
	record  Record
	server  string // the host of the URL
	started time.Time
	active  atomic.Int64  // the time from started to the last progress of the upload, ns
	waiting bool          // Scope.Waiting was called with true
	sent    atomic.Int64  // bytes of the request body
	body    io.ReadCloser // of the response
	dog     *watchdog     // nil unless the request is for S3
}

// begin sends a request and returns the response without its body.
func (o *Scope) begin(ctx context.Context, r *wake.Request, file io.ReaderAt, size int64) (wake.Response, *exchange, error) {
	x := &exchange{
		ctx: ctx, scope: o, record: Record{Method: r.Method, URL: "?", Held: o.dryRun}, started: time.Now(), body: http.NoBody,
	}
	x.sent.Store(int64(len(r.Body)))
	res, err := x.send(ctx, r, file, size)
	if err != nil {
		defer x.Close()
		return res, nil, x.fail(err)
	}
	x.record.Status = res.Status
	return res, x, nil
}

func (x *exchange) send(ctx context.Context, r *wake.Request, file io.ReaderAt, size int64) (none wake.Response, err error) {
	o := x.scope
	req, err := newRequest(ctx, r)
	if err != nil {
		return none, err
	}
	x.record.Method, x.record.URL = req.Method, withoutQuery(req.URL)
	x.server = req.URL.Host
	if err := o.checkBoth(req.URL); err != nil {
		return none, err
	}
	if err := checkDestination(req, o.checkBoth); err != nil {
		return none, err
	}
	if o.dryRun {
		x.sent.Add(size)
		// Report success, so that the dry run shows what else the function would do.
		return wake.Response{Status: 200, Header: map[string]string{}}, nil
	}
	if err := o.awaitDurable(ctx); err != nil {
		return none, err
	}
	if file != nil && size > 0 {
		setBody(req, file, size, x.noteSent)
	}
	x.waiting = o.Waiting != nil
	if x.waiting {
		o.Waiting(true)
	}
	if isSignedForS3(req) {
		req, x.dog = watch(req)
	}
	var res *http.Response
	if r.NoRedirects {
		res, err = o.out.client.RoundTrip(req)
	} else {
		res, x.record.Hops, err = o.out.do(req, o.spec.Name, o.check)
	}
	if err != nil {
		silent := time.Since(x.started) - time.Duration(x.active.Load())
		x.noteOutage(o.outageOf(ctx, x.server, err, silent))
		return none, err
	}
	x.noteOutage(busy(x.server, res))
	x.body = res.Body
	if x.dog != nil {
		x.body = &watchedBody{ReadCloser: res.Body, dog: x.dog}
	}
	return headOf(res), nil
}

// noteSent records that the request body has been read up to an offset.
func (x *exchange) noteSent(end int64) {
	x.sent.Store(end)
	x.active.Store(int64(time.Since(x.started)))
}

func (x *exchange) noteOutage(outage *Outage) {
	x.scope.outages.note(x.record.Method+" "+x.record.URL, outage)
}

// fail records an error, and returns it with the request's method and URL.
func (x *exchange) fail(err error) error {
	x.record.Error = err.Error()
	return fmt.Errorf("http: %s %s: %w", x.record.Method, x.record.URL, err)
}

func (x *exchange) Read(p []byte) (int, error) {
	began := time.Now()
	n, err := x.body.Read(p)
	x.record.Received += n
	if err != nil && err != io.EOF {
		if outage := x.scope.outageOf(x.ctx, x.server, err, time.Since(began)); outage != nil {
			x.noteOutage(outage)
		}
		// Not %w: an error that matches io.EOF would pass for the end of the body.
		err = x.fail(fmt.Errorf("the response broke off after %d bytes: %v", x.record.Received, err))
	}
	return n, err
}

func (x *exchange) Close() error {
	x.record.Sent, x.record.Took = int(x.sent.Load()), time.Since(x.started)
	x.scope.calls = append(x.scope.calls, x.record)
	if x.waiting {
		x.scope.Waiting(false)
	}
	if x.dog != nil {
		defer x.dog.stop()
	}
	return x.body.Close()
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

// awaitDurable keeps a server from learning of changes that a crash could take back.
func (o *Scope) awaitDurable(ctx context.Context) error {
	if o.Sync == nil {
		return nil
	}
	if err := o.Sync(ctx); err != nil {
		return fmt.Errorf("not sent, because earlier changes are not yet durable: %w", err)
	}
	return nil
}
