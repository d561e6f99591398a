package web

import (
	"io"
	"net/http"
	"net/url"
	"time"
)

// Pages run only the console's own script, and load nothing from elsewhere.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; frame-ancestors 'none'; base-uri 'none'"

var crossOrigin http.CrossOriginProtection

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	timed := timedWriter{w, http.NewResponseController(w)}
	if r.ContentLength != 0 {
		_ = timed.control.SetReadDeadline(time.Now().Add(maxStall)) // net/http skips an unread body
		r.Body = timedBody{r.Body, timed.control}
	}
	if crossOrigin.Check(r) != nil || foreign(r) {
		http.Error(timed, "The console answers only its own pages.", http.StatusForbidden)
		return
	}
	s.mux.ServeHTTP(timed, r)
}

// foreign reports whether a page of another origin has made a request, other than by a link that
// the user follows. SameSite cookies do not prevent that for another port of the same host.
func foreign(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "same-origin", "none":
		return false
	case "": // browsers send it only over TLS and to loopback addresses
		origin, err := url.Parse(r.Header.Get("Origin"))
		return err != nil || origin.String() != "" && origin.Host != r.Host
	}
	return r.Header.Get("Sec-Fetch-Dest") != "document"
}

// maxStall is how long a browser may send or receive nothing.
const maxStall = time.Minute

// The errors of setting deadlines are dropped: a closed connection fails the next read or write.

type timedWriter struct {
	http.ResponseWriter
	control *http.ResponseController
}

func (w timedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w timedWriter) Write(p []byte) (int, error) {
	_ = w.control.SetWriteDeadline(time.Now().Add(maxStall))
	return w.ResponseWriter.Write(p)
}

type timedBody struct {
	io.ReadCloser
	control *http.ResponseController
}

func (b timedBody) Read(p []byte) (int, error) {
	_ = b.control.SetReadDeadline(time.Now().Add(maxStall))
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF { // or net/http would take a long action for a lost connection
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}
