package meta

import (
	"context"
	"fmt"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
)

// slowUplinks lets each node send rate bytes a second. All its connections share one queue.
func slowUplinks(g *grid, rate int) {
	var mu sync.Mutex
	free := map[string]time.Time{}
	g.net.SetFault(func(w wire.Write) wire.Fault {
		mu.Lock()
		defer mu.Unlock()
		wait := max(time.Until(free[w.From]), 0) + time.Duration(w.N)*time.Second/time.Duration(rate)
		free[w.From] = time.Now().Add(wait)
		return wire.Fault{Delay: wait + 5*time.Millisecond}
	})
}

// slowLogDisk takes a second for each MiB of a large write to the raft log, once slow is set.
type slowLogDisk struct {
	disk.FS
	slow *atomic.Bool
}

type slowLogFile struct {
	disk.File
	slow *atomic.Bool
}

func (d slowLogDisk) OpenFile(name string, mode disk.Flag) (disk.File, error) {
	f, err := d.FS.OpenFile(name, mode)
	if err != nil || path.Ext(name) != ".wal" {
		return f, err
	}
	return slowLogFile{f, d.slow}, nil
}

func (f slowLogFile) WriteAt(b []byte, off int64) (int, error) {
	if f.slow.Load() {
		time.Sleep(time.Duration(len(b)>>20) * time.Second)
	}
	return f.File.WriteAt(b, off)
}

// wantNoElection starts three voters. After hinder, it commits an entry of some megabytes, and
// checks that all get it within the term.
func wantNoElection(t *testing.T, megabytes int, hinder func(g *grid, slowDisks *atomic.Bool)) {
	g := newGrid(t)
	var slowDisks atomic.Bool
	for i := range 3 {
		x := g.add(fmt.Sprint("n", i+1), i > 0)
		x.adjust = func(o *Options) {
			o.Dir = ""
			o.Disk = slowLogDisk{disk.NewMem(), &slowDisks}
			o.Reserve = 2 << 20
			o.Away = time.Hour
		}
		x.start()
	}
	lead := g.leader(3)
	m := openSession(t, lead.node, "test")
	tx := copies(t, m, inlineTable(t, m), "copy", megabytes)
	term, _ := lead.node.log.Position()
	changed := lead.node.LeadershipChanged()

	hinder(g, &slowDisks)
	defer g.net.SetFault(nil)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	began := time.Now()
	if _, err := m.Propose(ctx, tx, fs.Committed); err != nil {
		t.Fatalf("after %v: %v", time.Since(began), err)
	}
	t.Logf("committed after %v", time.Since(began))

	_, commit := lead.node.log.Position()
	for _, x := range g.nodes {
		until(t, x.name+" to apply the entry", func() bool { return x.node.applied.Load() >= commit })
		if now, _ := x.node.log.Position(); now != term {
			t.Errorf("the term of %s has risen from %d to %d", x.name, term, now)
		}
	}
	select {
	case <-changed:
		t.Error("the leader has stepped down")
	default:
	}
	g.converged()
}

func TestLargeEntryOnSlowLink(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		wantNoElection(t, 2, func(g *grid, _ *atomic.Bool) { slowUplinks(g, 125_000) })
	})
}

// TestLargeEntryOnSlowDisks takes longer for the write than the leader waits for a disk that hangs,
// or for a response.
func TestLargeEntryOnSlowDisks(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		wantNoElection(t, 9, func(_ *grid, slowDisks *atomic.Bool) { slowDisks.Store(true) })
	})
}

// TestLargeEntryOnBreakingLink resets each connection before it has carried the whole entry.
func TestLargeEntryOnBreakingLink(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		wantNoElection(t, 3, func(g *grid, _ *atomic.Bool) {
			g.net.SetFault(func(w wire.Write) wire.Fault { return wire.Fault{Cut: w.Before > 1<<20} })
		})
	})
}
