package stripe_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// unchangingLeader never revises its groups.
type unchangingLeader struct {
	fs.Maintenance
	m fs.ClusterMap
}

func (l unchangingLeader) ClusterMap(context.Context) (fs.ClusterMap, error) { return l.m, nil }

func (l unchangingLeader) ReportStatus(context.Context, []fs.ServerStatus) (fs.ClusterMap, error) {
	return l.m, nil
}

// TestSpareIsNoShortcutToSpace fills a disk of the regular group, for a moment and then for good.
func TestSpareIsNoShortcutToSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		regular := fs.PG{ID: 1, Scheme: fs.Scheme{K: 2, M: 1}, Members: []fs.ServerID{1, 2, 3}, Writable: true, Weight: 1}
		spare := fs.PG{ID: 2, Scheme: fs.Scheme{K: 1, M: 1}, Members: []fs.ServerID{1, 2}, Writable: true}
		small := chunks.NewMem(3)
		servers := testcluster.Servers{1: chunks.NewMem(1), 2: chunks.NewMem(2), 3: small}
		m := fs.ClusterMap{Index: 1, PGs: []fs.PG{regular, spare}}
		for _, id := range regular.Members {
			m.Servers = append(m.Servers, fs.ServerInfo{ID: id})
			m.Status = append(m.Status, fs.ServerStatus{ID: id, Capacity: 1 << 30, Free: 1 << 30})
			m.Scores = append(m.Scores, 100)
		}
		store := client.NewStripes(unchangingLeader{m: m}, servers, 1)
		write := func(id fs.StripeID, want fs.PG) {
			t.Helper()
			s, _, err := store.Write(t.Context(), id, fs.Owner{}, make([]byte, 100_000))
			if err != nil || s.PG != want.ID {
				t.Errorf("stripe %d went to group %d, want %d: %v", id, s.PG, want.ID, err)
			}
		}
		small.SetCapacity(1)
		time.AfterFunc(time.Second, func() { small.SetCapacity(60_000) })
		write(1, regular)
		write(2, spare)
		began := time.Now()
		write(3, spare)
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the next write has waited again, for %v", waited)
		}
	})
}
