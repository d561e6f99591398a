package egress

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// causeOf returns the cause of a Scope's outage, without the server's name.
func causeOf(scope *Scope) string {
	outage := scope.Outage()
	if outage == nil {
		return ""
	}
	_, cause, _ := strings.Cut(outage.Cause, " is ")
	return cause
}

func TestOutageOfRequests(t *testing.T) {
	status := func(line string, headers ...string) string {
		return strings.Join(append([]string{"HTTP/1.1 " + line, "Connection: close", "Content-Length: 0"}, headers...), "\r\n") + "\r\n\r\n"
	}
	const hang, date = "hang", "Date: Thu, 01 Jan 2026 00:00:00 GMT"
	refused := &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	for name, tt := range map[string]struct {
		dial      error
		responses []string      // one for each request
		left      time.Duration // of the wall budget, if not all
		cause     string
		wait      time.Duration
	}{
		"refused":      {dial: refused, cause: "unreachable: connection refused"},
		"no name":      {dial: &net.DNSError{IsNotFound: true}, cause: "unreachable: its name cannot be resolved"},
		"dial timeout": {dial: os.ErrDeadlineExceeded, cause: "unreachable: " + noResponse},
		"not allowed":  {dial: denied("not public")},
		"hung up":      {responses: []string{""}, cause: "unreachable: " + hungUp},
		"broken off":   {responses: []string{"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nx"}, cause: "unreachable: " + hungUp},
		"silent":       {responses: []string{hang}, cause: "unreachable: " + noResponse},
		"no time left": {responses: []string{hang}, left: time.Second},
		"not HTTP":     {responses: []string{"SSH-2.0\r\n"}},
		"404":          {responses: []string{status("404 X")}},
		"500":          {responses: []string{status("500 X")}},
		"502":          {responses: []string{status("502 X")}, cause: "busy: status 502"},
		"521":          {responses: []string{status("521 X", "Server: cloudflare")}, cause: "busy: status 521"},
		"504":          {responses: []string{status("504 X", "Retry-After: -1")}, cause: "busy: status 504"},
		"429":          {responses: []string{status("429 X", "Retry-After: 90")}, cause: "busy: status 429", wait: 90 * time.Second},
		"403":          {responses: []string{status("403 X", "Retry-After: 99999999999")}, cause: "busy: status 403", wait: maxRetryAfter},
		"202":          {responses: []string{status("202 X", "Retry-After: 5")}},
		"recovered":    {responses: []string{status("503 X"), status("400 X")}},
		"date": {
			responses: []string{status("503 X", date, "Retry-After: Thu, 01 Jan 2026 01:00:00 GMT")},
			cause:     "busy: status 503", wait: time.Hour,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				allow := []string{"http://127.0.0.1/"}
				scope := scopeOf(t, allow, allow)
				responses := tt.responses
				scope.out.client.DialContext = func(context.Context, string, string) (net.Conn, error) {
					if tt.dial != nil {
						return nil, tt.dial
					}
					near, far := net.Pipe()
					response := responses[0]
					responses = responses[1:]
					go func() {
						defer far.Close()
						_, _ = http.ReadRequest(bufio.NewReader(far)) // the cause shows a failure
						if response == hang {
							_, _ = io.ReadAll(far)
						}
						_, _ = io.WriteString(far, response)
					}()
					return near, nil
				}

				left := scope.spec.Budget.Wall
				if tt.left > 0 {
					left = tt.left
				}
				ctx, cancel := context.WithTimeout(t.Context(), left)
				defer cancel()
				var err error
				for range max(1, len(tt.responses)) {
					_, err = scope.HTTP(ctx, wake.Request{Method: "POST", URL: allow[0]})
				}

				if cause := causeOf(scope); cause != tt.cause || cause != "" && scope.Outage().RetryAfter != tt.wait {
					t.Errorf("got %+v after %v, want %q and %v", scope.Outage(), err, tt.cause, tt.wait)
				}
			})
		})
	}
}

func TestOutageOfConnections(t *testing.T) {
	reset := func(c *net.TCPConn) {
		_ = c.SetLinger(0) // the cause shows a failure, here and below
		c.Close()
	}
	read := func(c wake.HostConn) { _, _ = c.Read(make([]byte, 1)) }
	greet := func(far *net.TCPConn, near wake.HostConn) {
		_, _ = far.Write([]byte("x"))
		read(near)
	}
	const wasReset = "unreachable: connection reset by peer"
	for name, tt := range map[string]struct {
		program bool
		play    func(far *net.TCPConn, near wake.HostConn)
		cause   string
	}{
		"closed at once": {true, func(far *net.TCPConn, _ wake.HostConn) { far.Close() }, "unreachable: " + hungUp},
		"reset at once":  {true, func(far *net.TCPConn, _ wake.HostConn) { reset(far) }, wasReset},
		"closed after a talk": {false, func(far *net.TCPConn, near wake.HostConn) {
			greet(far, near)
			far.Close()
		}, ""},
		"reset in a talk": {false, func(far *net.TCPConn, near wake.HostConn) {
			greet(far, near)
			reset(far)
		}, wasReset},
		"reset after goodbye": {true, func(far *net.TCPConn, near wake.HostConn) {
			greet(far, near)
			reset(far)
		}, ""},
		"closed by both": {false, func(far *net.TCPConn, near wake.HostConn) {
			_ = near.CloseWrite()
			far.Close()
		}, ""},
		"deadline": {false, func(_ *net.TCPConn, near wake.HostConn) {
			_ = near.SetDeadline(time.Unix(1, 0))
		}, "unreachable: " + noResponse},
		"given up": {true, func(_ *net.TCPConn, near wake.HostConn) {
			near.(*conn).active = time.Now().Add(-minSilence)
			near.Close()
		}, "unreachable: " + noResponse},
		"idle": {true, func(far *net.TCPConn, near wake.HostConn) {
			greet(far, near)
			near.(*conn).active = time.Now().Add(-2 * time.Hour)
			near.Close()
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			l, at := listen(t)
			scope := tcpScope(t, Live, at, at)
			scope.MaxSilence = time.Hour
			if tt.program {
				scope.spec.Run = []string{"psql"}
			}
			near, err := scope.Dial(t.Context(), at[0])
			if err != nil {
				t.Fatal(err)
			}
			defer near.Close()
			far, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer far.Close()

			near.(*conn).active = time.Now().Add(time.Hour) // however slow the machine is
			tt.play(far.(*net.TCPConn), near)
			read(near)
			if cause := causeOf(scope); cause != tt.cause {
				t.Errorf("got %q, want %q", cause, tt.cause)
			}
		})
	}
}
