package httpd

import (
	"log/slog"
	"net/http"
	"runtime/debug"
)

// reportPanics logs a handler's panic as an error, and breaks the connection. net/http would log it
// among the failed handshakes, which are not shown. The node goes on, or anybody who can send such
// a request could keep its disks and its vote away.
func reportPanics(h http.Handler, log *slog.Logger) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			cause := recover()
			if cause == nil {
				return
			}

			if cause != http.ErrAbortHandler {
				// The query is left out, because it may have a token or a signature.
				log.Error("a request panicked; please report this", "method", r.Method, "path", r.URL.Path,
					"panic", cause, "stack", string(debug.Stack()))
			}
			panic(http.ErrAbortHandler)
		}()
		h.ServeHTTP(w, r)
	}
}
