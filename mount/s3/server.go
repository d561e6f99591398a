// Package s3 serves a file system over the S3 protocol: s3://photos/2026/a.jpg is the file
// /photos/2026/a.jpg. docs/S3.md describes it for users.
//
// A request is routed (route.go), authenticated and authorized (auth.go), and then handled by a
// method of call, with one file for each group of operations. The handlers only translate:
//
//	accesskey           the keys and their grants
//	internal/sign       signatures, chunked bodies and the policies of forms
//	internal/checksum   ETags and checksums
//	internal/objects    what an operation means for files and folders
//	internal/fault      the protocol's errors
//
// A Server keeps no state of its own, so a client may send each request to another node.
//
// A PUT is one Tx (fs.Publish), after its body is hashed and stored. Its preconditions are the
// directories on the way and, for If-Match, the old file. A refusal is confirmed through a second
// session, which sees only what is durable. The digests are a field of the inode that every write
// clears, so they are never stale, and a listing gets them at no cost. A GET is one read on the
// leader (fs.ObjectReader). A multipart upload is a directory of parts, whose extents the
// completion clones.
package s3

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
	"github.com/wakefs/wakefs/mount/s3/internal/sign"
)

// Options configure a Server. The fields up to Log are required.
type Options struct {
	// Writer and Reader are two sessions of the server's own. It keeps them alive.
	Writer, Reader fs.Meta
	Stripes        *client.Stripes
	Keys           *accesskey.Ring
	Clock          func() int64 // ns since the Unix epoch, for the times of files
	Log            *slog.Logger

	Domain string // BUCKET.Domain is a bucket's host
	// NeedsTLS refuses all but the reading of public buckets over a network without encryption.
	NeedsTLS bool
	Inlined  func(fs.Ino) // see client.Options
	// Observe is called after each request. It must not block.
	Observe func(*Request)
}

// Request describes a request that was served.
type Request struct {
	ID        string
	Operation string // as the protocol names it, or "Unknown"
	Remote    string // the client's address
	AccessKey string // its name; empty if the request was not signed, or wrongly
	UID       uint32 // the user of that key or, if Public is set, the owner of the bucket
	Public    bool   // a public bucket has admitted it without a signature
	Bucket    string
	Key       string
	Status    int
	Error     string // the protocol's code
	In, Out   int64  // bytes of the bodies
	Took      time.Duration

	// ForwardedFor is the end of X-Forwarded-For, to which each proxy adds its client's address.
	// The client may have made up the addresses before its own.
	ForwardedFor string
}

// Server is the http.Handler of the protocol.
type Server struct {
	o       Options
	objects *objects.Store
}

// New returns a Server. The caller must call Run.
func New(o Options) *Server {
	store := objects.New(objects.Options{
		Writer: o.Writer, Reader: o.Reader, Stripes: o.Stripes, Inlined: o.Inlined, Clock: o.Clock, Log: o.Log,
	})
	return &Server{o: o, objects: store}
}

// Run does the server's background work until ctx ends.
func (s *Server) Run(ctx context.Context) { s.objects.Run(ctx) }

// call is one request and its response.
type call struct {
	*Server
	Request
	ctx    context.Context
	r      *http.Request
	query  url.Values
	link   link
	hosted bool // the bucket is named by the host

	// Set by admit.
	claim *sign.Claim    // nil if the request is not signed
	key   *accesskey.Key // likewise
	cred  fs.Cred
}

// ServeHTTP serves a request. It needs the path as it was sent, so it must not be mounted on an
// http.ServeMux.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began := time.Now()
	c := &call{Server: s, ctx: r.Context(), r: r}
	c.Request = Request{ID: fmt.Sprintf("%016X", rand.Uint64()), Operation: "Unknown", Remote: r.RemoteAddr}
	c.ForwardedFor = forwardedFor(r.Header)
	c.link.open(w, r)
	c.set("X-Amz-Request-Id", c.ID)
	c.set("X-Content-Type-Options", "nosniff")
	err := c.serve()
	cut := err != nil && c.link.status != 0
	if err != nil {
		c.fail(err)
	}
	c.link.start(http.StatusOK)
	if s.o.Observe != nil {
		c.Status, c.In, c.Out, c.Took = c.link.status, c.link.in, c.link.out, time.Since(began)
		s.o.Observe(&c.Request)
	}
	if cut {
		panic(http.ErrAbortHandler) // closing the connection is the only way left to tell the client
	}
}

func forwardedFor(h http.Header) string {
	const maxBytes = 256
	hops := strings.Join(h.Values("X-Forwarded-For"), ", ")
	return hops[max(len(hops)-maxBytes, 0):]
}

func (c *call) serve() (err error) {
	resource := c.findTarget()
	if c.query, err = url.ParseQuery(strings.ReplaceAll(c.r.URL.RawQuery, ";", "%3B")); err != nil {
		return fault.InvalidArgument.New("the query is not valid: %v", err)
	}
	if c.asksForHealth() {
		c.Operation = "Health"
		return c.checkHealth()
	}
	if c.r.Method == http.MethodOptions {
		c.Operation = "Preflight"
		return c.preflight()
	}
	if err := c.allowOrigin(); err != nil {
		return err
	}
	op, err := c.route()
	if err != nil {
		return err
	}
	c.Operation = op.name
	if op.access != byForm {
		if c.claim, err = sign.Parse(c.r, c.query, resource, time.Now()); err != nil {
			return err
		}
	}
	if c.o.NeedsTLS && (c.claim != nil || op.access == byForm) && !isConfidential(c.r) {
		return errUnencrypted
	}
	if op.access != byForm {
		if err := c.admit(op.access); err != nil {
			return err
		}
		c.adoptQuery()
		if err := c.refuseHeaders(c.r.Header); err != nil {
			return err
		}
	}
	return op.serve(c)
}

// findTarget sets the bucket and the key. It returns the escaped path with the bucket in it.
func (c *call) findTarget() string {
	path, host := strings.TrimPrefix(c.r.URL.Path, "/"), c.r.Host
	if c.o.Domain != "" {
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		if bucket, ok := strings.CutSuffix(strings.ToLower(host), "."+strings.ToLower(c.o.Domain)); ok {
			c.Bucket, c.Key, c.hosted = bucket, path, true
			return "/" + bucket + c.r.URL.EscapedPath()
		}
	}
	c.Bucket, c.Key, _ = strings.Cut(path, "/")
	return c.r.URL.EscapedPath()
}

// ref returns the request's bucket and key, with its identity.
func (c *call) ref() *objects.Ref { return &objects.Ref{Cred: c.cred, Bucket: c.Bucket, Key: c.Key} }

// set sets a header of the response, spelled as given.
func (c *call) set(name, value string) { c.link.w.Header()[name] = []string{value} }

// explain returns what the client is told about an error, and logs it if the server is at fault.
func (c *call) explain(err error) *fault.Error {
	e := fault.From(err)
	if e.Code == fault.InternalError && c.ctx.Err() == nil && !c.link.broken {
		c.o.Log.Error("an S3 request failed", "id", c.ID, "operation", c.Operation, "bucket", c.Bucket, "key", c.Key,
			"err", err)
	}
	return e
}

// resetHeaders removes the headers that describe an object from a response that has not begun.
func (c *call) resetHeaders() {
	maps.DeleteFunc(c.link.w.Header(), func(name string, _ []string) bool {
		return !strings.HasPrefix(name, "Access-Control-") && name != "Vary" && name != "X-Amz-Request-Id" &&
			name != "X-Content-Type-Options"
	})
}

// fail sends an error, unless the response has begun.
func (c *call) fail(err error) {
	e := c.explain(err)
	c.Error = e.Name
	if c.link.status != 0 {
		return
	}
	c.resetHeaders()
	x := newDocument("Error", false)
	x.text("Code", e.Name)
	x.text("Message", printable(e.Message))
	for _, d := range e.Details {
		x.text(d[0], printable(d[1]))
	}
	x.optional("BucketName", printable(c.Bucket))
	x.optional("Key", printable(c.Key))
	x.text("RequestId", c.ID)
	_ = c.sendStatus(e.Status, x) // the client has gone
}
