package meta

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestUnreachableServerIsDrained checks that a server's shards move after a long absence, but not
// after a short one, whatever the wall clock does.
func TestUnreachableServerIsDrained(t *testing.T) { testkit.Simulate(t, unreachableServerIsDrained) }

func unreachableServerIsDrained(t *testing.T) {
	var skew atomic.Int64
	n, err := Memory(Options{Clock: func() int64 { return time.Now().UnixNano() + skew.Load() }, SessionTTL: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close() // nothing is kept
	s, err := n.OpenSession(t.Context(), "test")
	if err != nil {
		t.Fatal(err)
	}
	var status []fs.ServerStatus
	for i := range 4 {
		res, err := s.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{&fs.PutServer{Info: fs.ServerInfo{
			UUID: fmt.Sprint(i), Domain: fmt.Sprintf("box%d/0", i),
		}}}}, fs.Committed)
		if err != nil {
			t.Fatal(err)
		}
		status = append(status,
			fs.ServerStatus{ID: fs.ServerID(res.Ops[0].ID), Capacity: 1 << 40, Free: 1 << 40, CPUIdle: 1})
	}
	last := status[3].ID
	// after lets time pass, and reports the servers in here until every group satisfies is.
	after := func(what string, pass time.Duration, here []fs.ServerStatus, is func(fs.PG) bool) {
		t.Helper()
		for ; pass > 0; pass -= time.Second {
			if _, err := s.ReportStatus(t.Context(), here); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		testkit.Eventually(t, what, func() error {
			m, err := s.ReportStatus(t.Context(), here)
			if err != nil || len(m.PGs) > 0 && !slices.ContainsFunc(m.PGs, func(pg fs.PG) bool { return !is(pg) }) {
				return err
			}
			return fmt.Errorf("the groups are %+v", m.PGs)
		})
	}
	after("all servers report", 0, status, func(pg fs.PG) bool { return pg.Writable })
	skew.Store(int64(time.Hour))
	after("one is unreachable", time.Minute, status[:3], func(pg fs.PG) bool {
		return pg.Writable != slices.Contains(pg.Members, last) && len(pg.Next) == 0
	})
	skew.Store(int64(-time.Hour))
	after("it stays unreachable", 10*time.Minute, status[:3], func(pg fs.PG) bool {
		return !slices.Contains(pg.Members, last) || len(pg.Next) > 0 && !slices.Contains(pg.Next, last)
	})
}
