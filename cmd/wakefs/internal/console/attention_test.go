package console

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func TestWarningsAreNotCalledHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, cookie := testServer(t, func(context.Context) (admin.Status, error) {
			warning := admin.Problem{What: "space is running out", Advice: "add a disk"}
			return admin.Status{Healthy: true, Attention: []admin.Problem{warning, warning}}, nil
		})
		req := httptest.NewRequestWithContext(t.Context(), "GET", "/", nil)
		req.AddCookie(cookie)
		w := httptest.NewRecorder()
		s.handler(route{"GET /{$}", reader, overview})(w, req)

		if page := w.Body.String(); strings.Contains(page, ">healthy<") || !strings.Contains(page, ">2 warnings<") {
			t.Error(page)
		}
	})
}

func TestLibrarySaysThatAlertNeedsServer(t *testing.T) {
	needs := map[string]string{}
	for _, item := range libraryItems() {
		var b strings.Builder
		if err := templates().ExecuteTemplate(&b, "needs", item); err != nil {
			t.Fatal(err)
		}
		needs[item.Name] = b.String()
	}

	if !strings.Contains(needs["alert"], "a server") || strings.Contains(needs["alert"], "nothing") {
		t.Errorf("alert: %s", needs["alert"])
	}
	if !strings.Contains(needs["thumbnail"], "needs nothing") {
		t.Errorf("thumbnail: %s", needs["thumbnail"])
	}
}
