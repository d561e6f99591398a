package testcluster

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta"
)

// Hosts is a cluster of several hosts, each with its disks, heartbeats and janitor. The metadata
// and the client are on none of them. It is meant for virtual time (testkit.Simulate).
type Hosts struct {
	T      *testing.T
	Meta   fs.Meta // the session of Client
	Client *client.Client

	Node *meta.Node
	// Stored counts the bytes of all shards that the disks have taken.
	Stored atomic.Int64

	disks   sync.Map // fs.ServerID → hostedDisk
	hosts   int
	running sync.WaitGroup
}

// Host is one machine of Hosts.
type Host struct {
	Name  string
	Disks []*chunks.Mem
	Down  atomic.Bool // it is unreachable, and does nothing
}

// NewHosts starts a cluster without hosts, which stops when the test ends.
func NewHosts(t *testing.T, o meta.Options) *Hosts {
	t.Helper()
	w := &Hosts{T: t}
	o.Servers, o.SessionTTL = w, 100*time.Hour
	var err error
	w.Node, err = meta.Memory(o)
	w.Must(err)
	t.Cleanup(func() {
		w.running.Wait()
		_ = w.Node.Close() // nothing is kept
	})
	w.Client = w.NewClient(func(m fs.Meta) fs.Meta { return m })
	w.Meta = w.Client.Meta()
	return w
}

// Must ends the test if err is not nil.
func (w *Hosts) Must(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}

// NewClient returns a client with a new session, which it uses through wrap.
func (w *Hosts) NewClient(wrap func(fs.Meta) fs.Meta) *client.Client {
	session, err := w.Node.OpenSession(w.T.Context(), "test")
	w.Must(err)
	stripes := client.NewStripes(session, client.WithTimeouts(w), 1)
	stripes.Patient.Store(true)
	return client.New(client.Options{
		Meta: wrap(session), Stripes: stripes, Clock: func() int64 { return time.Now().UnixNano() },
		Log: slog.New(slog.DiscardHandler),
	})
}

// Join adds a host with the given number of disks.
func (w *Hosts) Join(disks int) *Host { return w.JoinWith(disks, func(m fs.Meta) fs.Meta { return m }) }

// JoinWith is like Join, but the host's janitor uses its session through wrap.
func (w *Hosts) JoinWith(disks int, wrap func(fs.Meta) fs.Meta) *Host {
	ctx := w.T.Context()
	w.hosts++
	h, own := &Host{Name: fmt.Sprint("box", w.hosts)}, map[fs.ServerID]fs.ShardStore{}
	for i := range disks {
		domain := fmt.Sprint(h.Name, "/", i)
		op := &fs.PutServer{Info: fs.ServerInfo{UUID: domain, Domain: domain}}
		res, err := w.Meta.Propose(ctx, &fs.Tx{Ops: []fs.Op{op}}, fs.Committed)
		w.Must(err)
		id := fs.ServerID(res.Ops[0].ID)
		h.Disks = append(h.Disks, chunks.NewMem(id))
		own[id] = h.Disks[i]
		w.disks.Store(id, hostedDisk{h.Disks[i], h, w})
	}
	c := w.NewClient(wrap)
	j := client.NewJanitor(c, func() map[fs.ServerID]fs.ShardStore {
		if h.Down.Load() {
			return nil
		}
		return own
	})
	if w.hosts == 1 { // it stands for the leader
		j.Victims, j.Stranded = w.Node, w.Node.Stranded
	}
	w.running.Go(func() { j.Run(ctx) })
	w.running.Go(func() {
		for next := time.Duration(0); fs.Sleep(ctx, next) == nil; next = time.Second {
			if !h.Down.Load() {
				h.heartbeat(ctx, c)
			}
		}
	})
	return h
}

func (h *Host) heartbeat(ctx context.Context, c *client.Client) {
	var list []fs.ServerStatus
	for _, d := range h.Disks {
		if st, err := d.Status(ctx); err == nil {
			list = append(list, st)
		}
	}
	if m, err := c.Meta().ReportStatus(ctx, list); err == nil {
		c.Stripes().SetMap(m)
	}
}

// Change applies f to the records of a host's disks, as `wakefs node drain` and `remove` do.
func (w *Hosts) Change(h *Host, f func(*fs.ServerInfo)) {
	w.T.Helper()
	m, err := w.Meta.ClusterMap(w.T.Context())
	w.Must(err)
	tx := &fs.Tx{}
	for _, s := range m.Servers {
		if s.Node() == h.Name {
			f(&s)
			tx.Ops = append(tx.Ops, &fs.PutServer{Info: s})
		}
	}
	_, err = w.Meta.Propose(w.T.Context(), tx, fs.Committed)
	w.Must(err)
}

// Server implements fs.Servers.
func (w *Hosts) Server(id fs.ServerID) (fs.ShardStore, error) {
	v, ok := w.disks.Load(id)
	if !ok {
		return nil, fs.E("chunk server", fs.KindUnavailable, "", nil)
	}
	if d := v.(hostedDisk); !d.host.Down.Load() {
		return d, nil
	}
	return unreachable{chunks.Absent{ID: id}}, nil
}

type hostedDisk struct {
	*chunks.Mem
	host    *Host
	cluster *Hosts
}

// Put implements fs.ShardStore.
func (d hostedDisk) Put(ctx context.Context, addr fs.ShardAddr, owner fs.Owner, data []byte) error {
	err := d.Mem.Put(ctx, addr, owner, data)
	if err == nil {
		d.cluster.Stored.Add(int64(len(data)))
	}
	return err
}

// unreachable is a disk whose host does not respond. Unlike a failed disk, it has no status.
type unreachable struct{ chunks.Absent }

func (unreachable) Status(context.Context) (fs.ServerStatus, error) {
	return fs.ServerStatus{}, fs.E("shard status", fs.KindUnavailable, "", nil)
}

// Write creates or replaces a file.
func (w *Hosts) Write(name string, data []byte) error {
	return w.Client.WriteFile(w.T.Context(), Root, name, data, 0o644)
}

// Read returns a file's content.
func (w *Hosts) Read(name string) ([]byte, error) {
	a, err := w.Client.Resolve(w.T.Context(), name, true)
	if err != nil {
		return nil, err
	}
	return w.Client.ReadFile(w.T.Context(), a.Ino, 1<<30)
}
