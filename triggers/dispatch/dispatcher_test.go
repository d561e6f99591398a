package dispatch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

func TestMain(m *testing.M) {
	worker.Main()
	os.Exit(m.Run())
}

// cluster is an in-memory file system with a dispatcher.
type cluster struct {
	t     *testing.T
	home  fs.MetaService
	meta  fs.Meta // the session that produces events
	disks fs.Servers
	files *client.Client
	d     *Dispatcher
	out   *calllog.Log
	skew  atomic.Int64 // clock offset, ns
	calls atomic.Int64
	stop  func()
}

type servers map[fs.ServerID]fs.ShardStore

func (s servers) Server(id fs.ServerID) (fs.ShardStore, error) {
	if st, ok := s[id]; ok {
		return st, nil
	}
	return nil, fs.E("chunk server", fs.KindUnavailable, "", nil)
}

func (c *cluster) clock() int64 { return time.Now().UnixNano() + c.skew.Load() }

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
	c.home, c.disks = n, all
	c.meta, err = n.OpenSession(t.Context(), "test")
	must(t, err)
	all[1] = chunks.NewMem(1)
	c.do(&fs.PutServer{Info: fs.ServerInfo{UUID: "memory", Domain: "memory"}})
	st, err := all[1].Status(t.Context())
	must(t, err)
	_, err = c.meta.ReportStatus(t.Context(), []fs.ServerStatus{st})
	must(t, err)
	stripes := client.NewStripes(c.meta, all, 1)
	c.files = client.New(client.Options{Meta: c.meta, Stripes: stripes, Clock: c.clock, RecordsWriters: true})
	runs, err := n.OpenSession(t.Context(), "functions")
	must(t, err)
	feed, err := n.OpenSession(t.Context(), "logs")
	must(t, err)
	c.out, err = calllog.OpenLog("")
	must(t, err)
	c.d = NewDispatcher(Options{
		Options: run.Options{Meta: counted{runs, &c.calls}, Stripes: stripes, Pool: pool, Clock: c.clock, Workers: 4},
		Output:  c.out, Feed: feed,
	})
	return c
}

// counted counts the invocations that are read from the queue.
type counted struct {
	fs.Meta
	read *atomic.Int64
}

func (m counted) Waiting(ctx context.Context, trigger string, after fs.InvocationID, limit int,
	wait bool,
) ([]fs.Invocation, error) {
	list, err := m.Meta.Waiting(ctx, trigger, after, limit, wait)
	m.read.Add(int64(len(list)))
	return list, err
}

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

func (c *cluster) deploy(name, src string) {
	c.t.Helper()
	prog, err := script.Compile(name, map[string]string{name + ".go": src})
	must(c.t, err)
	t := registry.Registration(prog)
	t.Deployed = c.clock()
	c.do(&fs.PutTrigger{Trigger: t, Source: []byte(src)})
	must(c.t, c.d.Refresh(c.t.Context()))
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

// A file that is written many times causes one call, with the newest event.
func TestDispatchSettle(t *testing.T) { testkit.Simulate(t, dispatchSettle) }

func dispatchSettle(t *testing.T) {
	c := newClusterWith(t, new(recordingPool))
	c.keepAlive()
	c.deploy("t", "//wake:on arrive /in/**\n//wake:settle 1h\n"+handle)
	c.run()
	for i := range 20 {
		c.write("/in/a", strings.Repeat("x", i+1))
	}
	c.write("/in/b", "y")
	if s := c.stats("t"); s.Backlog != 2 || s.Done != 0 {
		t.Fatalf("called before the files were quiet: %+v", s)
	}
	time.Sleep(time.Hour + time.Minute)
	c.until("both are handled once", c.ended("t", 2))
	var entries []funcapi.Entry
	c.until("the log has the entry", func() error { // the log is written after the commit
		entries, _ = c.out.Since(0, func(e *funcapi.Entry) bool { return e.Path == "/in/a" })
		if len(entries) == 0 {
			return errors.New("no entry yet")
		}
		return nil
	})
	if len(entries) != 1 || entries[0].Result != "done" {
		t.Errorf("the log of /in/a: %+v", entries)
	}
	c.stop()
}

// Scheduled times that were missed while no node ran cause one call.
func TestDispatchSchedule(t *testing.T) {
	c := newCluster(t)
	c.deploy("t", "//wake:every @hourly\n"+handle)
	c.skew.Add(int64(100 * time.Hour))
	c.run()
	c.until("the last of a hundred times", c.ended("t", 1))
	first := c.stats("t").Due
	if first%int64(time.Hour) != 0 || first > c.clock() || first < c.clock()-int64(time.Hour) {
		t.Errorf("due at %v, now it is %v", time.Unix(0, first).UTC(), time.Unix(0, c.clock()).UTC())
	}
	c.stop()
	// A new leader continues where this one stopped.
	d := NewDispatcher(c.d.o)
	must(t, d.Refresh(t.Context()))
	must(t, d.schedule(t.Context()))
	if s := c.stats("t"); s.Queued != 1 {
		t.Errorf("a second node queues the same time: %+v", s)
	}
	c.skew.Add(int64(time.Hour))
	for range 2 { // two nodes race, and one loses
		other := NewDispatcher(c.d.o)
		other.mu.triggers = d.mu.triggers
		must(t, other.schedule(t.Context()))
	}
	if s := c.stats("t"); s.Queued != 2 || s.Due != first+int64(time.Hour) {
		t.Errorf("an hour later: %+v", s)
	}
}

// Many events form one call. Those of a failing batch become dead letters only after each has
// failed alone.
func TestDispatchBatch(t *testing.T) {
	c := newCluster(t)
	c.deploy("t", "//wake:on arrive /in/**\n//wake:batch 10 1h\n//wake:retry 2\n"+handle)
	for i := range 20 {
		c.write(fmt.Sprintf("/in/%d", i), "x")
	}
	c.run()
	c.until("two batches", c.ended("t", 20))
	var entries []funcapi.Entry
	c.until("their log", func() error {
		entries, _ = c.out.Since(0, func(e *funcapi.Entry) bool { return e.Result == "done" })
		if len(entries) < 2 {
			return fmt.Errorf("%+v", entries)
		}
		return nil
	})
	if len(entries) != 2 || len(entries[0].Batch) != 10 {
		t.Errorf("the log: %+v", entries)
	}
	c.write("/forbidden", "")
	for i := range 10 {
		c.write(fmt.Sprintf("/in/%d", i), "y")
	}
	c.until("dead letters", func() error {
		if s := c.stats("t"); s.Dead != 10 || s.Failed != 20 || s.Backlog != 0 {
			return fmt.Errorf("%+v", s)
		}
		entries, _ = c.out.Since(0, func(e *funcapi.Entry) bool { return e.Error != "" })
		if len(entries) < 11 {
			return fmt.Errorf("the log of the failures: %+v", entries) // the log is written last
		}
		return nil
	})
	if len(entries) != 11 || len(entries[0].Batch) != 10 ||
		slices.ContainsFunc(entries[1:], func(e funcapi.Entry) bool { return len(e.Batch) > 0 || e.Result != "dead" }) {
		t.Errorf("the log of the failures: %+v", entries)
	}
	c.stop()
}

// While one trigger saturates the workers with a backlog of 100,000, another's new event runs long
// before the end, and the backlog is read about once.
func TestBacklogDoesNotStarveOthers(t *testing.T) {
	testkit.Slow(t)
	c := newCluster(t)
	c.deploy("big", "//wake:on arrive /x\n//wake:concurrency 100\n//wake:order none\n"+handle)
	c.deploy("small", "//wake:on arrive /in/**\n"+handle)
	const backlog = 100_000
	for range backlog / 500 {
		ops := make([]fs.Op, 500)
		for i := range ops {
			ops[i] = &fs.Enqueue{Trigger: "big", Event: fs.Event{Type: fs.EventArrive, Path: "/x", Ino: 7}}
		}
		c.do(ops...)
	}
	c.run()
	c.until("the backlog is being worked on", func() error {
		if c.stats("big").Done < 100 {
			return errors.New("not yet")
		}
		return nil
	})
	c.write("/in/a", "x")
	c.until("the other trigger's event is handled", c.ended("small", 1))
	if s := c.stats("big"); s.Done > backlog/2 {
		t.Errorf("%d events of the backlog were handled first", s.Done)
	}
	if _, queued, _ := c.d.Load(); queued > 2*sched.MaxWindow {
		t.Errorf("%d in memory", queued)
	}
	c.stop()
	// Each is read when new and again when its window has room. Pages overlap somewhat.
	if read := c.calls.Load(); read > 4*backlog {
		t.Errorf("%d invocations were read from the metadata", read)
	}
}

// Requeued dead letters are found even behind many older invocations.
func TestRequeueBehindBacklog(t *testing.T) {
	testkit.Slow(t)
	c := newCluster(t)
	c.deploy("paused", "//wake:every @yearly\n"+handle)
	c.do(&fs.SetTrigger{Name: "paused", Disabled: true})
	c.deploy("t", "//wake:on arrive /in/**\n//wake:batch 1 1s\n//wake:retry 1\n"+handle)
	for range 4 {
		ops := make([]fs.Op, 500)
		for i := range ops {
			ops[i] = &fs.Enqueue{Trigger: "paused", Event: fs.Event{Type: fs.EventEvery}}
		}
		c.do(ops...)
	}
	c.write("/forbidden", "")
	c.write("/in/a", "x")
	c.run()
	c.until("a dead letter", func() error {
		if c.stats("t").Dead != 1 {
			return errors.New("none yet")
		}
		return nil
	})
	must(t, c.d.Refresh(t.Context())) // the timer loop would do this within two seconds
	dead, err := c.meta.DeadLetters(t.Context(), "t", 0, 10)
	must(t, err)
	forbidden, err := c.files.Resolve(t.Context(), "/forbidden", true)
	must(t, err)
	_, err = c.files.Unlink(t.Context(), &fs.Cred{}, forbidden.Parent, "forbidden", false)
	must(t, err)
	c.do(&fs.Requeue{IDs: []fs.InvocationID{dead[0].ID}})
	c.until("it is done", func() error {
		if s := c.stats("t"); s.Done != 1 || s.Dead != 0 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
	c.stop()
}

// The events of a live script that no longer compiles wait for its next version.
func TestNoLongerCompiles(t *testing.T) {
	c := newCluster(t)
	on := "//wake:on arrive /in/**\n//wake:retry 1\n"
	c.deploy("t", on+handle)
	old := fs.Trigger{
		Name: "t", Version: "old", On: []fs.Match{{Events: fs.EventArrive, Globs: []string{"/in/**"}}}, Concurrency: 1,
		MaxAttempts: 1,
	}
	c.do(&fs.PutTrigger{Trigger: old, Source: []byte(on + "package main\nfunc Handle() { gone() }\n")})
	must(t, c.d.Refresh(t.Context()))
	c.run()
	c.write("/in/a", "x")
	c.until("it is known to be broken", func() error {
		if _, ok := c.d.broken.Load("t@old"); !ok {
			return errors.New("not yet")
		}
		return nil
	})
	if s := c.stats("t"); s.Dead != 0 || s.Failed != 0 || s.Backlog != 1 {
		t.Errorf("its event does not wait: %+v", s)
	}
	c.deploy("t", on+handle)
	c.until("it is done", c.ended("t", 1))
	c.stop()
}

// The log can be read back, whatever a function has printed.
func TestLogReopened(t *testing.T) {
	name := path.Join(t.TempDir(), "functions.jsonl")
	l, err := calllog.OpenLog(name)
	must(t, err)
	must(t, l.Add(funcapi.Entry{Trigger: "a", Output: strings.Repeat("long ", 1<<20)}))
	must(t, l.Add(funcapi.Entry{Trigger: "b"}))
	must(t, l.Close())
	f, err := os.OpenFile(name, os.O_APPEND|os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteString(`{"trigger":"cut`)
	must(t, errors.Join(err, f.Close()))
	l, err = calllog.OpenLog(name)
	must(t, err)
	list, _ := l.Since(0, func(*funcapi.Entry) bool { return true })
	if len(list) != 2 || len(list[0].Output) != 5<<20 || list[1].Trigger != "b" {
		t.Errorf("%d entries", len(list))
	}
	must(t, l.Close())
}

func (c *cluster) remove(paths ...string) {
	c.t.Helper()
	for _, p := range paths {
		c.change(func(w world) error { return w.Remove(p) })
	}
}

func (c *cluster) move(from, to string) {
	c.t.Helper()
	c.change(func(w world) error { return w.Rename(from, to) })
}

func (c *cluster) change(do func(w world) error) {
	c.t.Helper()
	c.asRoot(func(w world, _ *host.Host) { must(c.t, do(w)) })
	c.files.Changed(fs.Change{})
}

func (c *cluster) waitingFor(name string) (paths []string, ids []fs.InvocationID) {
	c.t.Helper()
	list, err := c.meta.Waiting(c.t.Context(), name, 0, 100, false)
	must(c.t, err)
	for _, inv := range list {
		paths, ids = append(paths, inv.Event.Path), append(ids, inv.ID)
	}
	return paths, ids
}
