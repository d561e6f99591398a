package health

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// Routes adds /readyz and /healthz to mux.
func (h *Checker) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		h.serve(w, r, func(a *admin.Health) bool { return a.Ready })
	})
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, r *http.Request) {
		// fails if only the mount hangs, or if the replica has stopped
		h.serve(w, r, func(a *admin.Health) bool {
			last := a.Checks[len(a.Checks)-1]
			return (last.Name != checkMount || last.OK) && h.ReplicaErr() == nil
		})
	})
}

// serve responds with 200 or 503, as text or, if the client accepts it, as JSON.
func (h *Checker) serve(w http.ResponseWriter, r *http.Request, healthy func(*admin.Health) bool) {
	a := h.Check(r.Context())
	w.Header().Set("Cache-Control", "no-store")
	ok := healthy(&a)
	code := http.StatusOK
	if !ok {
		code = http.StatusServiceUnavailable
	}
	if strings.Contains(r.Header.Get("Accept"), "application/json") || r.URL.Query().Get("format") == "json" {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		_ = json.NewEncoder(w).Encode(a) // the client may have gone
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	text := "ok\n"
	if !ok {
		text = "not ok\n"
	}
	for _, c := range a.Checks {
		if !c.OK {
			text += c.Name + ": " + c.Reason + "\n"
		}
	}
	_, _ = w.Write([]byte(text))
}
