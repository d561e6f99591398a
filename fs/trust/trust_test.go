package trust

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

// testNode serves metadata and admission on a loopback TCP address.
type testNode struct {
	*Authority
	addr    string
	at      atomic.Int64 // its clock, in seconds
	service *meta.Node
}

func startNode(t *testing.T, dir string) *testNode {
	t.Helper()
	service, err := meta.Memory(meta.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := service.Close(); err != nil {
			t.Error(err)
		}
	})
	return startNodeOf(t, dir, service)
}

func startNodeOf(t *testing.T, dir string, service *meta.Node) *testNode {
	t.Helper()
	n := &testNode{service: service}
	n.at.Store(time.Now().Unix())
	data, err := disk.OpenReal(dir)
	if err != nil {
		t.Fatal(err)
	}
	if n.Authority, err = Open(data, NewID(), []byte("key"),
		func() time.Time { return time.Unix(n.at.Load(), 0) }); err != nil {
		t.Fatal(err)
	}
	session, err := service.OpenSession(t.Context(), "node")
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Use(t.Context(), session); err != nil {
		t.Fatal(err)
	}
	s := wire.NewServer(wire.ServerOptions{Log: slog.New(slog.DiscardHandler)})
	s.ServeMeta(service)
	s.Handle(wire.Admission, func(ctx context.Context, b []byte) ([]byte, error) {
		return serveAdmission(ctx, n.Authority, b)
	})
	s.Handle("secret", func(context.Context, []byte) ([]byte, error) { return []byte("result"), nil })
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n.addr = l.Addr().String()
	// returns ErrServerClosed after the cleanup below
	go func() { _ = s.Serve(n.Listener(l)) }()
	t.Cleanup(func() {
		if err := s.Close(t.Context()); err != nil && t.Context().Err() == nil {
			t.Error(err)
		}
		if err := data.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// serveAdmission handles an admission request as a node does.
func serveAdmission(ctx context.Context, a *Authority, req []byte) ([]byte, error) {
	var q Request
	if err := json.Unmarshal(req, &q); err != nil {
		return nil, err
	}
	cert, err := a.Admit(ctx, q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(cert)
}

func (n *testNode) token(t *testing.T) string {
	t.Helper()
	text, _, err := n.Token(t.Context(), fs.MountMember, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func (n *testNode) members(t *testing.T) []Member {
	t.Helper()
	list, err := n.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// use makes the calls that a mount makes, and returns the first error.
func use(t *testing.T, dial wire.Dialer, addr string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c := wire.NewMetaClient(wire.ClientOptions{Dial: dial}, addr)
	defer c.Close()
	s, err := c.OpenSession(ctx, "test")
	if err != nil {
		return err
	}
	_, err = s.GetAttr(ctx, fs.RootIno)
	return err
}

func TestTokens(t *testing.T) {
	dir := t.TempDir()
	n, other := startNode(t, dir), startNode(t, t.TempDir())
	used, revoked, expired := n.token(t), n.token(t), n.token(t)
	if _, err := Join(t.Context(), t.TempDir(), n.addr, used, "first"); err != nil {
		t.Fatal(err)
	}
	for _, m := range n.members(t) {
		if strings.Contains(revoked, m.ID) {
			if err := n.Revoke(t.Context(), m.ID); err != nil {
				t.Fatal(err)
			}
		}
	}
	good := n.token(t)
	for _, test := range []struct {
		name, token, addr, want string
		later                   time.Duration
	}{
		{name: "used", token: used, want: "already used by first"},
		{name: "revoked", token: revoked, want: "not known"},
		{name: "expired", token: expired, want: "expired at", later: 2 * time.Hour},
		{name: "on a clock that was reset", token: expired, want: "set that clock", later: -1000 * time.Hour},
		{name: "cut off", token: good[:len(good)-3], want: "3 of its 92 characters are missing"},
		{
			name: "without the first part", token: strings.TrimPrefix(good, "wakefs1."),
			want: "the prefix \"wakefs1.\" is missing",
		},
		{name: "without the first letter", token: good[1:], want: "the prefix \"wakefs1.\" is missing"},
		{name: "over two lines", token: good[:60] + "\n" + good[60:], want: "line break after \"" + good[52:60]},
		{name: "as in the manual", token: "wakefs1.…", want: "invalid character '…'"},
		{name: "two", token: good + good, want: "it has 92 characters too many"},
		{name: "of a newer release", token: "wakefs2" + good[7:], want: "begins with \"wakefs2.\""},
		{name: "empty", token: " ", want: "it is empty"},
		{name: "no token", token: "hello", want: "invalid token: a token begins with \"wakefs1.\""},
		{name: "of another system", token: other.token(t), want: "another file system"},
		{name: "good", token: " '" + good + "'\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			n.at.Add(int64(test.later / time.Second))
			defer n.at.Add(-int64(test.later / time.Second))
			state := filepath.Join(t.TempDir(), "state")
			id, err := Join(t.Context(), state, n.addr, test.token, "box")
			if test.want != "" {
				if err == nil || !strings.Contains(err.Error(), test.want) {
					t.Errorf("%v, want %q", err, test.want)
				}
				if left, _ := filepath.Glob(filepath.Join(state, "*")); len(left) > 0 {
					t.Errorf("the failed join left %v", left)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if err := use(t, id.Dial, n.addr); err != nil {
				t.Error(err)
			}
			if _, err := Join(t.Context(), state, n.addr, test.token, "box"); err != nil {
				t.Errorf("the same machine with the same token: %v", err)
			}
			if id, err = Known(t.Context(), state, n.addr); err != nil {
				t.Fatal(err)
			}
			if err := use(t, id.Dial, n.addr); err != nil {
				t.Errorf("without a token: %v", err)
			}
			if _, err := Known(t.Context(), state, other.addr); fs.KindOf(err) != fs.KindPermission {
				t.Errorf("at another system: %v", err)
			}
			if st, err := os.Stat(path(state, id.authority)); err != nil || st.Mode().Perm() != 0o600 {
				t.Errorf("the identity's file: %v, %v", st, err)
			}
		})
	}

	again := startNodeOf(t, dir, n.service) // after a restart
	if got, want := len(again.members(t)), len(n.members(t)); got != want || got == 0 {
		t.Errorf("%d members after a restart, want %d", got, want)
	}
}

// TestRoles checks what each kind of peer may do. The node enforces every refusal; it does not rely
// on the client.
func TestRoles(t *testing.T) {
	n := startNode(t, t.TempDir())
	id, err := Join(t.Context(), t.TempDir(), n.addr, n.token(t), "box")
	if err != nil {
		t.Fatal(err)
	}
	anonymous := &Identity{authority: id.authority}
	plain := wire.NetDialer(nil)
	ask := func(dial wire.Dialer, addr string) error {
		a := wire.NewAdmin(wire.ClientOptions{Dial: dial}, addr)
		defer a.Close()
		_, err := a.Call(t.Context(), "secret", nil)
		return err
	}
	propose := func(op fs.Op) error {
		t.Helper()
		c := wire.NewMetaClient(wire.ClientOptions{Dial: id.Dial}, n.addr)
		defer c.Close()
		s, err := c.OpenSession(t.Context(), "test")
		if err != nil {
			return err
		}
		if c, ok := op.(*fs.Create); ok {
			if c.Ino, _, err = s.Alloc(t.Context()); err != nil {
				return err
			}
		}
		_, err = s.Propose(t.Context(), &fs.Tx{Time: 1, Ops: []fs.Op{op}}, fs.Committed)
		return err
	}
	ok := fs.KindLast
	for _, test := range []struct {
		name string
		err  error
		want fs.Kind
	}{
		{"a mount uses files", use(t, id.Dial, n.addr), ok},
		{"a mount makes a folder", propose(&fs.Create{Parent: fs.RootIno, Name: "d", Mode: fs.ModeDir | 0o755}), ok},
		{"a mount registers a disk", propose(&fs.PutServer{Info: fs.ServerInfo{UUID: "x"}}), fs.KindPermission},
		{"a mount drops a function", propose(&fs.DropTrigger{Name: "x"}), fs.KindPermission},
		{"a mount administers", ask(id.Dial, n.addr), fs.KindPermission},
		{"an unadmitted peer uses files", use(t, anonymous.Dial, n.addr), fs.KindPermission},
		{"an unadmitted peer administers", ask(anonymous.Dial, n.addr), fs.KindPermission},
		{"without TLS", use(t, plain, n.addr), fs.KindUnavailable},
		{"without TLS, administers", ask(plain, n.addr), fs.KindUnavailable},
	} {
		if fs.KindOf(test.err) != test.want {
			t.Errorf("%s: %v", test.name, test.err)
		}
	}
	for _, m := range n.members(t) {
		if err := n.Revoke(t.Context(), m.ID); err != nil {
			t.Fatal(err)
		}
	}
	if err := use(t, id.Dial, n.addr); fs.KindOf(err) != fs.KindPermission {
		t.Errorf("a revoked machine: %v", err)
	}
}

// TestUnadmittedPeersAreLimited checks that peers that send too much, garbage or nothing do not
// affect members.
func TestUnadmittedPeersAreLimited(t *testing.T) {
	n := startNode(t, t.TempDir())
	id, err := Join(t.Context(), t.TempDir(), n.addr, n.token(t), "box")
	if err != nil {
		t.Fatal(err)
	}
	anonymous := &Identity{authority: id.authority}
	big := wire.NewAdmin(wire.ClientOptions{Dial: anonymous.Dial}, n.addr)
	defer big.Close()
	if _, err := big.Call(t.Context(), wire.Admission, make([]byte, 1<<20)); err == nil {
		t.Error("a 1 MiB request from an unadmitted peer was accepted")
	}
	for _, say := range []string{"GET / HTTP/1.1\r\n\r\n", "\x16\x03\x01\xff\xff", ""} {
		nc, err := net.Dial("tcp", n.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if _, err := nc.Write([]byte(say)); err != nil {
			t.Error(err)
		}
	}
	if err := use(t, id.Dial, n.addr); err != nil {
		t.Errorf("a member, while unadmitted peers are connected: %v", err)
	}
}

// TestNodeJoin checks that a node that joins receives the authority, so that it can admit others
// and existing members trust it.
func TestNodeJoin(t *testing.T) {
	first := startNode(t, t.TempDir())
	mount, err := Join(t.Context(), t.TempDir(), first.addr, first.token(t), "pc")
	if err != nil {
		t.Fatal(err)
	}
	text, m, err := first.Token(t.Context(), fs.NodeMember, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Join(t.Context(), t.TempDir(), first.addr, text, "pc"); fs.KindOf(err) != fs.KindPermission {
		t.Errorf("a mount with a node's token: %v", err)
	}
	data, err := disk.OpenReal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer data.Close()
	if _, err := JoinNode(t.Context(), data, first.addr, first.token(t), "box2",
		nothing); fs.KindOf(err) != fs.KindPermission {
		t.Errorf("a node with a mount's token: %v", err)
	}
	id, err := JoinNode(t.Context(), data, first.addr, text, "box2", nothing)
	if err != nil || id != m.ID {
		t.Fatalf("joined as %q, want %q: %v", id, m.ID, err)
	}
	second := startNodeOf(t, data.Dir(), first.service)
	late := first.token(t)
	// it now knows the token, but will not know that it was used
	if err := second.Refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	newcomer, err := Join(t.Context(), t.TempDir(), first.addr, late, "pc3")
	if err != nil {
		t.Fatal(err)
	}
	if err := use(t, newcomer.Dial, second.addr); err != nil {
		t.Errorf("a member that has just joined, at another node: %v", err)
	}
	own, err := Open(data, id, nil, time.Now)
	if err != nil {
		t.Fatal(err)
	}
	for _, addr := range []string{first.addr, second.addr} {
		if err := use(t, mount.Dial, addr); err != nil {
			t.Errorf("a mount at %s: %v", addr, err)
		}
		a := wire.NewAdmin(wire.ClientOptions{Dial: own.Identity().Dial}, addr)
		if _, err := a.Call(t.Context(), "secret", nil); err != nil {
			t.Errorf("a node administers %s: %v", addr, err)
		}
		a.Close()
	}
	if _, err := Join(t.Context(), t.TempDir(), second.addr, second.token(t), "pc2"); err != nil {
		t.Errorf("the new node cannot admit a machine: %v", err)
	}
	if err := first.Revoke(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	if err := use(t, own.Identity().Dial, first.addr); fs.KindOf(err) != fs.KindPermission {
		t.Errorf("a revoked node: %v", err)
	}
}

func nothing() error { return nil }

// TestFencing checks that after a node starts a new generation, it and the others refuse each
// other, the others learn that they are fenced, and a node that joins it later is trusted.
func TestFencing(t *testing.T) {
	const system = "0123456789abcdef"
	first := startNode(t, t.TempDir())
	join := func(at *testNode, dir string) disk.FS {
		t.Helper()
		data, err := disk.OpenReal(dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = data.Close() })
		text, _, err := at.Token(t.Context(), fs.NodeMember, time.Hour)
		if err == nil {
			_, err = JoinNode(t.Context(), data, at.addr, text, "box", nothing)
		}
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	alone := t.TempDir()
	if err := NewGeneration(join(first, alone)); err != nil {
		t.Fatal(err)
	}
	second := startNodeOf(t, alone, first.service)
	if err := use(t, second.Identity().Dial, first.addr); fs.KindOf(err) != fs.KindUnavailable {
		t.Errorf("connecting to a fenced node: %v", err)
	}
	select {
	case at := <-second.Fenced():
		t.Errorf("the newer node was fenced by %s", at)
	default:
	}
	if at, _, err := Successor(t.Context(), second.dir, system, []string{first.addr}); at != "" || err != nil {
		t.Errorf("the newer node counts as superseded: %q, %v", at, err)
	}
	if err := use(t, first.Identity().Dial, second.addr); fs.KindOf(err) != fs.KindUnavailable {
		t.Errorf("connecting from a fenced node: %v", err)
	}
	select {
	case at := <-first.Fenced():
		if at != second.addr {
			t.Errorf("fenced by the wrong node, %s", at)
		}
	default:
		t.Error("the old node did not learn that it is fenced")
	}
	if err := first.write(); err != nil {
		t.Fatal(err)
	}
	if at, _, err := Successor(t.Context(), first.dir, system, []string{"127.0.0.1:1", second.addr}); at != second.addr ||
		err != nil {
		t.Errorf("superseded by %q, %v", at, err)
	}
	third := startNodeOf(t, join(second, t.TempDir()).(*disk.Real).Dir(), first.service)
	if _, err := first.registry().Propose(t.Context(),
		&fs.Tx{Ops: []fs.Op{&fs.PutMember{Member: fs.Member{ID: third.node, Role: fs.NodeMember, Joined: 1, Epoch: 1}}}},
		fs.Committed); err != nil {
		t.Fatal(err)
	}
	if err := use(t, third.Identity().Dial, second.addr); err != nil {
		t.Errorf("a node that joined later: %v", err)
	}

	restored := startNode(t, t.TempDir()) // it has another authority
	if at, _, err := Successor(t.Context(), first.dir, system, []string{restored.addr}); at != "" || err != nil {
		t.Errorf("superseded by another file system: %q, %v", at, err)
	}
	if err := restored.IssueCertificate(system); err != nil {
		t.Fatal(err)
	}
	if at, _, err := Successor(t.Context(), first.dir, system, []string{restored.addr}); at != restored.addr || err != nil {
		t.Errorf("superseded by %q, %v", at, err)
	}
	for of, want := range map[fs.SystemID]string{system: restored.addr, "another": ""} {
		if at := FindRunning(t.Context(), of, []string{restored.addr}); at != want {
			t.Errorf("running node of file system %s: got %q", of, at)
		}
	}
}
