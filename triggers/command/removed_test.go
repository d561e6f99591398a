package command

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// sourcelessHost gives results no permissions, so their sources may be gone.
type sourcelessHost struct{ *testhost.Host }

func (sourcelessHost) RestrictResult(string, []string) error { return nil }

// handling returns a command line for some files of /in. It goes on after errors.
func (w *world) handling(script string, from ...string) Spec {
	w.call.Host = sourcelessHost{testhost.Of(w.Host)}
	spec := w.commandLine(`at "~/" "/home/ada"`, "set +e; "+script+"; true", "/in")
	spec.From, spec.Results = from, "/out"
	return spec
}

func TestCallThatLosesItsFileFails(t *testing.T) {
	t.Parallel()
	const ok, nothing, refused, stores = "<nil>", "saves nothing of it", "kept it from writing", "only moves"
	dir := machineDir(t)
	for _, tt := range []struct{ from, script, want, asFilter string }{
		{"a", "rm /in/a", nothing, ok},
		{"a", "grep -q x /in/a; echo dropped >>log; rm /in/a", nothing, ok},
		{"a", "mv /in/a /out/a; rm /out/a", nothing, ok},
		{"a", "echo sent >/out/receipt; rm /in/a", nothing, ok},
		{"a", "mv /in/a ~/", stores, ok},
		{"a", "cp /in/a kept; rm /in/a", stores, ok},
		{"a", "ln /in/a kept; rm /in/a", stores, ok},
		{"a", "touch $D/a.lock; rm /in/a", refused, refused},
		{"a", "mkdir /run/a; date >/out/b; rm /in/a", refused, refused},
		{"a", "n=$(wc </in/a); mkdir /run/a; echo $n >>/out/log; rm /in/a", refused, refused},
		{"a", "touch $D/a.lock; gzip /in/a", ok, ok},
		{"a", "touch $D/a.lock; mv /in/a /out/", ok, ok},
		{"a", "ln /in/a /out/a; rm /in/a", ok, ok},
		{"a", "wc /in/a >>/out/all; rm /in/a", ok, ok},
		{"a", "wc /in/a >/out/n; mv /in/a ~/", ok, ok},
		{"a", "wc /in/a >table; rm /in/a", ok, ok},
		{"a", "cat /in/b >/out/sum; rm /in/b /in/a", ok, ok},
		{"a b", "cmp /in/a /in/b; rm /in/b", ok, ok},
		{"empty b", "cat /in/b >/out/sum; rm /in/*", ok, ok},
		{"empty b", "rm /in/*", nothing, ok},
		{"empty", "rm /in/empty", ok, ok},
	} {
		for isFilter, want := range map[bool]string{false: tt.want, true: tt.asFilter} {
			w := newWorld(t, map[string]string{"/in/a": "text", "/in/b": "a part", "/in/empty": ""}, dir)
			spec := w.handling(tt.script, strings.Fields("/in/"+strings.ReplaceAll(tt.from, " ", " /in/"))...)
			spec.Env, spec.NodePaths, spec.Terminal.Filter = []string{"D=" + dir}, []string{dir}, isFilter
			if _, _, err := w.run(spec); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s, filter %v: %v", tt.script, isFilter, err)
			}
		}
	}
}

func TestExitSaysThatNothingWasMade(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]bool{
		"cat /in/a.x":                        true,
		"mkdir -p /out; ls /out":             true,
		"echo >/out/part; rm /out/part":      true,
		"mkdir ~/.cache; echo >~/.cache/x":   true,
		"cat /out/all.db /out/b.y /out/ab.y": true,
		": >/out/empty":                      false,
		"echo >>/out/all.db":                 false,
		"ln /in/a.x /out/":                   false,
		"mv /in/a.x /out/":                   false,
		"echo 1 >counter":                    false,
	} {
		w := newWorld(t, map[string]string{"/in/a.x": "text", "/out/all.db": "x", "/out/b.y": "x", "/out/ab.y": "x"})
		if _, exit, err := w.run(w.handling(script, "/in/a.x")); err != nil || exit.MadeNothing != want {
			t.Errorf("%s: %v, %v", script, exit.MadeNothing, err)
		}
	}
}

func TestCallThatMissesItsServerKeepsItsFile(t *testing.T) {
	t.Parallel()
	w := keptWorld(t, map[string]string{"/in/a": "text"})
	w.launcher.Policy.Loopback = true
	w.call.Dial = func(context.Context, string) (wake.HostConn, error) { return nil, errors.New("it is down") }
	const send = `python3 -c 'import socket; socket.create_connection(("127.0.0.1", 8080)).recv(1)'`
	spec := w.handling("wc /in/a >/out/receipt; "+send+"; rm /in/a", "/in/a")
	spec.TCP, spec.Terminal.Filter = []string{"127.0.0.1:8080"}, true

	_, _, err := w.run(spec)
	if _, isPermanent := errors.AsType[*wake.PermanentError](err); isPermanent || !strings.Contains(fmt.Sprint(err), "could not reach") {
		t.Error(err)
	}
}

func TestCallThatIsKeptFromTheNetworkKeepsItsFile(t *testing.T) {
	t.Parallel()
	const ok, offline = "<nil>", "kept it from the network"
	const ownServer = `s = socket(); s.bind(("127.0.0.1", 8080)); socket().connect_ex(s.getsockname()); s.listen(); ` +
		`create_connection(s.getsockname()); s.accept()`
	for _, tt := range []struct {
		python, record string
		loopback       bool
		want           string
	}{
		{`socket(AF_UNIX)`, "", false, ok},
		{`socket()`, "", false, offline},
		{`socket(AF_INET6)`, "", false, offline},
		{`getaddrinfo("erp.example", 80)`, "", false, offline},
		{`socket()`, `without "network"`, false, ok},
		{`socket()`, "", true, ok},
		{`socket(AF_INET, SOCK_DGRAM).sendto(b"x", ("192.0.2.1", 69))`, "", true, offline},
		{`socket(AF_INET, SOCK_STREAM, IPPROTO_SCTP)`, "", true, offline},
		{`getaddrinfo("erp.example", 80)`, "", true, offline},
		{`create_connection(("192.0.2.1", 80))`, "", true, offline},
		{`create_connection(("localhost", 8080))`, "", true, offline},
		{ownServer, "", true, ok},
	} {
		w := newWorld(t, map[string]string{"/in/a": "text"})
		w.launcher.Policy.Loopback = true
		w.call.Host = sourcelessHost{testhost.Of(w.Host)}
		script := "set +e; python3 -c 'from socket import *; " + tt.python + "' 2>/dev/null; wc /in/a >/out/receipt; rm /in/a"
		spec := w.commandLine(tt.record, script, "/in")
		spec.From, spec.Results, spec.Loopback = []string{"/in/a"}, "/out", tt.loopback

		if _, _, err := w.run(spec); !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s, loopback %v: %v", tt.python, tt.loopback, err)
		}
	}
}

func TestCallThatReachesOnlyOneOfItsServersKeepsItsFile(t *testing.T) {
	t.Parallel()
	const ok, offline = "<nil>", "kept it from the network"
	withIPv6 := ok // an upload fails in the terminal too
	if hasIPv6() {
		withIPv6 = offline
	}
	for second, want := range map[string]string{
		`socket(AF_INET6).bind(("::1", 0)); socket(AF_INET6, SOCK_DGRAM)`: ok,
		`create_connection(("2001:db8::1", 80))`:                          withIPv6,
		`create_connection(("::1", 9000))`:                                withIPv6,
		`socket(AF_INET6, SOCK_DGRAM).sendto(b"x", ("2001:db8::1", 69))`:  withIPv6,
		`getaddrinfo("erp.example", 80)`:                                  offline,
		`create_connection(("192.0.2.1", 80))`:                            offline,
		`create_connection(("localhost", 9000))`:                          offline,
	} {
		w := newWorld(t, map[string]string{"/in/a": "text"})
		w.launcher.Policy.Loopback, w.call.Dial = true, w.Host.Dial
		w.Host.Accept = func(p *waketest.Peer) { _, _ = io.CopyN(p, p, 1) }
		const first = `s = create_connection(("chat.example", 8080)); s.send(b"x"); s.recv(1); `
		spec := w.handling("wc /in/a; python3 -c 'from socket import *; "+first+second+"' 2>/dev/null; rm /in/a", "/in/a")
		spec.TCP = []string{"chat.example:8080"}

		if _, _, err := w.run(spec); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", second, err)
		}
	}
}

// curl probes IPv6, and tries both addresses of localhost.
func TestUploadWithCurlMayRemoveItsFile(t *testing.T) {
	t.Parallel()
	for _, server := range []string{"localhost:8080", "erp.example:8080"} {
		w := newWorld(t, map[string]string{"/in/a": "text\n"})
		w.launcher.Policy.Loopback, w.call.Dial = true, w.Host.Dial
		w.Host.Accept = func(p *waketest.Peer) {
			if request, err := http.ReadRequest(bufio.NewReader(p)); err == nil {
				_, _ = io.Copy(io.Discard, request.Body)
				_, _ = io.WriteString(p, "HTTP/1.1 204 No Content\r\n\r\n")
			}
		}
		spec := w.handling("curl -fsS -H Expect: -T /in/a http://"+server+"/ || exit; rm /in/a", "/in/a")
		spec.TCP = []string{server}
		w.ok(spec)
	}
}

func TestRefusedSocketCountsForOneCall(t *testing.T) {
	t.Parallel()
	w := keptWorld(t, map[string]string{"/in/a": "text"})
	w.ok(w.handling("python3 -c 'import socket; socket.socket()' 2>/dev/null; wc /in/a >/out/n", "/in/a"))
	w.ok(w.handling("gzip /in/a", "/in/a"))
}
