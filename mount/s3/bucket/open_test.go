package bucket

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestURLs(t *testing.T) {
	for url, request := range map[string]string{
		"http://[::1]:9000/bkt/":                       "[::1]:9000 us-east-1 /bkt/a",
		"HTTPS://S3.test:443/bkt/x y/z+/":              "s3.test us-east-1 /bkt/x%20y/z%2B/a",
		"https://s3.eu-west-1.amazonaws.com/bkt":       "s3.eu-west-1.amazonaws.com eu-west-1 /bkt/a",
		"https://bkt.s3.us-gov-west-1.amazonaws.com/x": "bkt.s3.us-gov-west-1.amazonaws.com us-gov-west-1 /x/a",
		"https://bkt.s3.cn-north-1.amazonaws.com.cn":   "bkt.s3.cn-north-1.amazonaws.com.cn cn-north-1 /a",
		"https://my.s3.bkt.s3.amazonaws.com/x":         "s3.amazonaws.com us-east-1 /my.s3.bkt/x/a",
	} {
		virtual(t, url, func(t *testing.T) {
			m := newMock(t, Config{URL: url}, healthy)
			want(t, put(t.Context(), m), success)
			r := m.seen()[0]
			if got := destination(r) + " " + r.RequestURI; got != request {
				t.Errorf("the request is %q, want %q", got, request)
			}
			if r.Header.Get("X-Amz-Security-Token") != token {
				t.Error("the session token is missing")
			}
		})
	}
}

func TestInvalidConfigs(t *testing.T) {
	const good = "https://s3.test/bkt"
	configs := []Config{
		{URL: good, KeyID: "KEY"},
		{URL: good, KeyID: "KEY\r", Secret: "hidden"},
		{URL: good, KeyID: "KEY", Secret: "hidden\n"},
		{URL: good, KeyID: "KEY", Secret: "hidden", Region: "a/b"},
		{URL: good, KeyID: "KEY", Secret: "hidden", CA: "ca.pem"},
		{URL: good, KeyID: "KEY", Secret: "hidden", Limit: -1},
	}
	for _, url := range []string{
		"", "s3.test/bkt", "s3://bkt/x", "https://s3.test/", "https://s3.test:99999/bkt", good + "/../x", good + "//x",
		good + "?hidden", "https://KEY:hidden@s3.test/bkt", "https://KEY:hidden/x@s3.test/bkt",
	} {
		configs = append(configs, Config{URL: url, KeyID: "KEY", Secret: "hidden"})
	}
	for _, c := range configs {
		_, err := Open(c)
		if fs.KindOf(err) != fs.KindInvalid || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// TestProxy runs in a process of its own, because net/http reads the environment only once.
func TestProxy(t *testing.T) {
	if os.Getenv("WAKEFS_TEST_PROXY") == "" {
		child := exec.CommandContext(t.Context(), must(os.Executable()), "-test.run=^TestProxy$")
		child.Env = []string{"WAKEFS_TEST_PROXY=1", "HTTP_PROXY=http://proxy.test:3128"}
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	proxy := httptest.NewServer(http.HandlerFunc(healthy))
	defer proxy.Close()
	s := open(t, Config{URL: "http://s3.test/bkt", KeyID: "KEY", Secret: secret})
	s.transport.DialContext = func(_ context.Context, network, address string) (net.Conn, error) {
		if address != "proxy.test:3128" {
			t.Errorf("the client dials %s", address)
		}
		return net.Dial(network, proxy.Listener.Addr().String())
	}
	want(t, put(t.Context(), s), success)
}
