package deploy

import (
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"os"
	"path"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
	"github.com/wakefs/wakefs/triggers/worker"
)

// This file has those parts of the cluster in the tests of package dispatch that a Deployer needs.
// No package can hold them for both: it would import dispatch, whose own tests import it.

func TestMain(m *testing.M) {
	worker.Main()
	os.Exit(m.Run())
}

// cluster is an in-memory file system with a dispatcher.
type cluster struct {
	t     *testing.T
	home  fs.MetaService
	meta  fs.Meta // the session that produces events
	files *client.Client
	o     dispatch.Options
	d     *dispatch.Dispatcher
	out   *calllog.Log
	stop  func()
}

type servers map[fs.ServerID]fs.ShardStore

func (s servers) Server(id fs.ServerID) (fs.ShardStore, error) {
	if st, ok := s[id]; ok {
		return st, nil
	}
	return nil, fs.E("chunk server", fs.KindUnavailable, "", nil)
}

func (c *cluster) clock() int64 { return time.Now().UnixNano() }

func newCluster(t *testing.T) *cluster {
	t.Helper()
	pool := worker.NewPool(worker.Options{})
	t.Cleanup(func() { _ = pool.Close() })
	return newClusterWith(t, pool)
}

func newClusterWith(t *testing.T, pool run.Pool) *cluster {
	t.Helper()
	c := &cluster{t: t}
	all := servers{}
	n, err := meta.Memory(meta.Options{Servers: all, Clock: c.clock})
	must(t, err)
	t.Cleanup(func() { _ = n.Close() })
	c.home = n
	c.meta, err = n.OpenSession(t.Context(), "test")
	must(t, err)
	all[1] = chunks.NewMem(1)
	c.do(&fs.PutServer{Info: fs.ServerInfo{UUID: "memory", Domain: "memory"}})
	st, err := all[1].Status(t.Context())
	must(t, err)
	_, err = c.meta.ReportStatus(t.Context(), []fs.ServerStatus{st})
	must(t, err)
	stripes := client.NewStripes(c.meta, all, 1)
	c.files = client.New(client.Options{Meta: c.meta, Stripes: stripes, Clock: c.clock})
	runs, err := n.OpenSession(t.Context(), "functions")
	must(t, err)
	feed, err := n.OpenSession(t.Context(), "logs")
	must(t, err)
	c.out, err = calllog.OpenLog("")
	must(t, err)
	c.o = dispatch.Options{
		Options: run.Options{Meta: runs, Stripes: stripes, Pool: pool, Clock: c.clock, Workers: 4},
		Output:  c.out, Feed: feed,
	}
	c.d = dispatch.NewDispatcher(c.o)
	return c
}

func (c *cluster) view() Dispatcher { return dispatch.DeployerView{Dispatcher: c.d} }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (c *cluster) run() {
	ctx, cancel := context.WithCancel(context.Background())
	var err error
	ended := make(chan struct{})
	go func() {
		err = c.d.Run(ctx)
		close(ended)
	}()
	c.stop = func() {
		cancel()
		<-ended
		must(c.t, err)
	}
	c.t.Cleanup(func() {
		cancel()
		<-ended
	})
}

func (c *cluster) do(ops ...fs.Op) {
	c.t.Helper()
	_, err := c.meta.Propose(c.t.Context(), &fs.Tx{Time: c.clock(), Ops: ops}, fs.Committed)
	must(c.t, err)
}

func (c *cluster) write(name, content string) {
	c.t.Helper()
	_, err := c.files.MkdirAll(c.t.Context(), &fs.Cred{}, path.Dir(name), 0o755)
	must(c.t, err)
	must(c.t, c.files.WriteFile(c.t.Context(), &fs.Cred{}, name, []byte(content), 0o644))
}

func (c *cluster) stats(name string) fs.TriggerStats {
	c.t.Helper()
	list, err := c.meta.Triggers(c.t.Context())
	must(c.t, err)
	for _, t := range list {
		if t.Name == name {
			return t.Stats
		}
	}
	return fs.TriggerStats{}
}

// until waits until check succeeds.
func (c *cluster) until(what string, check func() error) {
	c.t.Helper()
	testkit.Eventually(c.t, what, func() error {
		err := check()
		if err != nil {
			entries, _ := c.out.Since(0, func(*funcapi.Entry) bool { return true })
			err = fmt.Errorf("%w\nthe log: %+v", err, entries[max(0, len(entries)-5):])
		}
		return err
	})
}

func (c *cluster) ended(name string, n uint64) func() error {
	return func() error {
		if s := c.stats(name); s.Done+s.Dead != n || s.Backlog != 0 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}
}

const handle = `package main

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

var fail = errors.New("no")

func Handle(c *wake.Context, e wake.Event) error { return nil }

func HandleBatch(c *wake.Context, events []wake.Event) error {
	if c.Exists("/forbidden") {
		return fail
	}
	return nil
}
`

// keepAlive keeps the sessions open while virtual time passes.
func (c *cluster) keepAlive() {
	for _, s := range []fs.Meta{c.meta, c.o.Meta, c.o.Feed} {
		go func() {
			for fs.Sleep(c.t.Context(), 5*time.Second) == nil {
				// a lost session fails the test elsewhere
				_ = client.KeepSessionAlive(c.t.Context(), s)
			}
		}()
	}
}

// recordingPool lets every call succeed without running it, so it works in virtual time.
type recordingPool struct{}

func (*recordingPool) InvokeBatch(
	context.Context, *script.Program, []wake.Event, int, wake.Budget, wake.Host,
) (worker.Outcome, error) {
	return worker.Outcome{Result: worker.Succeeded}, nil
}

func (*recordingPool) Load(context.Context, *script.Program) (worker.Outcome, error) {
	return worker.Outcome{Result: worker.Succeeded}, nil
}

func (*recordingPool) Warm() {}

// A writer plays a mount that has a file open for writing.
type writer struct {
	c    *cluster
	ino  fs.Ino
	size int64
}

// open opens a file for writing, and creates it if need be.
func (c *cluster) open(name string) *writer {
	c.t.Helper()
	ctx := c.t.Context()

	a, err := c.files.Resolve(ctx, name, true)
	if err == nil {
		w := &writer{c, a.Ino, a.Size}
		w.record(fs.UseWrite, fs.UseOp(a.Ino))
		return w
	}

	dir, err := c.files.MkdirAll(ctx, &fs.Cred{}, path.Dir(name), 0o755)
	must(c.t, err)
	ino, _, err := c.meta.Alloc(ctx)
	must(c.t, err)
	w := &writer{c: c, ino: ino}
	w.record(fs.UseWrite, &fs.Create{Ino: ino, Parent: dir.Ino, Name: path.Base(name), Mode: fs.ModeRegular | 0o644})
	return w
}

func (w *writer) record(use fs.Use, ops ...fs.Op) {
	w.c.t.Helper()
	_, err := w.c.meta.Propose(w.c.t.Context(), &fs.Tx{Time: w.c.clock(), Use: use, Ops: ops}, fs.Committed)
	must(w.c.t, err)
}

// add writes at the end of the file.
func (w *writer) add(text string) *writer {
	w.c.t.Helper()
	w.c.do(&fs.Commit{Ino: w.ino, Extents: []fs.Extent{{Off: w.size, Len: int64(len(text)), Inline: []byte(text)}}})
	w.size += int64(len(text))
	return w
}

func (w *writer) close() {
	w.c.t.Helper()
	w.record(fs.UseNone, &fs.Commit{Ino: w.ino, KeepTimes: true, Close: true})
}

// kill closes the file as unfinished.
func (w *writer) kill() {
	w.c.t.Helper()
	a, err := w.c.meta.GetAttr(w.c.t.Context(), w.ino)
	must(w.c.t, err)
	w.record(fs.UseNone, fs.MarkUnfinished(&a, "cp was killed"), &fs.Commit{Ino: w.ino, KeepTimes: true, Close: true})
}

const ada, bob, staff = 1001, 1002, 50

// world is the file system as a function of root sees it.
type world struct {
	*wake.Context
	t      *testing.T
	lchown func(name string, uid, gid uint32) error
}

func (c *cluster) worldOf(owner fs.Cred) (world, *host.Host) {
	h := host.New(c.t.Context(), c.meta, c.o.Stripes, c.clock, &fs.Trigger{Name: "test", Owner: owner}, nil, 0)
	return world{wake.NewContext(h, wake.Invocation{Budget: waketest.Budget}), c.t, h.Lchown}, h
}

// asRoot commits what build does.
func (c *cluster) asRoot(build func(w world, h *host.Host)) {
	c.t.Helper()
	w, h := c.worldOf(fs.Cred{})
	build(w, h)
	_, err := c.meta.Propose(c.t.Context(), h.Tx(), fs.Committed)
	must(c.t, err)
}

func (w world) folder(name string, uid, gid uint32, mode iofs.FileMode) {
	w.t.Helper()
	must(w.t, errors.Join(w.MkdirAll(name), w.Chown(name, uid, gid), w.Chmod(name, mode)))
}

// file makes a file that contains its name.
func (w world) file(name string, uid, gid uint32, mode iofs.FileMode) {
	w.t.Helper()
	must(w.t, errors.Join(w.WriteFile(name, []byte(name)), w.Chown(name, uid, gid), w.Chmod(name, mode)))
}

func (w world) symlink(target, name string, uid uint32) {
	w.t.Helper()
	must(w.t, errors.Join(w.Symlink(target, name), w.lchown(name, uid, uid)))
}

// describe returns "uid:gid mode content".
func (w world) describe(name string) string {
	w.t.Helper()
	info, err := w.Lstat(name)
	must(w.t, err)
	data, err := w.ReadFile(name)
	must(w.t, err)
	return fmt.Sprintf("%d:%d %o %s", info.UID(), info.GID(), info.Mode(), data)
}

func (w world) homes() {
	w.folder("/private", 0, 0, 0o700)
	w.file("/private/key", 0, 0, 0o600)
	w.folder("/ada", ada, ada, 0o755)
	w.file("/ada/own", ada, ada, 0o644)
}

// aclOf encodes an ACL that names bob.
func aclOf(named, group, mask, other uint16) []byte {
	return acl.List{
		{Tag: acl.Owner, Perm: 7}, {Tag: acl.NamedUser, Perm: named, ID: bob}, {Tag: acl.OwningGroup, Perm: group},
		{Tag: acl.Mask, Perm: mask}, {Tag: acl.Other, Perm: other},
	}.Bytes()
}
