package model

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// TestClientsLoseNoRequestToIdleTimeout has a server whose idle timeout always ends just as the
// next request of a connection arrives.
func TestClientsLoseNoRequestToIdleTimeout(t *testing.T) {
	type usedKey struct{}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Context().Value(usedKey{}).(*atomic.Bool).Swap(true) {
			panic(http.ErrAbortHandler)
		}
	}))
	server.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, usedKey{}, new(atomic.Bool))
	}
	server.Start()
	defer server.Close()

	for name, client := range map[string]*http.Client{"browser": newBrowser(), "S3": newS3Client("", "", "").HTTP} {
		for range 2 {
			res, err := client.Post(server.URL, "text/plain", strings.NewReader("name=own"))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			res.Body.Close()
		}
	}
}
