// Package testcluster is a file system in memory, for the tests of packages dispatch and deploy. It
// has the sessions and the log that a dispatcher needs. Each package adds the dispatcher itself,
// since the tests of dispatch could not import a package that imports dispatch.
package testcluster

import (
	"context"
	"fmt"
	"path"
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
	"github.com/wakefs/wakefs/triggers/run"
)

// A Cluster has the metadata, one disk, and a client. Its methods fail the test on an error.
type Cluster struct {
	T       *testing.T
	Home    fs.MetaService
	Meta    fs.Meta // the session that produces events
	Runs    fs.Meta // the session for calls
	Feed    fs.Meta // the session for the change feed
	Disks   Servers
	Stripes *client.Stripes
	Files   *client.Client
	Out     *calllog.Log
	Acks    run.Acks
	Skew    atomic.Int64 // the offset of Clock, in ns
	Stop    func()       // ends what Start has started last
}

// Servers are the disks of a Cluster. A test may replace one.
type Servers map[fs.ServerID]fs.ShardStore

// Server implements fs.Servers.
func (s Servers) Server(id fs.ServerID) (fs.ShardStore, error) {
	if st, ok := s[id]; ok {
		return st, nil
	}
	return nil, fs.E("chunk server", fs.KindUnavailable, "", nil)
}

// New returns an empty Cluster, which ends with the test.
func New(t *testing.T) *Cluster {
	t.Helper()
	c := &Cluster{T: t, Disks: Servers{}}
	n, err := meta.Memory(meta.Options{Servers: c.Disks, Clock: c.Clock, Acked: c.Acks.Note})
	must(t, err)
	t.Cleanup(func() { _ = n.Close() })
	c.Home = n
	c.Meta, err = n.OpenSession(t.Context(), "test")
	must(t, err)

	c.Disks[1] = chunks.NewMem(1)
	c.Do(&fs.PutServer{Info: fs.ServerInfo{UUID: "memory", Domain: "memory"}})
	st, err := c.Disks[1].Status(t.Context())
	must(t, err)
	_, err = c.Meta.ReportStatus(t.Context(), []fs.ServerStatus{st})
	must(t, err)
	c.Stripes = client.NewStripes(c.Meta, c.Disks, 1)
	c.Files = client.New(client.Options{Meta: c.Meta, Stripes: c.Stripes, Clock: c.Clock, RecordsWriters: true})

	c.Runs, err = n.OpenSession(t.Context(), "functions")
	must(t, err)
	c.Feed, err = n.OpenSession(t.Context(), "logs")
	must(t, err)
	c.Out, err = calllog.OpenLog("")
	must(t, err)
	return c
}

// Clock returns the cluster's time, in ns.
func (c *Cluster) Clock() int64 { return time.Now().UnixNano() + c.Skew.Load() }

// Start runs a dispatcher until Stop is called, or the test ends.
func (c *Cluster) Start(dispatch func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	var err error
	ended := make(chan struct{})
	go func() {
		err = dispatch(ctx)
		close(ended)
	}()
	c.Stop = func() {
		cancel()
		<-ended
		must(c.T, err)
	}
	c.T.Cleanup(func() {
		cancel()
		<-ended
	})
}

// KeepAlive keeps the sessions open while virtual time passes.
func (c *Cluster) KeepAlive() {
	for _, s := range []fs.Meta{c.Meta, c.Runs, c.Feed} {
		go func() {
			for fs.Sleep(c.T.Context(), 5*time.Second) == nil {
				// a lost session fails the test elsewhere
				_ = client.KeepSessionAlive(c.T.Context(), s)
			}
		}()
	}
}

// Do commits some operations in one Tx.
func (c *Cluster) Do(ops ...fs.Op) {
	c.T.Helper()
	_, err := c.Meta.Propose(c.T.Context(), &fs.Tx{Time: c.Clock(), Ops: ops}, fs.Committed)
	must(c.T, err)
}

// Write replaces a file as root, and creates its parents.
func (c *Cluster) Write(name, content string) {
	c.T.Helper()
	_, err := c.Files.MkdirAll(c.T.Context(), &fs.Cred{}, path.Dir(name), 0o755)
	must(c.T, err)
	must(c.T, c.Files.WriteFile(c.T.Context(), &fs.Cred{}, name, []byte(content), 0o644))
}

// Stats returns the counters of a function.
func (c *Cluster) Stats(name string) fs.TriggerStats {
	c.T.Helper()
	list, err := c.Meta.Triggers(c.T.Context())
	must(c.T, err)
	for _, t := range list {
		if t.Name == name {
			return t.Stats
		}
	}
	return fs.TriggerStats{}
}

// Until waits until check succeeds.
func (c *Cluster) Until(what string, check func() error) {
	c.T.Helper()
	testkit.Eventually(c.T, what, func() error {
		err := check()
		if err != nil {
			entries, _ := c.Out.Since(0, func(*funcapi.Entry) bool { return true })
			err = fmt.Errorf("%w\nthe log: %+v", err, entries[max(0, len(entries)-5):])
		}
		return err
	})
}

// Ended returns a check for Until: n events of a function have ended, and none waits.
func (c *Cluster) Ended(name string, n uint64) func() error {
	return func() error {
		if s := c.Stats(name); s.Done+s.Dead != n || s.Backlog != 0 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Handle is a script without directives. Its batches fail while /forbidden exists.
const Handle = `package main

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
