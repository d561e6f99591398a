package bucket

import (
	"context"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/sign"
)

// Limits of one request, over all its attempts.
const (
	firstBackoff = 200 * time.Millisecond
	totalBackoff = 8 * time.Second
	maxTimeouts  = 2 // the first may be due to a connection that died while it was idle
	maxRedirects = 4
)

// expectFrom is the size in bytes from which an upload waits for the server's consent. A refusal
// then wastes no traffic, and is not lost when the server resets the connection.
const expectFrom = 256 << 10

// request is one request to the server.
type request struct {
	op, name string // for errors
	method   string
	key      string // empty for the bucket itself
	query    url.Values
	header   http.Header
	body     []byte
	read     func(*http.Response) *failure // judges each response; nil is success
	retried  bool                          // an attempt has failed
}

// do sends a request until it succeeds, fails for good, or reaches one of the limits.
func (s *S3) do(ctx context.Context, r request) error {
	at := *s.endpoint.Load()
	pauses := backoff{next: firstBackoff, left: totalBackoff}
	for redirects := 0; redirects <= maxRedirects; {
		f := s.attempt(ctx, at, r)
		if f == nil {
			return nil
		}
		if err := checkContext(ctx, r.op, r.name); err != nil {
			return err
		}
		at, f = s.redirect(at, r.key, f)
		if f == nil {
			redirects++
			continue
		}
		if f.timeout {
			s.transport.CloseIdleConnections() // they have probably died too
		}
		pause, ok := pauses.after(f)
		if !ok {
			return f.of(r.op, r.name)
		}
		if fs.Sleep(ctx, pause) != nil {
			return checkContext(ctx, r.op, r.name)
		}
		r.retried = true
	}
	return fs.Errorf(r.op, fs.KindUnavailable, r.name, "the server keeps redirecting; check the URL and the region")
}

// backoff is the state of a request's retries.
type backoff struct {
	next, left time.Duration
	timeouts   int
}

// after returns the pause before the next attempt, or false if there is to be none.
func (b *backoff) after(f *failure) (time.Duration, bool) {
	if f.timeout {
		b.timeouts++
	}
	exhausted := b.left == 0 || b.timeouts == maxTimeouts
	if !f.retry || exhausted {
		return 0, false
	}
	jittered := b.next/2 + rand.N(b.next/2)
	pause := min(jittered, b.left)
	if f.after <= b.left { // MinIO asks for a minute, however brief its trouble is
		pause = max(pause, f.after)
	}
	b.left -= pause
	b.next *= 2
	return pause, true
}

// attempt signs and sends a request once.
func (s *S3) attempt(ctx context.Context, at endpoint, r request) *failure {
	ctx, dog := watch(ctx)
	defer dog.stop()
	req, err := http.NewRequestWithContext(ctx, r.method, at.url(r.key, r.query).String(), nil)
	if err != nil {
		return final(fs.KindInvalid, "%s; check the URL", s.plain(err.Error()))
	}
	req.Header.Set("User-Agent", "wakefs")
	req.Header.Set("Accept-Encoding", "identity")
	maps.Copy(req.Header, r.header)
	if len(r.body) > 0 {
		body := newUpload(ctx, r.body, s.pacer, dog)
		defer body.release()
		req.Body = body
		req.ContentLength = int64(len(r.body))
	}
	if len(r.body) >= expectFrom && !s.noExpect.Load() {
		req.Header.Set("Expect", "100-continue")
		// To keep a connection, net/http sends the body even after a refusal. A server may then
		// reset the connection, which hides the refusal. So a retry does not ask to keep it.
		req.Close = r.retried
	}
	signer := sign.Signer{
		KeyID: s.config.KeyID, Secret: s.config.Secret, SessionToken: s.config.SessionToken, Region: at.region,
	}
	if err := signer.Sign(req, time.Now()); err != nil {
		return final(fs.KindInvalid, "the request cannot be signed: %v", err)
	}
	res, err := s.transport.RoundTrip(req)
	if err != nil {
		return s.broken(dog.blame(err))
	}
	res.Body = watchedBody{res.Body, dog}
	defer res.Body.Close()
	if res.StatusCode == http.StatusExpectationFailed {
		s.noExpect.Store(true)
		return transient("the server responds 417 Expectation Failed; " + adviceNotS3)
	}
	return r.read(res)
}
