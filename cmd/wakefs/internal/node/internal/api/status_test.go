package api

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// fixedState is metadata that has only stripes and members.
type fixedState struct {
	fs.Meta
	stripes []fs.Stripe
	members []fs.Member
}

func (f fixedState) Members(context.Context) ([]fs.Member, error) { return f.members, nil }

func (f fixedState) Stripes(_ context.Context, want fs.StripeFilter, after fs.StripeID, limit int) ([]fs.Stripe, error) {
	list := slices.DeleteFunc(slices.Clone(f.stripes), func(s fs.Stripe) bool {
		return s.ID <= after || want == fs.MissingStripes && s.Missing == 0
	})
	return list[:min(limit, len(list))], nil
}

// mapOf returns a map with one group over nodes a, b, c and so on. Each has one disk, whose state
// is a letter of disks: ok, away, lost, draining or full.
func mapOf(scheme fs.Scheme, disks string) (m fs.ClusterMap) {
	g := fs.PG{ID: 1, Scheme: scheme, Writable: true, Weight: 1}
	for i, state := range disks {
		id := fs.ServerID(i + 1)
		m.Servers = append(m.Servers,
			fs.ServerInfo{ID: id, Domain: string(rune('a'+i)) + "/disk", Lost: state == 'l', Draining: state == 'd'})
		m.Status = append(m.Status, fs.ServerStatus{Free: 1 << 30})
		if state == 'a' {
			m.Status[i].Failed = "silent"
		} else if state == 'f' {
			m.Status[i].Free = 0
		}
		if i < scheme.Shards() {
			g.Members = append(g.Members, id)
		}
	}
	m.PGs = []fs.PG{g}
	return m
}

func TestNodeStates(t *testing.T) {
	fine := &report{Replica: meta.Fit}
	for _, c := range []struct {
		disk   string
		report *report
		want   string
	}{
		{"o", fine, admin.NodeOK},
		{"o", &report{}, admin.NodeOK},
		{"f", fine, admin.NodeFull},
		{"o", &report{Replica: meta.LowOnSpace}, admin.NodeFull},
		{"o", &report{Replica: meta.Unwritable, ReplicaErr: "no space"}, admin.NodeFailing},
		{"o", &report{Replica: meta.Stopped, ReplicaErr: "dead disk"}, admin.NodeFailing},
		{"a", nil, admin.NodeAway},
		{"l", nil, admin.NodeAway}, // it has no disks
		{"d", fine, admin.NodeDraining},
	} {
		m := mapOf(fs.Scheme{K: 1}, c.disk)
		h := nodeHandlers{peers: selfOnly(t), session: fixedState{
			stripes: []fs.Stripe{{ID: 1, PG: 1, Live: 1}},
			members: []fs.Member{{ID: "a", Role: fs.NodeMember, Joined: 1, Addr: "a:7400", Meta: "a"}},
		}}
		rows, err := h.rows(t.Context(), &m, nil, nil, stripeSample)
		if err != nil {
			t.Fatal(err)
		}
		addReports(rows, map[string]*report{"a": c.report})
		if n := rows[0]; n.State != c.want || n.Unresponsive != (c.report == nil) || n.Metadata != admin.MetaNone {
			t.Errorf("disk %s, report %+v: got %+v, want %s", c.disk, c.report, n, c.want)
		}
	}
}

// TestReplicaStates checks that the admin API has a name for each condition.
func TestReplicaStates(t *testing.T) {
	for c, want := range map[meta.Condition]string{
		meta.Fit: admin.ReplicaOK, meta.LowOnSpace: admin.ReplicaFull, meta.Unwritable: admin.ReplicaUnwritable,
		meta.Diverged: admin.ReplicaDiverged, meta.Stalled: admin.ReplicaStalled, meta.Stopped: admin.ReplicaStopped,
	} {
		if string(c) != want {
			t.Errorf("the condition %q is called %q in package admin", c, want)
		}
	}
}

func TestRemovedNodesLeaveTheMounts(t *testing.T) {
	removed := time.Now()
	var r removals
	r.observe([]fs.Member{{ID: "1", Name: "box1"}, {ID: "2", Name: "box2"}}, removed.Add(-time.Second))
	r.observe([]fs.Member{{ID: "1", Name: "box1"}}, removed)
	for _, c := range []struct {
		name       string
		heard, now time.Duration // since the removal
		hidden     bool
	}{
		{"box2:/mnt", 0, 10 * time.Second, true},
		{"box2:/mnt", -time.Hour, 0, true},
		{"box2, node on /srv", 0, time.Hour, true},
		{"box2:/other", 10 * time.Second, 11 * time.Second, false},
		{"box2:/later", time.Hour, 2 * time.Hour, false},
		{"box1:/mnt", 0, time.Hour, false},
	} {
		if got := r.explains(&meta.Mount{Name: c.name, Heard: removed.Add(c.heard)}, removed.Add(c.now)); got != c.hidden {
			t.Errorf("%+v: hidden is %v", c, got)
		}
	}
}

// TestNodeIsNotFullOfHistory checks that the list of nodes agrees with the status, for which the
// space of automatic history is free.
func TestNodeIsNotFullOfHistory(t *testing.T) {
	m := mapOf(fs.Scheme{K: 1}, "f")
	h := nodeHandlers{peers: selfOnly(t), session: fixedState{}}
	for want, space := range map[string]*admin.Space{admin.NodeFull: {Files: 1 << 30}, admin.NodeOK: {History: 1 << 30}} {
		rows, err := h.rows(t.Context(), &m, space, nil, stripeSample)
		if err != nil || len(rows) != 1 || rows[0].State != want {
			t.Errorf("with %+v: got %+v, %v, want %s", space, rows, err, want)
		}
	}
}
