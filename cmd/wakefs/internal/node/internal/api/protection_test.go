package api

import (
	"context"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// TestStalledNamesTheDiskToAdd has data on three disks of node a, and a small disk on node b.
func TestStalledNamesTheDiskToAdd(t *testing.T) {
	const gib = 1 << 30
	m := mapOf(fs.Scheme{K: 2, M: 1}, "oooo")
	m.PGs[0].Writable = false
	for i, domain := range []string{"a/0", "a/1", "a/2", "b/0"} {
		m.Servers[i].Domain, m.Status[i].Free = domain, 100*gib
	}
	census := []fs.CensusRow{{PG: 1, Stripes: 1, Bytes: 8 * gib}}
	if p, _ := describeProtection(&m, census); p.ToMove != 8*gib || p.Stalled || len(p.Add) > 0 {
		t.Errorf("with room: %+v", p)
	}
	m.Status[3].Free, m.Status[3].LiveBytes = 2*gib, 8*gib
	p, _ := describeProtection(&m, census)
	// With 10 GiB more, the node has 20, of which the 8 and the 8 are 80 %.
	if !p.Stalled || len(p.Add) != 1 || p.Add[0].NodeID != "b" || (p.Add[0].Size+gib/1000)/gib != 10 {
		t.Errorf("with node b 80 %% full: %+v", p)
	}
	m.PGs = append(m.PGs, fs.PG{ID: 2, Scheme: fs.Scheme{K: 1, M: 1}, Members: []fs.ServerID{1, 4}})
	trash := append(census, fs.CensusRow{PG: 2, Stripes: 1, Bytes: 8 * gib, History: 8 * gib})
	if p, _ := describeProtection(&m, trash); p.Stalled || len(p.Add) > 0 {
		t.Errorf("with node b 80 %% full of history: %+v", p)
	}
	m.Status[3].Failed = "silent"
	if p, _ := describeProtection(&m, census); p.Stalled || len(p.Add) > 0 {
		t.Errorf("with node b unreachable: %+v", p)
	}
}

// TestProtectStoresValidSettings also checks that a request keeps what it does not name.
func TestProtectStoresValidSettings(t *testing.T) {
	ctx := context.Background()
	n, err := meta.Memory(meta.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close() // nothing is kept
	session, err := n.OpenSession(ctx, "test")
	if err != nil {
		t.Fatal(err)
	}
	h := protectHandlers{session: session, clock: func() int64 { return 1 }}
	set := func(q admin.ProtectRequest) error {
		old, next, err := h.requested(ctx, q)
		if err != nil {
			return err
		}
		return h.store(ctx, old, next)
	}
	for _, q := range []admin.ProtectRequest{{Failures: 3}, {Failures: -1}, {Against: "rack"}} {
		if err := set(q); fs.KindOf(err) != fs.KindInvalid {
			t.Errorf("%+v: %v", q, err)
		}
	}
	for _, q := range []admin.ProtectRequest{{Failures: 2}, {Against: "zone"}} {
		if err := set(q); err != nil {
			t.Fatal(err)
		}
	}
	m, err := session.ClusterMap(ctx)
	if err != nil || m.Protection != (fs.Protection{Against: fs.ZoneDomain, Failures: 2}) {
		t.Errorf("the setting is %+v, %v", m.Protection, err)
	}
}

// TestLeftOverShardsAreCounted has a third disk with shards, which is in no group any more.
func TestLeftOverShardsAreCounted(t *testing.T) {
	const gib = 1 << 30
	m := mapOf(fs.Scheme{K: 1, M: 1}, "ooo")
	for i := range m.Status {
		m.Status[i].Capacity, m.Status[i].LiveBytes = 10*gib, 9*gib
	}
	census := []fs.CensusRow{{PG: 1, Stripes: 1, Bytes: 9 * gib}}
	if _, data := describeProtection(&m, census); data.LeftOver != 9*gib {
		t.Errorf("%d bytes are left over", data.LeftOver)
	}
	m.PGs[0].Next = []fs.ServerID{1, 3}
	if _, data := describeProtection(&m, census); data.LeftOver != 0 {
		t.Errorf("during a move to that disk, %d bytes are left over", data.LeftOver)
	}
}
