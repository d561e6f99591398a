package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// get sends an HTTP request to the node's metrics address.
func (n *testNode) get(path string) (code int, body string) {
	n.t.Helper()
	_, url, _ := strings.Cut(n.log.String(), "metrics")
	base, _, ok := strings.Cut(strings.TrimSpace(url), "/metrics")
	if !ok {
		n.t.Fatalf("the node does not print its metrics address:\n%s", n.log)
	}
	client := http.Client{Timeout: timeout}
	res, err := client.Get(base + path)
	if err != nil {
		n.t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		n.t.Fatal(err)
	}
	return res.StatusCode, string(b)
}

// TestHealth checks that a node without a leader reports itself as live but not ready, even though
// its mount hangs, and is ready again when the leader returns. It also checks the notifications to
// systemd.
func TestHealth(t *testing.T) {
	at := testkit.Addr(t)
	a := startNode(t, "--disks", "1", "--listen", at)
	b := a.join(at, "--metrics", "127.0.0.1:0")
	ready := func() error {
		if code, body := b.get("/readyz"); code != http.StatusOK || body != "ok\n" {
			return fmt.Errorf("%d %s", code, body)
		}
		return nil
	}
	b.eventually("it is ready", ready)
	b.eventually("status says so", func() error {
		if out, stderr, _ := b.run("status", "--ready"); out != "ready\n" {
			return errors.New(out + stderr)
		}
		return nil
	})

	if err := a.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	b.eventually("it is not ready without a leader", func() error {
		code, body := b.get("/readyz?format=json")
		var h admin.Health
		if err := json.Unmarshal([]byte(body), &h); err != nil {
			t.Fatal(err)
		}
		if last := h.Checks[len(h.Checks)-1]; code != http.StatusServiceUnavailable || h.Ready || last.Name != "metadata" ||
			!strings.Contains(last.Reason, "no leader responds") {
			return fmt.Errorf("%d %s", code, body)
		}
		return nil
	})
	if code, body := b.get("/healthz"); code != http.StatusOK {
		t.Errorf("a new start would not help, but /healthz is %d %s", code, body)
	}
	if _, stderr, code := b.run("status", "--ready"); code != exitNoNode ||
		!strings.Contains(stderr, "not ready: metadata: ") {
		t.Errorf("status --ready: exit %d, %s", code, stderr)
	}
	if out, _, code := b.run("status"); code != exitNoNode ||
		!strings.HasPrefix(out, "NOT HEALTHY: there is no quorum without node ") || !strings.Contains(firstLine(out), at) {
		t.Errorf("status without a leader: exit %d\n%s", code, out)
	}
	if code, body := b.get("/metrics"); code != http.StatusOK || !strings.Contains(body, "\nwakefs_ready 0\n") {
		t.Errorf("the metrics of a node that is not ready: %d %s", code, body)
	}
	if err := a.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	b.awaitHealthy()
	b.eventually("it is ready again", ready)
	b.stop()
	a.stop()
}

// TestNotify checks that systemd is notified when the mount is ready and when it stops.
func TestNotify(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	t.Setenv("NOTIFY_SOCKET", socket)
	n := startNode(t)
	n.stop()
	b := make([]byte, 100)
	for _, want := range []string{"READY=1", "STOPPING=1"} {
		if k, err := l.Read(b); err != nil || string(b[:k]) != want {
			t.Errorf("systemd got %q, %v; want %s", b[:k], err, want)
		}
	}
}
