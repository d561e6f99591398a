package console

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/wakefs/wakefs/triggers/wake"
)

// meter begins to count a request for a path or through an upload link, if a function asks for
// usage. Call done when the response has been sent.
func (r *request) meter() (done func()) {
	token := r.PathValue("link")
	hasPath := strings.HasSuffix(r.Pattern, "{path...}")
	if r.s.o.Meter == nil || !r.s.o.Meter.Wanted() || token == "" && !hasPath {
		return func() {}
	}

	body, response := &countedBody{ReadCloser: r.Body}, &countedResponse{ResponseWriter: r.w}
	r.Body, r.w = body, response
	count := func(service string, owner uint32, at string) {
		r.s.o.Meter.Add(at, wake.Usage{
			Owner: owner, Service: service, Requests: 1, Received: body.n.Load(), Sent: response.n.Load(),
		})
	}

	if hasPath {
		return func() {
			if payer := cmp.Or(r.user, r.signer); payer != nil {
				count(wake.ServiceConsole, payer.files.Cred.UID, r.filePath())
			}
		}
	}

	link, invalid := r.s.links.Open(r.Context(), token) // now, since this request may use it up
	return func() {
		if invalid == nil {
			count(wake.ServiceLinks, link.UID, link.Folder)
		}
	}
}

type countedBody struct {
	io.ReadCloser
	n atomic.Int64
}

func (b *countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.n.Add(int64(n))
	return n, err
}

type countedResponse struct {
	http.ResponseWriter
	n atomic.Int64
}

func (w *countedResponse) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p)
	w.n.Add(int64(n))
	return n, err
}

// Unwrap serves http.ResponseController.
func (w *countedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }
