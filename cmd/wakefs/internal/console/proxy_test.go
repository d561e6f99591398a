package console

import (
	"net/http"
	"net/netip"
	"testing"
)

func TestWhatAProxyMaySay(t *testing.T) {
	p := Proxy{Networks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}, UserHeader: "remote-user"}
	for _, c := range []struct {
		peer, forwarded string
		names           []string
		client, user    string
	}{
		{"10.0.0.1:1", "192.0.2.1", []string{"ada"}, "192.0.2.1", "ada"},
		{"[::ffff:10.0.0.1]:1", "", []string{"ada"}, "10.0.0.1", "ada"},
		{"10.0.0.1:1", "10.0.0.9, 192.0.2.1, 10.0.0.2", nil, "192.0.2.1", ""},
		{"10.0.0.1:1", "192.0.2.1, unknown", []string{"boss", "ada"}, "10.0.0.1", ""},
		{"10.0.1.1:1", "10.0.0.1", []string{"ada"}, "10.0.1.1", ""},
	} {
		r := &http.Request{RemoteAddr: c.peer, Header: http.Header{"X-Forwarded-For": {c.forwarded}, "Remote-User": c.names}}
		if p.client(r).String() != c.client || p.userName(r) != c.user {
			t.Errorf("%+v: the client is %v, and the user %q", c, p.client(r), p.userName(r))
		}
	}
}
