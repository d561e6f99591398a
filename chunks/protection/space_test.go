package protection

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// sized returns a map of disks, as for mapOf, that have 600 bytes each and the given free bytes.
func sized(disks string, free ...uint64) *fs.ClusterMap {
	m := mapOf(plain, disks)
	for i, bytes := range free {
		m.Status[i].Capacity, m.Status[i].Free, m.Status[i].LiveBytes = 600, bytes, 600-bytes
	}
	return &m
}

func TestMeasure(t *testing.T) {
	for _, c := range []struct {
		m                        *fs.ClusterMap
		capacity, free, unusable uint64 // the last on node a
	}{
		{sized("a a a", 600, 600, 600), 1200, 1200, 0},
		{sized("a a a b", 600, 600, 600, 600), 600, 600, 1200},
		{sized("a a a b", 600, 600, 600, 0), 600, 0, 1200},
		{sized("a a a b-", 600, 600, 600, 600), 1200, 1200, 0},
		{sized("a a a b?", 600, 600, 600, 600), 1200, 900, 0},
	} {
		if got := Measure(c.m); got.Capacity != c.capacity || got.Free != c.free || got.Unusable["a"] != c.unusable {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

// TestHeadroomIgnoresOtherPrograms has disks whose file systems are mostly taken by something else.
func TestHeadroomIgnoresOtherPrograms(t *testing.T) {
	m := sized("a b", 100, 100)
	if got := Headroom(m); got != 0 {
		t.Errorf("with 500 bytes of shards: %d", got)
	}
	m.Status[0].LiveBytes, m.Status[1].LiveBytes = 0, 0
	if got := Headroom(m); got != 80 {
		t.Errorf("without shards: %d", got)
	}
}

func TestShortage(t *testing.T) {
	for _, c := range []struct {
		m    *fs.ClusterMap
		want []string
	}{
		{sized("a a b", 600, 600, 600), nil},
		{sized("a a b", 600, 600, 0), []string{"b"}},
		{sized("a b c", 0, 20, 10), []string{"a", "c"}},
		{sized("a a", 0, 0), []string{"a", "a"}},
	} {
		size, nodes := Shortage(c.m, 200)
		if !slices.Equal(nodes, c.want) {
			t.Errorf("%+v: got %v", c, nodes)
		}
		for _, node := range nodes {
			c.m.Servers = append(c.m.Servers, fs.ServerInfo{Domain: node + "/new"})
			c.m.Status = append(c.m.Status, fs.ServerStatus{Capacity: size, Free: size})
		}
		if got := Headroom(c.m); got < 200 || len(nodes) > 0 && got > 202 {
			t.Errorf("%+v: with disks of %d bytes, %d can be rewritten", c, size, got)
		}
	}
}

// TestBudgetAllowsForOldReports has a mirror whose repair has ended after its disk's last report.
func TestBudgetAllowsForOldReports(t *testing.T) {
	const gib = 1 << 30
	m := &fs.ClusterMap{
		Servers: []fs.ServerInfo{{ID: 1, Domain: "a/1"}, {ID: 2, Domain: "b/2"}},
		Status:  []fs.ServerStatus{{Free: 20 * gib, LiveBytes: 80 * gib}, {Free: 50 * gib}},
		PGs:     []fs.PG{{ID: 1, Scheme: fs.Scheme{K: 1, M: 1}, Members: []fs.ServerID{1, 2}}},
	}
	for _, missing := range []uint32{2, 0} {
		b := NewBudget(m, []fs.CensusRow{{PG: 1, Missing: missing, Stripes: 1, Bytes: 40 * gib}})
		if !b.Allows(2, 4*gib) || b.Allows(2, 6*gib) {
			t.Errorf("with the missing shards %b, the headroom is %d MiB", missing, b.Headroom()>>20)
		}
	}
}
