package egress

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"
)

// A web service may think for as long as the call's wall budget allows. S3 does not: it responds at
// once, or sends spaces while it works. So a request that is signed for S3 ends when it stalls.
const (
	stallTimeout = time.Minute
	// Sockets and proxies can take up to maxBuffered bytes of an upload at once, which hides its
	// progress. The timeout begins when a link of slowestLink bytes per second has carried them.
	maxBuffered = 8 << 20
	slowestLink = 8000
)

var errStalled = errors.New("the server has been silent for a minute or more")

func isSignedForS3(req *http.Request) bool {
	return strings.Contains(req.Header.Get("Authorization"), "/s3/aws4_request")
}

// A watchdog cancels a request that makes no progress.
type watchdog struct {
	timer  *time.Timer
	cancel context.CancelCauseFunc
}

// watch returns the request with a watchdog, which the caller must stop.
func watch(req *http.Request) (*http.Request, *watchdog) {
	ctx, cancel := context.WithCancelCause(req.Context())
	w := &watchdog{time.AfterFunc(stallTimeout, func() { cancel(errStalled) }), cancel}
	watched := req.WithContext(ctx)
	if req.ContentLength > 0 {
		watched.Body = &watchedBody{ReadCloser: req.Body, dog: w, upload: true}
		watched.GetBody = func() (io.ReadCloser, error) {
			body, err := req.GetBody()
			return &watchedBody{ReadCloser: body, dog: w, upload: true}, err
		}
	}
	return watched, w
}

func (w *watchdog) stop() {
	w.timer.Stop()
	w.cancel(nil)
}

// watchedBody is the body of a request or a response, whose reads count as progress.
type watchedBody struct {
	io.ReadCloser
	dog      *watchdog
	upload   bool
	buffered int // bytes of an upload that may not have arrived
}

func (b *watchedBody) Read(p []byte) (int, error) {
	if !b.upload {
		b.dog.timer.Reset(stallTimeout)
		defer b.dog.timer.Stop() // the time between two reads is not the server's
		return b.ReadCloser.Read(p)
	}
	b.dog.timer.Stop() // nor is that of reading a file
	n, err := b.ReadCloser.Read(p)
	b.buffered = min(b.buffered+n, maxBuffered)
	b.dog.timer.Reset(stallTimeout + time.Duration(b.buffered/slowestLink)*time.Second)
	return n, err
}
