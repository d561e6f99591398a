package health

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestUnwritableReplica checks that such a node is not ready, but is live, since a restart would
// not help, and goes on reporting its metrics.
func TestUnwritableReplica(t *testing.T) {
	h := New(Options{
		Ping:       func(context.Context) error { return nil },
		ReplicaErr: func() error { return nil },
		Following:  func() error { return errors.New("no space for the log") },
	})
	h.MarkStarted()
	mux := http.NewServeMux()
	h.Routes(mux)
	for path, want := range map[string]int{"/readyz": http.StatusServiceUnavailable, "/healthz": http.StatusOK} {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		if w.Code != want || !strings.Contains(w.Body.String(), "replica: no space for the log") {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
	if a := h.Check(t.Context()); !Serves(&a) {
		t.Errorf("the node does not serve: %+v", a)
	}
}
