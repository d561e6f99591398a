package janitor_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// settleTime is how long these tests give a cluster to move a few stripes, in virtual time.
const settleTime = 3 * time.Minute

// checkShardsOutside fails unless each live stripe has enough shards on the disks of the other
// hosts.
func (s *site) checkShardsOutside(dead ...*testcluster.Host) {
	s.T.Helper()
	ctx := s.T.Context()
	shards := map[fs.ShardAddr]bool{}
	for _, h := range s.hosts {
		for _, disk := range h.Disks {
			list, err := disk.List(ctx, fs.ShardAddr{}, 1<<20)
			s.Must(err)
			for _, shard := range list {
				shards[shard.Addr] = shards[shard.Addr] || !h.Down.Load() && !slices.Contains(dead, h)
			}
		}
	}
	m, err := s.Meta.ClusterMap(ctx)
	s.Must(err)
	stripes, err := s.Meta.Stripes(ctx, fs.AllStripes, 0, 1<<20)
	s.Must(err)
	for _, st := range stripes {
		pg, left := m.PGs[st.PG-1], 0
		for i := range pg.Members {
			if shards[fs.ShardAddr{PG: st.PG, Stripe: st.ID, Index: uint8(i)}] {
				left++
			}
		}
		if st.Live > 0 && left < int(pg.Scheme.K) {
			s.T.Fatalf("stripe %+v has %d shards outside %s; its group is %+v", st, left, dead[0].Name, pg)
		}
	}
}

// checkAnyHostMayFail lets the cluster settle, and then counts the shards outside each host.
func (s *site) checkAnyHostMayFail() {
	s.T.Helper()
	time.Sleep(settleTime)
	s.rest()
	for _, h := range s.hosts {
		s.checkShardsOutside(h)
	}
}

func TestOlderDataSurvivesAnyHost(t *testing.T) {
	t.Parallel()
	for _, disks := range [][]int{{3, 1}, {6, 1, 1}, {3, 3}} {
		t.Run(fmt.Sprint(disks), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newSite(t, disks[0])
				s.put(100 << 10)
				s.put(200 << 10)
				s.join(disks[1:]...)
				s.checkAnyHostMayFail()
			})
		})
	}
}

func TestThreeHostsShrinkToTwo(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3, 3, 3)
		s.put(100 << 10)
		s.drain(s.hosts[2], true)
		s.rest()
		s.remove(s.hosts[2])
		for _, h := range s.hosts { // at once: the drain ends only when the data is safe
			s.checkShardsOutside(h)
		}
	})
}

// TestAddedDisksProtectOlderData gives a host with one disk two more.
func TestAddedDisksProtectOlderData(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.put(100 << 10)
		added := s.Join(2)
		s.Change(added, func(x *fs.ServerInfo) { x.Domain = fmt.Sprint(s.hosts[0].Name, "/", x.ID) })
		s.hosts = append(s.hosts, added)
		time.Sleep(settleTime)
		s.checkShardsOutside(s.hosts[0])
	})
}

func TestOlderDataSurvivesTwoHosts(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.put(100 << 10)
		s.join(3, 3)
		s.put(100 << 10)
		s.join(1, 1, 2)
		s.put(100 << 10)
		setting := fs.Protection{Against: fs.NodeDomain, Failures: 2}
		op := &fs.PutNote{Name: fs.ProtectionNote, Value: setting.Append(nil)}
		_, err := s.Meta.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{op}}, fs.Committed)
		s.Must(err)
		s.checkAnyHostMayFail()
		for _, a := range s.hosts {
			for _, b := range s.hosts {
				s.checkShardsOutside(a, b)
			}
		}
	})
}

// lateMeta calls before when its janitor is about to change a group.
type lateMeta struct {
	fs.Meta
	before func()
}

func (m lateMeta) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if _, ok := tx.Ops[0].(*fs.PutPG); ok {
		m.before()
	}
	return m.Meta.Propose(ctx, tx, wait)
}

// TestStripeCommittedBeforeTakeOver has a writer with an old map commit a stripe between the last
// pass of a move and its end.
func TestStripeCommittedBeforeTakeOver(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 1)
		old, err := s.Meta.ClusterMap(t.Context())
		s.Must(err)
		written := make(chan error, 1)
		write := sync.OnceFunc(func() {
			c := s.NewClient(func(m fs.Meta) fs.Meta { return m })
			c.Stripes().SetMap(old)
			written <- c.WriteFile(t.Context(), testcluster.Root, "/late", make([]byte, 100<<10), 0o644)
		})
		s.hosts = append(s.hosts, s.JoinWith(1, func(m fs.Meta) fs.Meta { return lateMeta{m, write} }))
		s.Must(<-written)
		s.checkAnyHostMayFail()
	})
}

// TestRepairWithAnOldMap has a janitor repair a stripe that lacks a parity shard which its own map
// does not know yet.
func TestRepairWithAnOldMap(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		ctx, s := t.Context(), newSite(t, 1)
		c := s.NewClient(func(m fs.Meta) fs.Meta { return m })
		s.Must(c.Stripes().Refresh(ctx))
		s.join(1)
		s.rest()
		s.Must(c.WriteFile(ctx, testcluster.Root, "/late", make([]byte, 100<<10), 0o644))
		degraded, err := s.Meta.Stripes(ctx, fs.MissingStripes, 0, 1)
		s.Must(err)
		for _, st := range degraded { // unless another janitor was quicker
			s.Must(client.NewJanitor(c, func() map[fs.ServerID]fs.ShardStore { return nil }).Repair(ctx, st))
		}
		s.checkAnyHostMayFail()
	})
}

// TestRewritingStopsAtFourFifths has more data than the second host can take. No time passes while
// it is rewritten, so the heartbeats cannot stop that.
func TestRewritingStopsAtFourFifths(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		const capacity = 40 << 20
		s := newSite(t, 3)
		for range 12 {
			s.put(fs.MaxStripe)
		}
		s.join(1)
		disk := s.hosts[1].Disks[0]
		disk.SetCapacity(capacity)
		time.Sleep(settleTime)
		st, err := disk.Status(t.Context())
		s.Must(err)
		if st.LiveBytes < capacity/5*4 || st.LiveBytes > capacity/5*4+fs.MaxStripe {
			t.Errorf("%d of %d bytes are taken", st.LiveBytes, capacity)
		}
	})
}

// TestFreeSpaceIsWritable fills unequal hosts, whose largest must never keep data to itself.
func TestFreeSpaceIsWritable(t *testing.T) {
	t.Parallel()
	for _, disks := range [][]int{{3, 1}, {6, 1, 1}} {
		t.Run(fmt.Sprint(disks), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newSite(t, disks...)
				for _, h := range s.hosts {
					for _, disk := range h.Disks {
						disk.SetCapacity(16 << 20)
					}
				}
				time.Sleep(2 * time.Second)
				size, err := s.Meta.StatFS(t.Context())
				s.Must(err)
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				written, data := uint64(0), make([]byte, 1<<20)
				for {
					err = s.Client.WriteFile(ctx, testcluster.Root, fmt.Sprint("/f", written), data, 0o644)
					if err != nil {
						break
					}
					written += uint64(len(data))
				}
				if fs.KindOf(err) != fs.KindNoSpace || written < size.Free || written > size.Free/4*5 {
					t.Errorf("%d bytes were called free, and %d written: %v", size.Free, written, err)
				}
				s.checkShardsOutside(s.hosts[0])
			})
		})
	}
}
