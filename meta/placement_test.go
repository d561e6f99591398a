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
// after a short one.
func TestUnreachableServerIsDrained(t *testing.T) {
	var clock atomic.Int64
	clock.Store(time.Now().UnixNano())
	n, err := Memory(Options{Clock: clock.Load})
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
	// after advances the clock, and reports the servers in here until every group satisfies is.
	after := func(what string, pass time.Duration, here []fs.ServerStatus, is func(fs.PG) bool) {
		t.Helper()
		clock.Add(int64(pass))
		testkit.Eventually(t, what, func() error {
			m, err := s.ReportStatus(t.Context(), here)
			if err != nil || len(m.PGs) > 0 && !slices.ContainsFunc(m.PGs, func(pg fs.PG) bool { return !is(pg) }) {
				return err
			}
			return fmt.Errorf("the groups are %+v", m.PGs)
		})
	}
	after("all servers report", 0, status, func(pg fs.PG) bool { return pg.Writable })
	after("one is unreachable", time.Minute, status[:3], func(pg fs.PG) bool {
		return pg.Writable != slices.Contains(pg.Members, last) && len(pg.Next) == 0
	})
	after("it stays unreachable", 10*time.Minute, status[:3], func(pg fs.PG) bool {
		return !slices.Contains(pg.Members, last) || len(pg.Next) > 0 && !slices.Contains(pg.Next, last)
	})
}
