package janitor_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// site is a cluster together with the files that it must keep.
type site struct {
	*testcluster.Hosts
	hosts []*testcluster.Host
	files map[string][]byte
}

func newSite(t *testing.T, disks ...int) *site {
	s := &site{Hosts: testcluster.NewHosts(t, meta.Options{}), files: map[string][]byte{}}
	s.join(disks...)
	s.rest()
	return s
}

func (s *site) join(disks ...int) {
	for _, n := range disks {
		s.hosts = append(s.hosts, s.Join(n))
	}
	time.Sleep(2 * time.Second)
}

func (s *site) put(size int) string {
	name, data := fmt.Sprint("/", len(s.files)), make([]byte, size)
	_, err := rand.NewChaCha8([32]byte{byte(len(s.files)), byte(len(s.files) >> 8)}).Read(data)
	s.Must(err)
	s.Must(s.Write(name, data))
	s.files[name] = data
	return name
}

func (s *site) drain(h *testcluster.Host, on bool) {
	s.Change(h, func(x *fs.ServerInfo) { x.Draining = on })
}

func (s *site) remove(h *testcluster.Host) {
	h.Down.Store(true)
	s.Change(h, func(x *fs.ServerInfo) { x.Lost, x.Draining = true, false })
}

// rest waits until nothing moves, and no stripe is degraded or needs a drained or lost disk. It
// then verifies all files, and returns the number of live stripes.
func (s *site) rest() (stripes int) {
	s.T.Helper()
	var err error
	for range 200 {
		time.Sleep(3 * time.Second)
		if stripes, err = s.atRest(); err == nil {
			break
		}
	}
	s.Must(err)
	s.Must(s.Client.Stripes().Refresh(s.T.Context()))
	for name, want := range s.files {
		if got, err := s.Read(name); err != nil || !bytes.Equal(got, want) {
			s.T.Fatalf("%s has %d bytes of %d, or other content: %v", name, len(got), len(want), err)
		}
	}
	return stripes
}

func (s *site) atRest() (stripes int, err error) {
	m, err := s.Meta.ClusterMap(s.T.Context())
	s.Must(err)
	list, err := s.Meta.Stripes(s.T.Context(), fs.AllStripes, 0, 1<<20)
	s.Must(err)
	if i := slices.IndexFunc(m.PGs, func(pg fs.PG) bool { return len(pg.Next) > 0 }); i >= 0 {
		return 0, fmt.Errorf("a group still moves: %+v", m.PGs[i])
	}
	gone := func(id fs.ServerID) bool { return m.Servers[id-1].Lost || m.Servers[id-1].Draining }
	for _, st := range list {
		if st.Live == 0 {
			continue
		}
		if pg := m.PGs[st.PG-1]; st.Missing != 0 || slices.ContainsFunc(pg.Members, gone) {
			return 0, fmt.Errorf("stripe %+v is in group %+v", st, pg)
		}
		stripes++
	}
	return stripes, nil
}

// TestDrainsEnd moves all data from generation to generation of hosts, so that schemes shrink and
// grow again.
func TestDrainsEnd(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		for _, disks := range [][]int{{1}, {6}, {1, 1}, {2, 2, 2}, {2}, {1, 1, 1}, {1}} {
			s.put(20 << 10)
			old := s.hosts
			s.hosts = nil
			s.join(disks...)
			for _, h := range old {
				s.drain(h, true)
			}
			s.rest()
			for _, h := range old {
				s.remove(h)
			}
			s.rest()
		}
	})
}

// TestDrainsKeepHistory drains hosts whose data only a snapshot and the trash still need, to fewer
// disks than its stripes have shards.
func TestDrainsKeepHistory(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		propose := func(op fs.Op) {
			_, err := s.Meta.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{op}}, fs.Committed)
			s.Must(err)
		}
		propose(&fs.SetHistory{Mode: fs.HistoryOn})
		overwritten, kept := s.put(100<<10), s.put(20<<10)
		propose(&fs.Snapshot{Name: "s"})
		deleted := s.put(50 << 10)
		s.files["/.past/s"+overwritten], s.files["/.past/s"+kept] = s.files[overwritten], s.files[kept]
		s.files["/.past/deleted"+deleted], s.files[overwritten] = s.files[deleted], []byte("new")
		s.Must(s.Write(overwritten, s.files[overwritten]))
		propose(&fs.Unlink{Parent: fs.RootIno, Name: deleted[1:]})
		delete(s.files, deleted)
		s.join(1)
		s.drain(s.hosts[0], true)
		s.rest()
		s.remove(s.hosts[0])
		s.rest()
	})
}

// TestInterruptedDrainsEnd disturbs a drain at several moments.
func TestInterruptedDrainsEnd(t *testing.T) {
	for name, disturb := range map[string]func(*site){
		"canceled":         func(s *site) { s.drain(s.hosts[0], false) },
		"its host is down": func(s *site) { s.hosts[0].Down.Store(true) },
		"its host is lost": func(s *site) { s.remove(s.hosts[0]) },
		"another is lost":  func(s *site) { s.remove(s.hosts[1]) },
		"another is full":  func(s *site) { s.hosts[1].Disks[0].SetCapacity(1) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Simulate(t, func(t *testing.T) {
				for after := time.Duration(0); after < 8*time.Second; after += 2700 * time.Millisecond {
					s := newSite(t, 1, 1, 1, 1)
					for range 8 {
						s.put(20 << 10)
					}
					s.drain(s.hosts[0], true)
					time.Sleep(after)
					disturb(s)
					s.rest()
				}
			})
		})
	}
}

// TestRestripeKeepsFilesPacked checks that small files still share stripes after a restripe.
func TestRestripeKeepsFilesPacked(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 1, 1, 1)
		var inos []fs.Ino
		for i := range 300 {
			a, err := s.Client.Resolve(t.Context(), s.put(2000), true)
			s.Must(err)
			inos = append(inos, a.Ino)
			if i%100 == 0 {
				s.put(1 << 20)
			}
		}
		_, err := client.NewJanitor(s.Client, nil).Pack(t.Context(), inos, 0)
		s.Must(err)
		before := s.rest()
		s.remove(s.hosts[2])
		if after := s.rest(); after > before+1 { // each of the two hosts packs its share
			t.Errorf("%d stripes became %d", before, after)
		}
		time.Sleep(time.Minute)
		list, err := s.Meta.Stripes(t.Context(), fs.AllStripes, 0, 1000)
		s.Must(err)
		if slices.ContainsFunc(list, func(st fs.Stripe) bool { return st.Live == 0 }) {
			t.Errorf("dead stripes wait for the lost disk: %+v", list)
		}
	})
}

// TestReplacementKeepsStripes gives up a disk a moment before its replacement is there, as `wakefs
// disk replace` does. Whenever that happens, the stripes are rebuilt, and none becomes narrower.
func TestReplacementKeepsStripes(t *testing.T) {
	t.Parallel()
	for after := time.Duration(0); after < 10*time.Second; after += 2 * time.Second {
		t.Run(fmt.Sprint("after ", after), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newSite(t, 1, 1, 1)
				s.put(1 << 20)
				before, err := s.Meta.Stripes(t.Context(), fs.AllStripes, 0, 1000)
				s.Must(err)

				time.Sleep(after)
				s.remove(s.hosts[2])
				time.Sleep(5 * time.Second)
				s.join(1)
				s.rest()

				now, err := s.Meta.Stripes(t.Context(), fs.AllStripes, 0, 1000)
				s.Must(err)
				if !slices.Equal(now, before) {
					t.Errorf("the stripes %+v became %+v", before, now)
				}
			})
		})
	}
}

// writingMeta changes a file whenever its janitor is about to store a stripe.
type writingMeta struct {
	fs.Meta
	write func()
}

func (m writingMeta) Alloc(ctx context.Context) (fs.Ino, fs.StripeID, error) {
	m.write()
	return m.Meta.Alloc(ctx)
}

// TestRestripeMovesBusyFile checks that a drain ends although a file changes during each attempt to
// rewrite it, and that the changes survive.
func TestRestripeMovesBusyFile(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		s := &site{Hosts: testcluster.NewHosts(t, meta.Options{}), files: map[string][]byte{}}
		var name string
		writes, changed := 0, make(chan []byte, 1)
		leader := s.JoinWith(3, func(m fs.Meta) fs.Meta { // its janitor rewrites stranded data
			return writingMeta{m, func() {
				ctx, want := t.Context(), <-changed
				defer func() { changed <- want }()
				writes++
				copy(want[writes*1000:], "changed")
				a, err := s.Client.Resolve(ctx, name, true)
				var h *client.Handle
				if err == nil {
					h, _, err = s.Client.Open(ctx, testcluster.Root, a.Ino, client.Write)
				}
				if err == nil {
					err = errors.Join(h.WriteAt(ctx, []byte("changed"), int64(writes*1000), false), h.Flush(ctx),
						h.Release(ctx))
				}
				if err != nil && ctx.Err() == nil {
					t.Error(err)
				}
			}}
		})
		time.Sleep(2 * time.Second)
		name = s.put(200 << 10)
		want := bytes.Clone(s.files[name])
		delete(s.files, name)
		changed <- want
		s.Join(1)
		s.drain(leader, true)
		s.rest()
		s.remove(leader)
		s.files[name] = <-changed
		changed <- want
		s.rest()
		if writes == 0 {
			t.Error("the file never changed")
		}
	})
}

// TestParityGrowsDespiteLostStripe checks that a stripe that cannot be read does not hold up the
// move of its group.
func TestParityGrowsDespiteLostStripe(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 1)
		delete(s.files, s.put(100<<10))
		disk := s.hosts[0].Disks[0]
		shards, err := disk.List(t.Context(), fs.ShardAddr{}, 1)
		s.Must(err)
		s.Must(disk.Delete(t.Context(), []fs.ShardAddr{shards[0].Addr}))
		s.join(1)
		time.Sleep(time.Minute)
		m, err := s.Meta.ClusterMap(t.Context())
		s.Must(err)
		if m.PGs[0].Scheme.M != 1 || len(m.PGs[0].Next) > 0 {
			t.Errorf("the group is %+v", m.PGs[0])
		}
	})
}
