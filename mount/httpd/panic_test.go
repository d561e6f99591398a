package httpd

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
)

func TestPanicIsLoggedAndBreaksTheResponse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "the first half")
		w.(http.Flusher).Flush()
		if r.URL.Path == "/abort" {
			panic(http.ErrAbortHandler)
		}
		panic("a defect")
	})
	var log strings.Builder
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- Serve(ctx, l, nil, handler, slog.New(slog.NewTextHandler(&log, nil))) }()

	for _, target := range []string{"/defect?token=SECRET", "/abort"} {
		resp, err := http.Get("http://" + l.Addr().String() + target)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(resp.Body); err == nil {
			t.Errorf("half of %s passes for all of it", target)
		}
		resp.Body.Close()
	}
	stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}

	got := log.String()
	for _, want := range []string{"level=ERROR", "path=/defect", `panic="a defect"`, "panic_test.go"} {
		if !strings.Contains(got, want) {
			t.Errorf("the log lacks %s: %s", want, got)
		}
	}
	if strings.Contains(got, "SECRET") || strings.Contains(got, "/abort") {
		t.Errorf("the log has too much: %s", got)
	}
}
