package egress

import (
	"context"
	"errors"
	"io"
	iofs "io/fs"
	"log"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

func tcpScope(t *testing.T, mode Mode, node, says []string) *Scope {
	t.Helper()
	out := new(Outbound)
	if err := out.AllowTCP(node); err != nil {
		t.Fatal(err)
	}
	return new(NewScope(out, nil, &script.Spec{TCP: says}, 0, nil, mode))
}

func listen(t *testing.T) (l net.Listener, address []string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l, []string{l.Addr().String()}
}

func TestConnectionNeedsScriptAndNode(t *testing.T) {
	l, at := listen(t)
	for _, tt := range []struct {
		mode       Mode
		node, says []string
		want       string
	}{
		{Live, at, nil, "add //wake:allow tcp " + at[0]},
		{Live, nil, at, "wakefs function allow"},
		{DryRun, nil, at, "wakefs function allow"},
		{DryRun, at, at, "not connected"},
		{Trial, nil, nil, "add //wake:allow tcp"},
		{Trial, nil, at, "not connected"},
	} {
		scope := tcpScope(t, tt.mode, tt.node, tt.says)
		_, err := scope.Dial(t.Context(), at[0])
		if !errors.Is(err, iofs.ErrPermission) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%+v: %v", tt, err)
		}
		if got := scope.Connections(); len(got) != 1 || !strings.Contains(got[0].Error, tt.want) {
			t.Errorf("%+v: recorded %+v", tt, got)
		}
	}
	// The first connection that the server sees must be the one that is allowed.
	scope := tcpScope(t, Live, at, at)
	c, err := scope.Dial(t.Context(), at[0])
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.WriteString(c, "allowed")
	server, acceptErr := l.Accept()
	if err := errors.Join(err, acceptErr, c.Close()); err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	if got, _ := io.ReadAll(server); string(got) != "allowed" || scope.Connections()[0].Sent != 7 {
		t.Errorf("the server got %q; recorded %+v", got, scope.Connections())
	}
}

func TestConnectionsAreBoundedAndEndWithTheCall(t *testing.T) {
	_, at := listen(t)
	scope := tcpScope(t, Live, at, at)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var last wake.HostConn
	var err error
	for range wake.MaxConnections {
		if last, err = scope.Dial(ctx, at[0]); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := scope.Dial(ctx, at[0]); err == nil || !strings.Contains(err.Error(), "open already") {
		t.Errorf("one too many: %v", err)
	}
	last.Close()
	if last, err = scope.Dial(ctx, at[0]); err != nil {
		t.Fatalf("after one was closed: %v", err)
	}
	cancel()
	if _, err := last.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after the call: %v", err)
	}
}

func TestUntrustedServerGetsNothing(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	at := []string{server.Listener.Addr().String()}
	c, err := tcpScope(t, Live, at, at).Dial(t.Context(), at[0])
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.StartTLS(); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("StartTLS: %v", err)
	}
	if n, err := io.WriteString(c, "password"); n > 0 || err == nil {
		t.Errorf("sent %d bytes after TLS had failed: %v", n, err)
	}
}
