package s3_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/mount/httpd"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// world is a file system in memory with a server, and a client of it.
type world struct {
	*s3test.Client
	t       *testing.T
	node    *meta.Node
	meta    fs.Meta
	files   *client.Client // stands in for a mount
	stripes *client.Stripes
	keys    *accesskey.Ring
	shards  *atomic.Int64 // how many the disks hold
	ahead   *atomic.Int64 // of the clock, in ns
	server  *s3.Server
}

type disks map[fs.ServerID]fs.ShardStore

func (d disks) Server(id fs.ServerID) (fs.ShardStore, error) { return d[id], nil }

type countedDisk struct {
	fs.ShardStore
	shards *atomic.Int64
}

func (d countedDisk) Put(ctx context.Context, addr fs.ShardAddr, owner fs.Owner, data []byte) error {
	err := d.ShardStore.Put(ctx, addr, owner, data)
	if err == nil {
		d.shards.Add(1)
	}
	return err
}

func (d countedDisk) Delete(ctx context.Context, addrs []fs.ShardAddr) error {
	d.shards.Add(-int64(len(addrs)))
	return d.ShardStore.Delete(ctx, addrs)
}

type plainText struct{}

func (plainText) Seal(_ string, b []byte) ([]byte, error)   { return b, nil }
func (plainText) Unseal(_ string, b []byte) ([]byte, error) { return b, nil }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// newWorld returns a world with the bucket "bkt", whose client acts as root.
func newWorld(t *testing.T) *world {
	w := newFileSystem(t)
	w.Client = w.serve(must(net.Listen("tcp", "127.0.0.1:0")), w.session)
	w.want("200", "PUT", "bkt", "")
	return w
}

func newFileSystem(t *testing.T) *world {
	w, servers := &world{t: t, shards: new(atomic.Int64), ahead: new(atomic.Int64)}, disks{}
	for id := range fs.ServerID(3) {
		servers[id+1] = countedDisk{chunks.NewMem(id + 1), w.shards}
	}
	w.node = must(meta.Memory(meta.Options{Servers: servers, Clock: w.clock, ServerTTL: 1000 * time.Hour}))
	t.Cleanup(func() { _ = w.node.Close() })
	w.meta = w.session()
	var reports []fs.ServerStatus
	for id := range fs.ServerID(3) {
		w.propose(&fs.PutServer{Info: fs.ServerInfo{UUID: fmt.Sprint("disk", id), Domain: fmt.Sprint("host/", id)}})
		reports = append(reports, must(servers[id+1].Status(t.Context())))
	}
	w.stripes = client.NewStripes(w.meta, servers, 1)
	testkit.Until(t, "groups are formed", func() bool {
		m := must(w.meta.ReportStatus(t.Context(), reports))
		w.stripes.SetMap(m)
		return len(m.PGs) > 0
	})
	w.files = client.New(client.Options{Meta: w.meta, Stripes: w.stripes, Clock: w.clock})
	w.keys = accesskey.NewRing(w.meta, plainText{})
	return w
}

func (w *world) clock() int64     { return time.Now().UnixNano() + w.ahead.Load() }
func (w *world) session() fs.Meta { return must(w.node.OpenSession(w.t.Context(), "test")) }

func (w *world) propose(ops ...fs.Op) fs.Result {
	return must(w.meta.Propose(w.t.Context(), &fs.Tx{Ops: ops}, fs.Committed))
}

// serve starts a server, as on a node of its own, and returns a client of it that acts as root.
func (w *world) serve(l net.Listener, session func() fs.Meta) *s3test.Client {
	w.server = s3.New(s3.Options{
		Writer: session(), Reader: session(), Stripes: w.stripes, Keys: w.keys, Clock: w.clock, Domain: "s3.test",
		Log: slog.New(slog.NewTextHandler(w.t.Output(), nil)),
	})
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	server := w.server
	running.Go(func() { server.Run(ctx) })
	running.Go(func() {
		if err := httpd.Serve(ctx, l, nil, server, slog.New(slog.DiscardHandler)); err != nil {
			w.t.Error(err)
		}
	})
	key := w.addKey(accesskey.Key{AllBuckets: true})
	c := s3test.New("http://"+l.Addr().String(), key.ID, key.Secret)
	w.t.Cleanup(func() {
		c.HTTP.CloseIdleConnections()
		stop()
		running.Wait()
	})
	return c
}

func (w *world) addKey(k accesskey.Key) accesskey.Key {
	k.Name, k.GIDs = cmp.Or(k.Name, fmt.Sprint("key", rand.Uint64())), []uint32{k.UID}
	return must(w.keys.Add(w.t.Context(), k))
}

// as returns the world as the holder of a new key sees it.
func (w *world) as(k accesskey.Key) *world {
	k = w.addKey(k)
	return w.with(k.ID, k.Secret)
}

func (w *world) with(keyID, secret string) *world {
	other := *w
	other.Client = &s3test.Client{Endpoint: w.Endpoint, KeyID: keyID, Secret: secret, HTTP: w.HTTP}
	return &other
}

// outcome returns a response's status and, if there is one, the code of its error.
func outcome(res *s3test.Response) string {
	if res.Status < 400 {
		return fmt.Sprint(res.Status)
	}
	return strings.TrimSpace(fmt.Sprint(res.Status, " ", res.Text("Code")))
}

// want sends a request and checks its outcome.
func (w *world) want(want, method, target, body string, headers ...string) *s3test.Response {
	w.t.Helper()
	res, err := w.Do(w.t.Context(), method, target, []byte(body), headers...)
	if err != nil {
		w.t.Fatalf("%s %s: %v", method, target, err)
	}
	if outcome(res) != want {
		w.t.Fatalf("%s %s %q: %s, want %s\n%.600s", method, target, headers, outcome(res), want, res.Body)
	}
	return res
}

// has checks an object's content.
func (w *world) has(target, want string) *s3test.Response {
	w.t.Helper()
	res := w.want("200", "GET", target, "")
	if !bytes.Equal(res.Body, []byte(want)) {
		w.t.Fatalf("%s has %d bytes, %.50q; want %d, %.50q", target, len(res.Body), res.Body, len(want), want)
	}
	return res
}

// lists checks all keys of the bucket.
func (w *world) lists(want ...string) {
	w.t.Helper()
	if got, _, err := w.List(w.t.Context(), "bkt", url.Values{}); err != nil || !slices.Equal(got, want) {
		w.t.Fatalf("the keys are %q, want %q; %v", got, want, err)
	}
}

func (w *world) attr(path string) fs.Attr { return must(w.files.Resolve(w.t.Context(), path, false)) }

func (w *world) chmod(path string, mode uint32) {
	w.propose(&fs.SetAttr{Ino: w.attr(path).Ino, Set: fs.SetMode, Mode: mode})
}

func (w *world) write(path, content string) {
	w.t.Helper()
	if err := cmp.Or(w.files.WriteFile(w.t.Context(), &fs.Cred{}, path, []byte(content), 0o644),
		w.files.SyncAll(w.t.Context())); err != nil {
		w.t.Fatal(err)
	}
}

// watch subscribes to events, and returns a function that checks those since its last call.
func (w *world) watch(types fs.EventType) func(want ...string) {
	name := fmt.Sprint("watch", uint(types))
	w.propose(&fs.PutTrigger{Source: []byte("x"), Trigger: fs.Trigger{
		Name: name, Version: "1", On: []fs.Match{{Events: types, Globs: []string{"/**"}}},
	}})
	var seen fs.InvocationID
	return func(want ...string) {
		w.t.Helper()
		w.propose(&fs.Alloc{Inos: 1})
		must(w.meta.Status(w.t.Context())) // waits until all is applied
		var got []string
		for _, inv := range must(w.meta.Waiting(w.t.Context(), name, seen, 1000, false)) {
			got, seen = append(got, fmt.Sprint(inv.Event.Type, " ", inv.Event.Path)), inv.ID
		}
		if !slices.Equal(got, want) {
			w.t.Fatalf("the events are %q, want %q", got, want)
		}
	}
}

const allEvents = fs.EventCreate | fs.EventArrive | fs.EventClose | fs.EventRemove | fs.EventRename | fs.EventAttrib

func noise(seed byte, size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return string(b)
}
