package placement

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// fill simulates clients and a leader that write to servers of the given sizes, one per host, until
// writes keep failing. It returns the number of user bytes written.
func fill(t *testing.T, room []uint64) (data uint64) {
	t.Helper()
	rng := testkit.Rand(t)
	p := New(t.Context(), nil, Config{ReportTTL: 10 * time.Second})
	m := fs.ClusterMap{}
	free := make([]uint64, len(room))
	for i := range room {
		m.Servers = append(m.Servers, fs.ServerInfo{ID: fs.ServerID(i + 1), Domain: fmt.Sprintf("box%d/0", i)})
		free[i] = room[i]
	}
	replan := func() {
		for _, pg := range plan(p.survey(&m), m.PGs, rng) {
			if pg.ID == 0 {
				pg.ID = fs.PGID(len(m.PGs) + 1)
				m.PGs = append(m.PGs, pg)
			} else {
				m.PGs[pg.ID-1] = pg
			}
		}
	}
	refused := 0
	for second := 0; refused < 20; second++ {
		time.Sleep(time.Second)
		if second%2 == 0 {
			for i := range room {
				p.observe([]fs.ServerStatus{{ID: fs.ServerID(i + 1), Capacity: room[i], Free: free[i], CPUIdle: 1}}, false)
			}
		}
		replan()
		wrote := false
	writes:
		for range 32 {
			g := conscience.PickPG(m.PGs, func(fs.PGID) int64 { return 0 }, rng)
			if g < 0 {
				break
			}
			pg := &m.PGs[g]
			shard := uint64(pg.Scheme.ShardLen(fs.MaxStripe))
			for _, id := range pg.Members {
				if free[id-1] < shard {
					p.observe([]fs.ServerStatus{{ID: id, Failed: "no space"}}, false)
					replan()
					continue writes
				}
			}
			for _, id := range pg.Members {
				free[id-1] -= shard
			}
			data += fs.MaxStripe
			wrote = true
		}
		if refused++; wrote {
			refused = 0
		}
	}
	return data
}

// TestUnequalDisks checks that servers of different sizes are filled to nearly the theoretical
// limit.
func TestUnequalDisks(t *testing.T) { synctest.Test(t, unequalDisks) }

func unequalDisks(t *testing.T) {
	for _, c := range []struct {
		sizes []uint64
		least float64 // fraction of the theoretical limit
	}{
		{[]uint64{1, 2, 4}, 0.99}, // 2+1 over all, then 1+1
		{[]uint64{1, 1, 2, 4}, 0.99},
		{[]uint64{4, 4, 4, 4}, 0.99},
		{[]uint64{1, 2, 3, 4, 5}, 0.99},
		{[]uint64{1, 2, 3, 4, 5, 6}, 0.94}, // 4+2 over all: few groups that wide leave out a server
		{[]uint64{1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 2, 4}, 0.99},
	} {
		room := make([]uint64, len(c.sizes))
		for i, s := range c.sizes {
			room[i] = s << 31
		}
		want, got := conscience.Usable(room, len(room)), fill(t, room)
		if share := float64(got) / float64(want); share < c.least {
			t.Errorf("disks of %v take %.2f, and could take %.2f", c.sizes, float64(got)/(1<<31), float64(want)/(1<<31))
		}
	}
}
