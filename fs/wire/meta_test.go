package wire

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestEveryCall checks that the arguments and results of each fs.Meta method cross the wire
// unchanged. Methods for which the client builds them itself have their own tests.
func TestEveryCall(t *testing.T) {
	ctx := testContext(t)
	svc := newFakeService()
	_, _, s := memoryMeta(t, svc)
	fake := svc.sessions[s.Session()]
	if fake.name != "functions" {
		t.Errorf("the session is called %q", fake.name)
	}
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	own := map[string]bool{
		"Session": true, "Propose": true, "Sync": true, "Alloc": true, "Speculate": true, "Close": true, "Lock": true,
		"Walk": true, "Keys": true, // their responses must fit the request; see the conformance suite
	}
	v := reflect.ValueOf(s)
	for i := range reflect.TypeFor[fs.Meta]().NumMethod() {
		name := reflect.TypeFor[fs.Meta]().Method(i).Name
		if own[name] {
			continue
		}
		m := v.MethodByName(name)
		in := []reflect.Value{reflect.ValueOf(ctx)}
		var args []any
		for k := 1; k < m.Type().NumIn(); k++ {
			x := reflect.New(m.Type().In(k)).Elem()
			fill(r, x)
			if x.Kind() == reflect.Int {
				x.SetInt(100) // a limit
			}
			in = append(in, x)
			args = append(args, x.Interface())
		}
		fake.rets = nil
		for k := range m.Type().NumOut() - 1 {
			x := reflect.New(m.Type().Out(k)).Elem()
			fill(r, x)
			fake.rets = append(fake.rets, x.Interface())
		}
		out := m.Call(in)
		if err := out[len(out)-1]; !err.IsNil() {
			t.Errorf("%s: %v", name, err)
		}
		for k := range fake.rets {
			if got := out[k].Interface(); !reflect.DeepEqual(got, fake.rets[k]) {
				t.Errorf("%s returned\n%+v, want\n%+v", name, got, fake.rets[k])
			}
		}
		if !slices.EqualFunc(fake.args, args, func(a, b any) bool { return reflect.DeepEqual(a, b) }) {
			t.Errorf("%s was called with\n%+v, want\n%+v", name, fake.args, args)
		}
	}
	l := fs.Lock{Ino: 1, Flock: true, Owner: 2, Type: fs.LockWrite, Start: 3, End: fs.MaxSize, PID: 4}
	if err := s.Lock(ctx, l); err != nil || !reflect.DeepEqual(fake.args, []any{l}) {
		t.Errorf("lock %+v, %v", fake.args, err)
	}
}

func create(name string) *fs.Tx {
	return &fs.Tx{Time: 1, Ops: []fs.Op{&fs.Create{Parent: 1, Name: name, Ino: 2, Mode: fs.ModeRegular}}}
}

// TestSpeculationLost checks that calls on a view that the server has lost conflict, and that its
// Tx does too.
func TestSpeculationLost(t *testing.T) {
	ctx := testContext(t)
	n, c, s := memoryMeta(t, newFakeService())
	sp := s.Speculate(fs.SpeculateOptions{}) // the fake returns no view
	_, err := sp.Lookup(ctx, 1, "x")
	wantKind(t, err, fs.KindConflict)
	for range 2 {
		tx := sp.Tx()
		if len(tx.Pre) != 1 || tx.Pre[0].Kind != fs.PreVersion || tx.Pre[0].Ino != 0 {
			t.Errorf("the Tx of a lost view could succeed: %+v", tx)
		}
		n.SetFault(func(Write) Fault { return Fault{Cut: true} })
		c.main.reconnect()
	}
}

// TestProposeOnce checks that every Tx is applied exactly once and in order while the connection
// keeps breaking.
func TestProposeOnce(t *testing.T) {
	ctx := testContext(t)
	svc := newFakeService()
	net, _, s := memoryMeta(t, svc)
	r := rand.New(rand.NewPCG(testkit.Seed(t), 1))
	var mu sync.Mutex
	net.SetFault(func(w Write) Fault {
		mu.Lock()
		defer mu.Unlock()
		if w.N > preambleLen && r.IntN(20) == 0 {
			return Fault{Cut: true, CutAfter: r.IntN(w.N + 1)}
		}
		return Fault{}
	})
	var want []string
	for i := range 300 {
		tx := create(fmt.Sprint("f", i))
		res, err := s.Propose(ctx, tx, fs.Wait(i%2))
		if err != nil {
			t.Fatal(err)
		}
		if len(res.Ops) != 1 || res.Ops[0].Attr.Ino != fs.Ino(tx.Seq) {
			t.Fatalf("Tx %d returned %+v", tx.Seq, res)
		}
		want = append(want, fmt.Sprintf("%d/%d f%d", s.Session(), tx.Seq, i))
	}
	if err := s.Sync(ctx); err != nil {
		t.Fatal(err)
	}
	if got := svc.effects(); !slices.Equal(got, want) {
		t.Errorf("effects\n%v, want\n%v", got, want)
	}
}

// TestConcurrentProposals is TestProposeOnce with many goroutines. The Txs of each stay in order.
func TestConcurrentProposals(t *testing.T) {
	ctx := testContext(t)
	svc := newFakeService()
	net, _, s := memoryMeta(t, svc)
	n := 0
	var mu sync.Mutex
	net.SetFault(func(w Write) Fault {
		mu.Lock()
		defer mu.Unlock()
		n++
		return Fault{Cut: w.N > preambleLen && n%97 == 0}
	})
	var wg sync.WaitGroup
	for g := range 8 {
		wg.Go(func() {
			for i := range 100 {
				if _, err := s.Propose(ctx, create(fmt.Sprint(g, ".", i)), fs.Wait(i%2)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if err := s.Sync(ctx); err != nil {
		t.Fatal(err)
	}
	next := map[string]int{}
	for _, e := range svc.effects() {
		var g string
		var i int
		_, name, _ := strings.Cut(e, " ")
		g, rest, _ := strings.Cut(name, ".")
		fmt.Sscan(rest, &i)
		if i != next[g] {
			t.Fatalf("%s made %d after %d", g, i, next[g]-1)
		}
		next[g]++
	}
	for g := range 8 {
		if next[fmt.Sprint(g)] != 100 {
			t.Errorf("%d made %d", g, next[fmt.Sprint(g)])
		}
	}
}

// TestReplay checks that Txs that the service accepted and then lost are replayed before any other
// request, in order and with the same Seqs.
func TestReplay(t *testing.T) {
	ctx := testContext(t)
	svc := newFakeService()
	_, c, s := memoryMeta(t, svc)
	for i := range 10 {
		if _, err := s.Propose(ctx, create(fmt.Sprint("f", i)), fs.Accepted); err != nil {
			t.Fatal(err)
		}
	}
	want := svc.effects()
	svc.crash()
	if len(svc.effects()) != 0 {
		t.Fatal("the fake did not lose the uncommitted Txs")
	}
	c.main.reconnect()
	fake := svc.sessions[s.Session()]
	fake.rets = []any{fs.Attr{}}
	if _, err := s.Lookup(ctx, 1, "f0"); err != nil { // a read sees the session's own Txs
		t.Fatal(err)
	}
	if got := svc.effects(); !slices.Equal(got, want) {
		t.Errorf("after a new connection: %v, want %v", got, want)
	}

	// on the same connection: the server's Sync reports the loss, and the client replays
	if err := s.Sync(ctx); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Propose(ctx, create("g"), fs.Accepted); err != nil {
		t.Fatal(err)
	}
	want = svc.effects()
	svc.crash()
	if err := s.Sync(ctx); err != nil {
		t.Fatal(err)
	}
	if got := svc.effects(); !slices.Equal(got, want) {
		t.Errorf("after Sync: %v, want %v", got, want)
	}
	before := svc.proposed
	c.main.reconnect()
	if _, err := s.Lookup(ctx, 1, "f0"); err != nil {
		t.Fatal(err)
	}
	if svc.proposed != before {
		t.Error("committed Txs were replayed")
	}
}

// A replay comes too late for a mount: a restarted node's functions may have removed the folder of
// a new file by then.
func TestCrashTakesNothingBackFromRemoteMount(t *testing.T) {
	ctx := testContext(t)
	svc := newFakeService()
	_, c, _ := memoryMeta(t, svc)
	mount, err := c.OpenSession(ctx, fs.SessionMount.Name("host:/mnt"))
	if err != nil {
		t.Fatal(err)
	}

	if res, err := mount.Propose(ctx, create("kept"), fs.Accepted); err != nil || !res.Committed {
		t.Fatalf("%+v, %v", res, err)
	}
	want := svc.effects()
	if _, err := mount.Propose(ctx, create("relaxed"), fs.Queued); err != nil {
		t.Fatal(err)
	}

	svc.crash()
	if got := svc.effects(); !slices.Equal(got, want) {
		t.Errorf("the crash has left %v, want %v", got, want)
	}
}

// TestLossReportedToConcurrentSync covers a loss that the service reports only once per session, to
// a different, concurrent Sync.
func TestLossReportedToConcurrentSync(t *testing.T) {
	ctx := testContext(t)
	svc := newFakeService()
	_, _, s := memoryMeta(t, svc)
	if _, err := s.Propose(ctx, create("a"), fs.Accepted); err != nil {
		t.Fatal(err)
	}
	want := svc.effects()
	svc.crash()
	wantKind(t, svc.sessions[s.Session()].Sync(ctx), fs.KindUnavailable)
	if err := s.Sync(ctx); err != nil {
		t.Fatal(err)
	}
	if got := svc.effects(); !slices.Equal(got, want) {
		t.Errorf("after Sync: %v, want %v", got, want)
	}
}

// TestFailedReplayLosesLaterTxs checks that when an accepted Tx fails on replay, all Txs accepted
// after it are dropped too, and Sync reports the error.
func TestFailedReplayLosesLaterTxs(t *testing.T) {
	ctx := testContext(t)
	svc := newFakeService()
	_, _, s := memoryMeta(t, svc)
	for _, name := range []string{"a", "b", "c"} {
		if _, err := s.Propose(ctx, create(name), fs.Accepted); err != nil {
			t.Fatal(err)
		}
	}
	svc.crash()
	svc.mu.Lock()
	svc.fail = func(tx *fs.Tx) error {
		if tx.Ops[0].(*fs.Create).Name == "b" {
			return fs.E("create", fs.KindExists, "b", nil)
		}
		return nil
	}
	svc.mu.Unlock()
	wantKind(t, s.Sync(ctx), fs.KindExists)
	if got := svc.effects(); len(got) != 1 || !strings.HasSuffix(got[0], " a") {
		t.Errorf("effects %v, want a", got)
	}
	if err := s.Sync(ctx); err != nil {
		t.Errorf("the loss was reported twice: %v", err)
	}
}

// TestProposeErrors checks that a rejected Tx has no effect and loses its Seq, while one that times
// out keeps its Seq.
func TestProposeErrors(t *testing.T) {
	svc := newFakeService()
	_, c, s := memoryMeta(t, svc)
	svc.fail = func(*fs.Tx) error { return fs.E("create", fs.KindExists, "x", nil) }
	tx := create("x")
	_, err := s.Propose(testContext(t), tx, fs.Committed)
	wantKind(t, err, fs.KindExists)
	if tx.Seq != 0 {
		t.Errorf("the refused Tx keeps Seq %d", tx.Seq)
	}
	tried := make(chan struct{}, 100)
	svc.mu.Lock()
	svc.fail = func(*fs.Tx) error {
		select {
		case tried <- struct{}{}:
		default:
		}
		return fs.E("propose", fs.KindUnavailable, "", errors.New("no quorum"))
	}
	svc.mu.Unlock()
	ctx, cancel := context.WithCancel(testContext(t))
	go func() {
		<-tried
		<-tried // the client retries
		cancel()
	}()
	_, err = s.Propose(ctx, tx, fs.Committed)
	wantKind(t, err, fs.KindCanceled)
	seq := tx.Seq
	if seq == 0 {
		t.Error("the Tx has no Seq for a retry")
	}
	svc.mu.Lock()
	svc.fail = nil
	svc.mu.Unlock()
	for range 2 {
		if _, err := s.Propose(testContext(t), tx, fs.Committed); err != nil || tx.Seq != seq {
			t.Errorf("again: Seq %d, %v", tx.Seq, err)
		}
	}
	if got := svc.effects(); len(got) != 1 {
		t.Errorf("effects %v", got)
	}
	c.Close()
	_, err = s.Propose(testContext(t), create("y"), fs.Committed)
	wantKind(t, err, fs.KindUnavailable)
}

// TestConfirmsInBackground checks that unconfirmed Txs do not pile up if the caller never calls
// Sync.
func TestConfirmsInBackground(t *testing.T) {
	ctx := testContext(t)
	svc := newFakeService()
	_, _, s := memoryMeta(t, svc)
	x := s.(*metaSession)
	for i := range 3 * maxSpan {
		if _, err := s.Propose(ctx, create(fmt.Sprint(i)), fs.Accepted); err != nil {
			t.Fatal(err)
		}
		x.mu.Lock()
		if n := len(x.unconfirmed.Entries()); n > maxSpan+1 {
			t.Fatalf("%d Txs are unconfirmed", n)
		}
		x.mu.Unlock()
	}
	if err := s.Sync(ctx); err != nil {
		t.Fatal(err)
	}
	x.mu.Lock() // the background Sync may still be running
	defer x.mu.Unlock()
	if accepted, size := x.unconfirmed.Accepted(); len(x.unconfirmed.Entries()) != 0 || size != 0 || accepted != 0 {
		t.Errorf("after Sync %d Txs are unconfirmed, %d bytes", len(x.unconfirmed.Entries()), size)
	}
}

// TestAlloc checks that no ID is handed out twice, even across sessions.
func TestAlloc(t *testing.T) {
	ctx := testContext(t)
	_, c, a := memoryMeta(t, newFakeService())
	b, err := c.OpenSession(ctx, "b")
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	seen := map[fs.Ino]bool{}
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			s := []fs.Meta{a, b}[i%2]
			for range 3000 {
				ino, stripe, err := s.Alloc(ctx)
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				if seen[ino] || stripe != fs.StripeID(ino)+1000 {
					t.Errorf("inode %d stripe %d", ino, stripe)
				}
				seen[ino] = true
				mu.Unlock()
			}
		})
	}
	wg.Wait()
}

// TestSessionClaim checks that only the client that opened a session can use it, on any connection,
// and that it survives a server restart if the service is an Attacher.
func TestSessionClaim(t *testing.T) {
	ctx := testContext(t)
	svc := newFakeService()
	net, c, s := memoryMeta(t, svc)
	svc.sessions[s.Session()].rets = []any{fs.Attr{}}
	thief := &metaSession{c: c, id: s.Session()}
	thief.prefix = prefix(thief.id, make([]byte, tokenLen), 0)
	_, err := thief.GetAttr(ctx, 1)
	wantKind(t, err, fs.KindStale)
	c.main.reconnect()
	if _, err := s.GetAttr(ctx, 1); err != nil {
		t.Error(err)
	}
	for name, retry := range map[string]fs.MetaService{"plain": svc, "attacher": attaching{svc}} {
		l, err := net.Listen(name)
		if err != nil {
			t.Fatal(err)
		}
		serveOn(t, l, ServerOptions{SessionKey: []byte("key")}, func(s *Server) { s.ServeMeta(retry) })
		other := NewMetaClient(quick(net.Dial), name)
		defer other.Close()
		moved := &metaSession{c: other, id: s.Session(), prefix: s.(*metaSession).prefix}
		_, err = moved.GetAttr(ctx, 1)
		if name == "plain" {
			wantKind(t, err, fs.KindStale)
			continue
		}
		if err != nil {
			t.Error(err)
		}
		thief.c = other
		if _, err := moved.GetAttr(ctx, 1); err != nil || svc.attached != 1 {
			t.Errorf("attached %d times, %v", svc.attached, err)
		}
		_, err = thief.GetAttr(ctx, 1)
		wantKind(t, err, fs.KindStale)
	}
	if err := s.Close(ctx); err != nil {
		t.Fatal(err)
	}
	_, err = s.GetAttr(ctx, 1)
	wantKind(t, err, fs.KindStale)
}

// TestLongPolls checks that long polls do not block other calls, end when their callers cancel, and
// do not delay the server's Close.
func TestLongPolls(t *testing.T) {
	svc := newFakeService()
	m := NewMemory()
	l, err := m.Listen("meta")
	if err != nil {
		t.Fatal(err)
	}
	srv := NewServer(ServerOptions{})
	srv.ServeMeta(svc)
	go srv.Serve(l)
	o := quick(m.Dial)
	o.MaxInFlight = 4
	c := NewMetaClient(o, "meta")
	defer c.Close()
	s, err := c.OpenSession(testContext(t), "")
	if err != nil {
		t.Fatal(err)
	}
	fake := svc.sessions[s.Session()]
	fake.gate = make(chan struct{})
	fake.rets = []any{fs.Attr{}}

	ctx, cancel := context.WithCancel(testContext(t))
	locked := make(chan error, 1)
	go func() { locked <- s.Lock(ctx, fs.Lock{Ino: 1, Type: fs.LockWrite, Wait: true}) }()
	<-fake.gate
	cancel()
	wantKind(t, <-locked, fs.KindInterrupted)

	ended := make(chan error, 4)
	for range 4 {
		go func() {
			_, _, err := s.Changes(testContext(t), 1)
			ended <- err
		}()
		<-fake.gate
	}
	// succeeds although the poll connection is at its limit
	if _, err := s.GetAttr(testContext(t), 1); err != nil {
		t.Error(err)
	}
	if err := srv.Close(testContext(t)); err != nil {
		t.Errorf("close: %v", err)
	}
	for range 4 {
		wantKind(t, <-ended, fs.KindUnavailable)
	}
}

// TestFollowsRedirects checks that the client turns to the leader that an error names, or to
// another node if it does not know that address.
func TestFollowsRedirects(t *testing.T) {
	ctx := testContext(t)
	m := NewMemory()
	svc := newFakeService()
	follower := newFakeService()
	follower.down = fs.E("metadata", fs.KindNotLeader, "c", nil)
	for addr, s := range map[string]*fakeService{"a": follower, "b": follower, "c": svc} {
		l, err := m.Listen(addr)
		if err != nil {
			t.Fatal(err)
		}
		serveOn(t, l, ServerOptions{SessionKey: []byte("key")}, func(srv *Server) { srv.ServeMeta(attaching{s}) })
	}
	for _, leader := range []string{"c", "unknown"} {
		follower.down = fs.E("metadata", fs.KindNotLeader, leader, nil)
		c := NewMetaClient(quick(m.Dial), "down", "a", "b", "c")
		defer c.Close()
		var s fs.Meta
		testkit.Until(t, "a session", func() (ok bool) {
			var err error
			s, err = c.OpenSession(ctx, "")
			return err == nil
		})
		if _, err := s.Propose(ctx, create(leader), fs.Committed); err != nil {
			t.Error(err)
		}
	}
	if got := svc.effects(); len(got) != 2 {
		t.Errorf("effects %v", got)
	}
}

// TestBigExtents checks that extents that exceed one reply arrive in several, all from the same
// version of the file.
func TestBigExtents(t *testing.T) {
	ctx := testContext(t)
	svc := newFakeService()
	_, _, s := memoryMeta(t, svc)
	fake := svc.sessions[s.Session()]
	all := make([]fs.Extent, 3000)
	for i := range all {
		all[i] = fs.Extent{Off: int64(i) << 13, Len: 1 << 13, Inline: make([]byte, 1<<13)}
		all[i].Inline[0] = byte(i)
	}
	big := &bigExtents{fakeMeta: fake, all: all}
	srv := NewServer(ServerOptions{})
	m := NewMemory()
	l, _ := m.Listen("big")
	srv.ServeMeta(oneSession{big})
	go srv.Serve(l)
	defer srv.Close(ctx)
	c := NewMetaClient(ClientOptions{Dial: m.Dial}, "big")
	defer c.Close()
	s, err := c.OpenSession(ctx, "")
	if err != nil {
		t.Fatal(err)
	}
	_, got, err := s.Extents(ctx, 1, 0, fs.MaxSize)
	if err != nil {
		t.Fatal(err)
	}
	same := func(a, b fs.Extent) bool { return a.Off == b.Off && a.Len == b.Len && bytes.Equal(a.Inline, b.Inline) }
	if !slices.EqualFunc(got, all, same) {
		t.Errorf("%d extents, want %d", len(got), len(all))
	}
	if big.calls < 3 {
		t.Errorf("it took %d calls", big.calls)
	}
}

type oneSession struct{ m fs.Meta }

func (o oneSession) OpenSession(context.Context, string) (fs.Meta, error) { return o.m, nil }

// bigExtents has a file that changes during the first two calls.
type bigExtents struct {
	*fakeMeta
	all   []fs.Extent
	calls int
}

func (b *bigExtents) Extents(_ context.Context, _ fs.Ino, off, n int64) (fs.Attr, []fs.Extent, error) {
	b.calls++
	i := int(off >> 13)
	return fs.Attr{Version: fs.Version(min(b.calls, 2))}, b.all[i:], nil
}
