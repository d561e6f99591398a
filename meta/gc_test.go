package meta

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TestDeadStripesAreRetained checks that dead stripes stay for KeepDead, count as free space, and
// are evicted when space is short.
func TestDeadStripesAreRetained(t *testing.T) {
	const files, size, capacity = 100, 1 << 20, 100 << 30
	const stored = size + 64 + 4*size/(16<<10) // with header and checksums
	for _, c := range []struct {
		name string
		free uint64
		wait time.Duration
		left int
	}{
		{"enough space", 50 << 30, 170 * time.Minute, files},
		{"retention expired", 50 << 30, 190 * time.Minute, 0},
		{"little space", capacity/10 + 20*stored, 5 * time.Second, 60},
		{"no space", 1 << 30, 5 * time.Second, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				servers := &fakeServers{deleted: map[fs.ServerID][]fs.ShardAddr{}}
				n := memory(t, Options{Servers: servers, FixedPlacement: true, KeepDead: 3 * time.Hour})
				m := openSession(t, n, "a")
				propose := func(ops ...fs.Op) {
					t.Helper()
					if _, err := m.Propose(t.Context(), &fs.Tx{Ops: ops}, fs.Committed); err != nil {
						t.Fatal(err)
					}
				}
				// run lets time pass while the disk reports its status. free is its free space
				// before any shard is deleted.
				run := func(d time.Duration, free uint64) (shown fs.ServerStatus) {
					for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
						synctest.Wait()
						deleted := uint64(servers.count(1)) * stored
						st := fs.ServerStatus{
							ID: 1, Capacity: capacity, Free: free + deleted, LiveBytes: files*stored - deleted,
						}
						cluster, err := m.ReportStatus(t.Context(), []fs.ServerStatus{st})
						if err != nil {
							t.Fatal(err)
						}
						shown = cluster.Status[0]
					}
					return shown
				}
				propose(&fs.PutServer{Info: fs.ServerInfo{UUID: "disk"}},
					&fs.PutPG{PG: fs.PG{Scheme: fs.Scheme{K: 1}, Members: []fs.ServerID{1}, Writable: true, Weight: 1}})
				run(time.Second, 50<<30)
				for i := range files {
					ino, stripe, err := m.Alloc(t.Context())
					if err != nil {
						t.Fatal(err)
					}
					propose(&fs.Create{Parent: fs.RootIno, Name: fmt.Sprint(i), Ino: ino, Mode: fs.ModeRegular | 0o644},
						&fs.Commit{Ino: ino, MinSize: size, Extents: []fs.Extent{{
							Len: size, PG: 1, Stripe: stripe, StripeLen: size,
						}},
							Stripes: []fs.Stripe{{ID: stripe, PG: 1, Len: size}}})
					propose(&fs.Punch{Ino: ino, Len: size})
				}
				run(5*time.Second, 50<<30)

				shown := run(c.wait, c.free)
				if left := files - servers.count(1); left != c.left {
					t.Errorf("%d stripes are left, want %d", left, c.left)
				}
				if want := c.free + files*stored; shown.Free != want || shown.LiveBytes != 0 {
					t.Errorf("the disk shows %d bytes free and %d stored, want %d and 0", shown.Free, shown.LiveBytes, want)
				}
				want := shown.Free - min(shown.Free, shown.Capacity/20) // 5 % is withheld
				if df, err := m.StatFS(t.Context()); err != nil || df.Free != want {
					t.Errorf("df shows %d bytes free (%v), want %d", df.Free, err, want)
				}
			})
		})
	}
}

// fakeServers are chunk servers that only delete. Some may be unreachable.
type fakeServers struct {
	mu      sync.Mutex
	down    map[fs.ServerID]bool
	deleted map[fs.ServerID][]fs.ShardAddr
}

type fakeServer struct {
	fs.ShardStore
	s  *fakeServers
	id fs.ServerID
}

func (s *fakeServers) Server(id fs.ServerID) (fs.ShardStore, error) {
	return &fakeServer{s: s, id: id}, nil
}

func (f *fakeServer) Delete(_ context.Context, addrs []fs.ShardAddr) error {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	if f.s.down[f.id] {
		return fs.E("delete", fs.KindUnavailable, "", nil)
	}
	f.s.deleted[f.id] = append(f.s.deleted[f.id], addrs...)
	return nil
}

func (s *fakeServers) count(id fs.ServerID) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.deleted[id])
}

// TestDeadStripes checks that the shards of deleted files are deleted on every member, and that an
// unreachable server delays only its own stripes.
func TestDeadStripes(t *testing.T) {
	servers := &fakeServers{down: map[fs.ServerID]bool{3: true}, deleted: map[fs.ServerID][]fs.ShardAddr{}}
	n := memory(t, Options{Servers: servers, FixedPlacement: true})
	m := openSession(t, n, "a")
	propose := func(ops ...fs.Op) fs.Result {
		t.Helper()
		res, err := m.Propose(t.Context(), &fs.Tx{Ops: ops}, fs.Committed)
		if err != nil {
			t.Fatal(err)
		}
		return res
	}
	for i := range 3 {
		propose(&fs.PutServer{Info: fs.ServerInfo{UUID: fmt.Sprint(i)}})
	}
	propose(&fs.PutPG{PG: fs.PG{Scheme: fs.Scheme{K: 1, M: 1}, Members: []fs.ServerID{1, 2}, Writable: true, Weight: 1}},
		&fs.PutPG{PG: fs.PG{Scheme: fs.Scheme{K: 1, M: 1}, Members: []fs.ServerID{2, 3}, Writable: true, Weight: 1}})
	const files = 700
	for pg := fs.PGID(1); pg <= 2; pg++ {
		var ops []fs.Op
		for i := range files {
			ino, stripe, err := m.Alloc(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			ops = append(ops,
				&fs.Create{Parent: fs.RootIno, Name: fmt.Sprint(pg, i), Ino: ino, Mode: fs.ModeRegular | 0o644},
				&fs.Commit{Ino: ino, MinSize: 100, Extents: []fs.Extent{{Len: 100, PG: pg, Stripe: stripe, StripeLen: 100}},
					Stripes: []fs.Stripe{{ID: stripe, PG: pg, Len: 100}}})
		}
		propose(ops...)
		ops = ops[:0]
		for i := range files {
			ops = append(ops, &fs.Unlink{Parent: fs.RootIno, Name: fmt.Sprint(pg, i)})
		}
		propose(ops...)
	}
	until(t, "the shards are deleted where that is possible", func() bool {
		if err := releaseAll(t.Context(), m); err != nil {
			t.Fatal(err)
		}
		return servers.count(1) >= files && servers.count(2) >= 2*files
	})
	until(t, "the records of the first group are gone", func() bool {
		list, err := m.Stripes(t.Context(), fs.DeadStripes, 0, 10*files)
		if err != nil {
			t.Fatal(err)
		}
		return len(list) == files && !slices.ContainsFunc(list, func(s fs.Stripe) bool { return s.PG == 1 })
	})
	servers.mu.Lock()
	servers.down[3] = false
	servers.mu.Unlock()
	n.collector.Kick()
	until(t, "all records are gone", func() bool {
		list, err := m.Stripes(t.Context(), fs.AllStripes, 0, 10)
		if err != nil {
			t.Fatal(err)
		}
		return len(list) == 0 && servers.count(3) >= files
	})
	checkState(t, n)
}
