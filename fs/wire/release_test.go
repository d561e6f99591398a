package wire

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestThisRelease(t *testing.T) {
	if !strings.HasPrefix(ReleaseVersion, strings.TrimSuffix(ThisRelease().String(), "0")) {
		t.Errorf("connections would state release %v for version %s", ThisRelease(), ReleaseVersion)
	}
}

// stating is one end of a connection, whose preamble has another byte for the release.
type stating struct {
	net.Conn
	release Release
	sent    atomic.Bool
}

func (c *stating) Write(p []byte) (int, error) {
	if !c.sent.Swap(true) {
		p = append(p[:preambleLen-1:preambleLen-1], byte(c.release))
	}
	return c.Conn.Write(p)
}

// pipeTo returns a Dialer whose connections s serves, after wrap has changed its ends.
func pipeTo(t *testing.T, s *Server, wrap func(net.Conn) net.Conn) Dialer {
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	return func(context.Context, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go s.ServeConn(wrap(theirs))
		return ours, nil
	}
}

type adminCalls map[string]func(context.Context, []byte) ([]byte, error)

func responding(response string, err error) func(context.Context, []byte) ([]byte, error) {
	return func(context.Context, []byte) ([]byte, error) { return []byte(response), err }
}

// nodeOf returns a Dialer for a node that states a release, and has some administration calls.
func nodeOf(t *testing.T, release Release, calls adminCalls) Dialer {
	s := NewServer(ServerOptions{})
	s.Handle("ping", responding("", nil))
	for name, f := range calls {
		s.Handle(name, f)
	}
	return pipeTo(t, s, func(nc net.Conn) net.Conn { return &stating{Conn: nc, release: release} })
}

func ping(t *testing.T, dial Dialer) error {
	a := NewAdmin(quick(dial), "node")
	defer a.Close()
	_, err := a.Call(testContext(t), "ping", nil)
	return err
}

func wantRefusal(t *testing.T, err error, want ReleaseError) {
	t.Helper()
	if got, ok := errors.AsType[*ReleaseError](err); !ok || *got != want {
		t.Fatalf("got %v, want %v", err, &want)
	}
	for _, part := range []string{want.Node.String(), want.Caller.String(), "upgrade them together"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q lacks %q", err, part)
		}
	}
}

func TestCallerRefusesDistantRelease(t *testing.T) {
	this := ThisRelease()
	for _, release := range []Release{this, this + 1} {
		if err := ping(t, nodeOf(t, release, nil)); err != nil {
			t.Errorf("a node of %v: %v", release, err)
		}
	}
	for _, release := range []Release{this - 2, this + 2} {
		wantRefusal(t, ping(t, nodeOf(t, release, nil)), ReleaseError{Node: release, Caller: this})
	}
}

// greet sends a preamble, and returns the response.
func greet(t *testing.T, dial Dialer, class Class, release Release) preamble {
	nc, err := dial(testContext(t), "node")
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	b := preamble{version: version, class: class, release: release}.bytes()
	if _, err := nc.Write(b[:]); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(nc, b[:]); err != nil {
		t.Fatal(err)
	}
	p, err := parsePreamble(b)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestNodeRefusesDistantRelease(t *testing.T) {
	this := ThisRelease()
	s := NewServer(ServerOptions{})
	s.Handle("ping", responding("", nil))
	dial := pipeTo(t, s, func(nc net.Conn) net.Conn { return nc })
	for release, want := range map[Release]status{
		0: statusOK, this: statusOK, this + 1: statusOK, this - 2: statusVersion, this + 2: statusVersion,
	} {
		if p := greet(t, dial, Administration, release); p.status != want || p.release != this {
			t.Errorf("the response to release %d is %+v", release, p)
		}
	}
}

// silentNodes are what nodes without a stated release serve, and whether they must be refused.
var silentNodes = map[string]struct {
	calls   adminCalls
	refused bool
}{
	"0.10.0": {calls: adminCalls{
		"node.report": responding(`{"release":"0.10.0-dev"}`, nil),
	}},
	"0.10.0, starting": {calls: adminCalls{
		"node.report":          responding(`{"starting":true}`, nil),
		"trigger.dismiss-file": responding("", fs.KindUnavailable),
	}},
	"any, for a mount": {calls: adminCalls{
		"node.report": responding("", fs.KindPermission),
	}},
	"0.9.0": {refused: true, calls: adminCalls{
		"node.report": responding(`{"id":"a"}`, nil),
	}},
	"0.9.0, starting": {refused: true, calls: adminCalls{
		"node.report": responding(`{"starting":true}`, nil),
	}},
	"0.2.0": {refused: true},
}

func TestCallerChecksSilentNode(t *testing.T) {
	for name, node := range silentNodes {
		t.Run(name, func(t *testing.T) {
			err := ping(t, nodeOf(t, 0, node.calls))
			if node.refused {
				wantRefusal(t, err, ReleaseError{Node: EarlierReleases, Caller: ThisRelease()})
			} else if err != nil {
				t.Error(err)
			}
		})
	}
}

// listedNode is the connection of a node, whose address a test sets.
type listedNode struct {
	net.Conn
	addr *atomic.Value
}

func (listedNode) Role() Role         { return Owner }
func (c listedNode) NodeAddr() string { return c.addr.Load().(string) }

// silentCallerOf returns the Dialer of a silent node for a server that calls it back at callBack.
func silentCallerOf(t *testing.T, callBack Dialer, addr *atomic.Value) Dialer {
	s := NewServer(ServerOptions{Dial: callBack})
	s.ServeMeta(newFakeService())
	s.ServeShards(oneServer{1, newFakeStore()})
	raft := NewRaftLayer(nil, "node")
	t.Cleanup(func() { _ = raft.Close() })
	s.ServeRaft(raft)
	dial := pipeTo(t, s, func(nc net.Conn) net.Conn { return listedNode{nc, addr} })
	return func(ctx context.Context, to string) (net.Conn, error) {
		nc, err := dial(ctx, to)
		return &stating{Conn: nc}, err
	}
}

// shardGetter returns a function that asks for a shard that does not exist.
func shardGetter(t *testing.T, dial Dialer) func() error {
	servers := NewServers(quick(dial), []fs.ServerInfo{{ID: 1, Addr: "node"}})
	t.Cleanup(servers.Close)
	store, err := servers.Server(1)
	if err != nil {
		t.Fatal(err)
	}
	return func() error { return store.Get(testContext(t), fs.ShardAddr{Stripe: 1}, 0, make([]byte, 1)) }
}

func TestNodeCallsSilentNodeBack(t *testing.T) {
	for name, node := range silentNodes {
		t.Run(name, func(t *testing.T) {
			var addr atomic.Value
			addr.Store("caller")
			dial := silentCallerOf(t, nodeOf(t, 0, node.calls), &addr)

			if p := greet(t, dial, Raft, 0); (p.status != statusOK) != node.refused {
				t.Errorf("raft gets the status %d", p.status)
			}
			meta := NewMetaClient(quick(dial), "node")
			defer meta.Close()
			_, opening := meta.OpenSession(testContext(t), "node")
			reading := shardGetter(t, dial)()
			if !node.refused {
				if opening != nil {
					t.Error(opening)
				}
				wantKind(t, reading, fs.KindNotFound)
				return
			}
			wantKind(t, opening, fs.KindUnsupported)
			wantKind(t, reading, fs.KindUnavailable)
			if !strings.Contains(opening.Error(), "upgrade them together") {
				t.Error(opening)
			}
		})
	}
}

func TestJoiningNodeIsCalledBackOnceItHasAnAddress(t *testing.T) {
	var addr atomic.Value
	addr.Store("")
	get := shardGetter(t, silentCallerOf(t, nodeOf(t, 0, silentNodes["0.9.0, starting"].calls), &addr))
	wantKind(t, get(), fs.KindNotFound)
	addr.Store("caller")
	wantKind(t, get(), fs.KindUnsupported)
}

func TestUnreachableSilentNodeIsServed(t *testing.T) {
	var addr atomic.Value
	addr.Store("a former address")
	nobody := func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
	wantKind(t, shardGetter(t, silentCallerOf(t, nobody, &addr))(), fs.KindNotFound)
}
