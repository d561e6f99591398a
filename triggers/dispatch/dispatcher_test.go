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

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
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
	*testcluster.Cluster
	d     *Dispatcher
	calls atomic.Int64
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	pool := worker.NewPool(worker.Options{})
	t.Cleanup(func() { _ = pool.Close() })
	return newClusterWith(t, pool)
}

func newClusterWith(t *testing.T, pool run.Pool) *cluster {
	t.Helper()
	c := &cluster{Cluster: testcluster.New(t)}
	c.d = NewDispatcher(Options{
		Options: run.Options{Meta: counted{c.Runs, &c.calls}, Stripes: c.Stripes, Pool: pool, Clock: c.Clock, Workers: 4},
		Output:  c.Out, Feed: c.Feed, Acks: &c.Acks,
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

func (c *cluster) run() { c.Start(c.d.Run) }

func (c *cluster) deploy(name, src string) {
	c.T.Helper()
	prog, err := script.Compile(name, map[string]string{name + ".go": src})
	must(c.T, err)
	t := registry.Registration(prog)
	t.Deployed = c.Clock()
	c.Do(&fs.PutTrigger{Trigger: t, Source: []byte(src)})
	must(c.T, c.d.Refresh(c.T.Context()))
}

const handle = testcluster.Handle

// A file that is written many times causes one call, with the newest event.
func TestDispatchSettle(t *testing.T) { testkit.Simulate(t, dispatchSettle) }

func dispatchSettle(t *testing.T) {
	c := newClusterWith(t, new(recordingPool))
	c.KeepAlive()
	c.deploy("t", "//wake:on arrive /in/**\n//wake:settle 1h\n"+handle)
	c.run()
	for i := range 20 {
		c.Write("/in/a", strings.Repeat("x", i+1))
	}
	c.Write("/in/b", "y")
	if s := c.Stats("t"); s.Backlog != 2 || s.Done != 0 {
		t.Fatalf("called before the files were quiet: %+v", s)
	}
	time.Sleep(time.Hour + time.Minute)
	c.Until("both are handled once", c.Ended("t", 2))
	var entries []funcapi.Entry
	c.Until("the log has the entry", func() error { // the log is written after the commit
		entries, _ = c.Out.Since(0, func(e *funcapi.Entry) bool { return e.Path == "/in/a" })
		if len(entries) == 0 {
			return errors.New("no entry yet")
		}
		return nil
	})
	if len(entries) != 1 || entries[0].Result != "done" {
		t.Errorf("the log of /in/a: %+v", entries)
	}
	c.Stop()
}

// Scheduled times that were missed while no node ran cause one call.
func TestDispatchSchedule(t *testing.T) {
	c := newCluster(t)
	c.deploy("t", "//wake:every @hourly\n"+handle)
	c.Skew.Add(int64(100 * time.Hour))
	c.run()
	c.Until("the last of a hundred times", c.Ended("t", 1))
	first := c.Stats("t").Due
	if first%int64(time.Hour) != 0 || first > c.Clock() || first < c.Clock()-int64(time.Hour) {
		t.Errorf("due at %v, now it is %v", time.Unix(0, first).UTC(), time.Unix(0, c.Clock()).UTC())
	}
	c.Stop()
	// A new leader continues where this one stopped.
	d := NewDispatcher(c.d.o)
	must(t, d.Refresh(t.Context()))
	must(t, d.schedule(t.Context()))
	if s := c.Stats("t"); s.Queued != 1 {
		t.Errorf("a second node queues the same time: %+v", s)
	}
	c.Skew.Add(int64(time.Hour))
	for range 2 { // two nodes race, and one loses
		other := NewDispatcher(c.d.o)
		other.mu.triggers = d.mu.triggers
		must(t, other.schedule(t.Context()))
	}
	if s := c.Stats("t"); s.Queued != 2 || s.Due != first+int64(time.Hour) {
		t.Errorf("an hour later: %+v", s)
	}
}

// Many events form one call. Those of a failing batch become dead letters only after each has
// failed alone.
func TestDispatchBatch(t *testing.T) {
	c := newCluster(t)
	c.deploy("t", "//wake:on arrive /in/**\n//wake:batch 10 1h\n//wake:retry 2\n"+handle)
	for i := range 20 {
		c.Write(fmt.Sprintf("/in/%d", i), "x")
	}
	c.run()
	c.Until("two batches", c.Ended("t", 20))
	var entries []funcapi.Entry
	c.Until("their log", func() error {
		entries, _ = c.Out.Since(0, func(e *funcapi.Entry) bool { return e.Result == "done" })
		if len(entries) < 2 {
			return fmt.Errorf("%+v", entries)
		}
		return nil
	})
	if len(entries) != 2 || len(entries[0].Batch) != 10 {
		t.Errorf("the log: %+v", entries)
	}
	c.Write("/forbidden", "")
	for i := range 10 {
		c.Write(fmt.Sprintf("/in/%d", i), "y")
	}
	c.Until("dead letters", func() error {
		if s := c.Stats("t"); s.Dead != 10 || s.Failed != 20 || s.Backlog != 0 {
			return fmt.Errorf("%+v", s)
		}
		entries, _ = c.Out.Since(0, func(e *funcapi.Entry) bool { return e.Error != "" })
		if len(entries) < 11 {
			return fmt.Errorf("the log of the failures: %+v", entries) // the log is written last
		}
		return nil
	})
	if len(entries) != 11 || len(entries[0].Batch) != 10 ||
		slices.ContainsFunc(entries[1:], func(e funcapi.Entry) bool { return len(e.Batch) > 0 || e.Result != "dead" }) {
		t.Errorf("the log of the failures: %+v", entries)
	}
	c.Stop()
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
		c.Do(ops...)
	}
	c.run()
	c.Until("the backlog is being worked on", func() error {
		if c.Stats("big").Done < 100 {
			return errors.New("not yet")
		}
		return nil
	})
	c.Write("/in/a", "x")
	c.Until("the other trigger's event is handled", c.Ended("small", 1))
	if s := c.Stats("big"); s.Done > backlog/2 {
		t.Errorf("%d events of the backlog were handled first", s.Done)
	}
	if _, queued, _ := c.d.Load(); queued > 2*sched.MaxWindow {
		t.Errorf("%d in memory", queued)
	}
	c.Stop()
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
	c.Do(&fs.SetTrigger{Name: "paused", Disabled: true})
	c.deploy("t", "//wake:on arrive /in/**\n//wake:batch 1 1s\n//wake:retry 1\n"+handle)
	for range 4 {
		ops := make([]fs.Op, 500)
		for i := range ops {
			ops[i] = &fs.Enqueue{Trigger: "paused", Event: fs.Event{Type: fs.EventEvery}}
		}
		c.Do(ops...)
	}
	c.Write("/forbidden", "")
	c.Write("/in/a", "x")
	c.run()
	c.Until("a dead letter", func() error {
		if c.Stats("t").Dead != 1 {
			return errors.New("none yet")
		}
		return nil
	})
	must(t, c.d.Refresh(t.Context())) // the timer loop would do this within two seconds
	dead, err := c.Meta.DeadLetters(t.Context(), "t", 0, 10)
	must(t, err)
	forbidden, err := c.Files.Resolve(t.Context(), "/forbidden", true)
	must(t, err)
	_, err = c.Files.Unlink(t.Context(), &fs.Cred{}, forbidden.Parent, "forbidden", false)
	must(t, err)
	c.Do(&fs.Requeue{IDs: []fs.InvocationID{dead[0].ID}})
	c.Until("it is done", func() error {
		if s := c.Stats("t"); s.Done != 1 || s.Dead != 0 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
	c.Stop()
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
	c.Do(&fs.PutTrigger{Trigger: old, Source: []byte(on + "package main\nfunc Handle() { gone() }\n")})
	must(t, c.d.Refresh(t.Context()))
	c.run()
	c.Write("/in/a", "x")
	c.Until("it is known to be broken", func() error {
		if _, ok := c.d.broken.Load("t@old"); !ok {
			return errors.New("not yet")
		}
		return nil
	})
	if s := c.Stats("t"); s.Dead != 0 || s.Failed != 0 || s.Backlog != 1 {
		t.Errorf("its event does not wait: %+v", s)
	}
	c.deploy("t", on+handle)
	c.Until("it is done", c.Ended("t", 1))
	c.Stop()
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
	c.T.Helper()
	for _, p := range paths {
		c.change(func(w testcluster.World) error { return w.Remove(p) })
	}
}

func (c *cluster) move(from, to string) {
	c.T.Helper()
	c.change(func(w testcluster.World) error { return w.Rename(from, to) })
}

func (c *cluster) change(do func(w testcluster.World) error) {
	c.T.Helper()
	c.AsRoot(func(w testcluster.World, _ *host.Host) { must(c.T, do(w)) })
	c.Files.Changed(fs.Change{})
}

func (c *cluster) waitingFor(name string) (paths []string, ids []fs.InvocationID) {
	c.T.Helper()
	list, err := c.Meta.Waiting(c.T.Context(), name, 0, 100, false)
	must(c.T, err)
	for _, inv := range list {
		paths, ids = append(paths, inv.Event.Path), append(ids, inv.ID)
	}
	return paths, ids
}
