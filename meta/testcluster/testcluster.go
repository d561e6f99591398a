// Package testcluster runs an in-memory cluster for the tests of the client and its internal
// packages.
package testcluster

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
)

// Cluster is one metadata node, three chunk servers and a client.
type Cluster struct {
	T       *testing.T
	Node    *meta.Node
	Meta    fs.Meta // the session of Client
	Servers Servers
	Disks   map[fs.ServerID]*chunks.Mem // the same servers, for fault injection
	Stripes *client.Stripes
	Client  *client.Client
	Clock   *atomic.Int64 // ns since the Unix epoch
}

// Servers is a fixed set of chunk servers.
type Servers map[fs.ServerID]fs.ShardStore

// Server implements fs.Servers.
func (s Servers) Server(id fs.ServerID) (fs.ShardStore, error) {
	if st, ok := s[id]; ok {
		return st, nil
	}
	return nil, fs.E("chunk server", fs.KindUnavailable, "", nil)
}

// New starts a cluster that stops when the test ends.
func New(t *testing.T) *Cluster {
	t.Helper()
	w := &Cluster{T: t, Servers: Servers{}, Disks: map[fs.ServerID]*chunks.Mem{}, Clock: &atomic.Int64{}}
	w.Clock.Store(time.Now().UnixNano())
	clock := func() int64 { return w.Clock.Add(1000) }
	var err error
	// the servers send no heartbeats, so their one report must last
	if w.Node, err = meta.Memory(meta.Options{Servers: w.Servers, Clock: clock, ServerTTL: time.Hour}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.Node.Close() })
	if w.Meta, err = w.Node.OpenSession(t.Context(), "test"); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		id := fs.ServerID(i + 1)
		w.Disks[id] = chunks.NewMem(id)
		w.Servers[id] = w.Disks[id]
		op := &fs.PutServer{Info: fs.ServerInfo{UUID: fmt.Sprint("disk", id), Domain: fmt.Sprint("host/", id)}}
		res, err := w.Meta.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{op}}, fs.Committed)
		if err != nil || res.Ops[0].ID != uint64(id) {
			t.Fatalf("%v, %v", res, err)
		}
	}
	w.Stripes = client.NewStripes(w.Meta, w.Servers, 1)
	w.ReportStatus()
	w.Eventually("groups are formed", func() error {
		m, err := w.Meta.ClusterMap(t.Context())
		if err == nil {
			w.Stripes.SetMap(m)
			if len(m.PGs) == 0 {
				err = errors.New("none")
			}
		}
		return err
	})
	w.Client = w.NewClient()
	return w
}

// ReportStatus reports the status of all chunk servers to the leader.
func (w *Cluster) ReportStatus() {
	w.T.Helper()
	var list []fs.ServerStatus
	for _, m := range w.Disks {
		st, err := m.Status(w.T.Context())
		if err != nil {
			w.T.Fatal(err)
		}
		list = append(list, st)
	}
	if _, err := w.Meta.ReportStatus(w.T.Context(), list); err != nil {
		w.T.Fatal(err)
	}
}

// NewClient returns another client on the same session, with no cached state.
func (w *Cluster) NewClient() *client.Client {
	return client.New(client.Options{Meta: w.Meta, Stripes: w.Stripes, Clock: func() int64 { return w.Clock.Add(1000) }})
}

// Eventually waits until check succeeds.
func (w *Cluster) Eventually(what string, check func() error) {
	w.T.Helper()
	testkit.Eventually(w.T, what, check)
}

// WaitReaped waits until all unlinked files have been deleted.
func (w *Cluster) WaitReaped() {
	w.T.Helper()
	w.Eventually("the unlinked files are deleted", func() error {
		if err := w.Client.KeepAlive(w.T.Context()); err != nil {
			return err
		}
		st, err := w.Meta.Status(w.T.Context())
		if err == nil && st.Orphans > 0 {
			err = fmt.Errorf("%d orphans", st.Orphans)
		}
		return err
	})
}

// Root is the credential that tests act with.
var Root = &fs.Cred{}

// Create creates a file in the root directory and opens it for reading and writing.
func (w *Cluster) Create(name string) *client.Handle {
	w.T.Helper()
	h, _, err := w.Client.Create(w.T.Context(), Root, fs.RootIno, name, 0o644, 0, client.Read|client.Write)
	if err != nil {
		w.T.Fatal(err)
	}
	return h
}
