package disks

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/lifecycle"
	"github.com/wakefs/wakefs/fs/nodefile"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startManager returns the Manager of a node in /sim with one disk, which no committed data needs.
// The test places the groups itself.
func startManager(t *testing.T) *Manager {
	ctx, log, dir := t.Context(), slog.New(slog.DiscardHandler), disk.NewMem()
	t.Cleanup(disk.Simulate("/sim", dir))
	service, err := meta.Memory(meta.Options{Logger: log, FixedPlacement: true, SessionTTL: 24 * time.Hour})
	must(t, err)
	t.Cleanup(func() { must(t, service.Close()) })
	session, err := service.OpenSession(ctx, "node")
	must(t, err)
	group, servers := lifecycle.New(ctx, log), NewCluster(wire.ClientOptions{}, "")
	t.Cleanup(servers.Close)
	t.Cleanup(func() { must(t, group.Close(context.Background())) })
	slots, err := datadir.Inspect("/sim", []string{"/sim/old"}, nil)
	must(t, err)
	m, layout, _, err := Open(ctx, Options{
		Slots: slots, Layout: &datadir.Layout{Header: nodefile.Header{Version: nodefile.Version, Node: "node"}}, Meta: session, Servers: servers,
		Group: group, Clock: func() int64 { return time.Now().UnixNano() }, Log: log, Released: func(string) {},
		Tune: func(o *chunks.Options) { o.Segment.SegmentSize, o.Segment.Preallocate = 4<<20, 256<<10 },
	})
	must(t, err)
	must(t, layout.Save(dir))
	m.Start(Host{
		Data: "/sim", Dir: dir, CheckPath: func(string) error { return nil }, Changed: func() {},
		Need: func(context.Context, fs.ServerID, bool) (Need, error) { return Need{}, nil },
	})
	return m
}

// TestDrainKeepsUncommittedWrite replaces the only disk during a long upload, whose first stripe is
// stored but not committed.
func TestDrainKeepsUncommittedWrite(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		ctx, m := t.Context(), startManager(t)
		const old = fs.ServerID(1)
		putGroup := func(pg fs.PG) fs.PGID {
			res, err := m.Meta.Propose(ctx, &fs.Tx{Ops: []fs.Op{&fs.PutPG{PG: pg}}}, fs.Committed)
			must(t, err)
			return fs.PGID(res.Ops[0].ID)
		}
		pg := fs.PG{Scheme: fs.Scheme{K: 1}, Members: []fs.ServerID{old}}
		pg.ID = putGroup(pg)
		addr, data := fs.ShardAddr{PG: pg.ID, Stripe: 7}, "the first part of an upload"
		must(t, m.Servers.All()[old].Put(ctx, addr, fs.Owner{}, []byte(data)))

		added, err := m.Replace(ctx, old, "/sim/new", Accept{})
		must(t, err)
		time.Sleep(time.Minute)
		if m.Servers.All()[old] == nil {
			t.Fatal("the disk was released, although no other can have taken the shard")
		}
		pg.Epoch, pg.Members, pg.Past = 2, []fs.ServerID{added}, pg.Members
		putGroup(pg)
		time.Sleep(time.Minute)
		if m.Servers.All()[old] != nil {
			t.Error("the disk is still in use")
		}
		got := make([]byte, len(data))
		must(t, m.Servers.All()[added].Get(ctx, addr, 0, got))
		if string(got) != data {
			t.Errorf("the new disk has %q", got)
		}
	})
}
