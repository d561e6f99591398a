package egress

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

func TestStalledRequest(t *testing.T) {
	const s3 = "AWS4-HMAC-SHA256 Credential=id/20260101/us-east-1/s3/aws4_request,Signature=0"
	const head = "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n"
	for name, tt := range map[string]struct {
		authorization string
		upload        int           // bytes, of which the server reads 1,000 in a second
		response      []string      // its pieces
		pause         time.Duration // before each piece
		stalls        bool
	}{
		"no response":     {authorization: s3, upload: 10, stalls: true},
		"half a response": {authorization: s3, response: []string{head + "o"}, stalls: true},
		"slow link":       {s3, 500_000, []string{head, "o", "k"}, 50 * time.Second, false},
		"another service": {response: []string{head + "ok"}, pause: 30 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				allow := []string{"http://127.0.0.1/"}
				scope := scopeOf(t, allow, allow)
				near, far := net.Pipe()
				defer far.Close()
				scope.out.client.DialContext = func(context.Context, string, string) (net.Conn, error) { return near, nil }
				go func() {
					req, err := http.ReadRequest(bufio.NewReader(far))
					for left := tt.upload; err == nil && left >= 1000; left -= 1000 {
						_, err = io.CopyN(io.Discard, req.Body, 1000)
						time.Sleep(time.Second)
					}
					for _, piece := range tt.response {
						time.Sleep(tt.pause)
						_, _ = io.WriteString(far, piece) // the client reports a failure
					}
				}()
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				res, err := scope.HTTP(ctx, wake.Request{
					Method: "PUT", URL: allow[0], Body: make([]byte, tt.upload),
					Header: map[string]string{"Authorization": tt.authorization},
				})
				stalled := err != nil && strings.Contains(err.Error(), errStalled.Error())
				if stalled != tt.stalls || !stalled && string(res.Body) != "ok" {
					t.Errorf("got %q, %v", res.Body, err)
				}
			})
		})
	}
}
