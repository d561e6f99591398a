package console

import (
	"net/http"
	"net/url"
	"time"

	"github.com/wakefs/wakefs/mount/httpd"
)

// Pages run only the console's own script, and load nothing from elsewhere.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
	"media-src 'self'; frame-src 'self'; connect-src 'self'; " +
	"form-action 'self'; frame-ancestors 'none'; base-uri 'none'"

// A user's file runs no script, and has an origin of its own.
const filePolicy = "sandbox; default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'"

// pdfPolicy has no sandbox, in which a browser may refuse to start its viewer. The media type and
// nosniff keep the file from being a page, and the policy would allow it no script.
const pdfPolicy = "default-src 'none'; object-src 'self'; style-src 'unsafe-inline'; " +
	"form-action 'none'; frame-ancestors 'self'"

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
	httpd.LimitStalls(w, r, maxStall)
	if crossOrigin.Check(r) != nil || foreign(r) {
		http.Error(w, "The console answers only its own pages.", http.StatusForbidden)
		return
	}
	if err := s.cleanLinkPath(r); err != nil {
		(&request{Request: r, s: s, w: w}).refuseSender(err)
		return
	}
	s.mux.ServeHTTP(w, r)
}

// foreign reports whether a page of another origin has made a request, other than by a link that
// the user follows. SameSite cookies do not prevent that for another port of the same host.
func foreign(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "same-origin", "none":
		return false
	case "": // browsers send it only over TLS and to loopback addresses
		origin, err := url.Parse(r.Header.Get("Origin"))
		if err != nil {
			return true
		}
		return origin.String() != "" && origin.Host != r.Host
	}
	return r.Header.Get("Sec-Fetch-Dest") != "document"
}

// maxStall is how long a browser may send nothing of a body.
const maxStall = time.Minute
