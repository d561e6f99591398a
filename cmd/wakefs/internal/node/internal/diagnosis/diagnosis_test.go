package diagnosis

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// cluster returns the facts of working nodes with the given roles.
func cluster(roles string) Facts {
	f := Facts{Status: &admin.Status{Data: admin.DataDir{Path: "/srv/my data"}, Groups: []admin.Group{{Writable: true}}}}
	f.Self = "id0"
	f.Data.Target = fs.Tolerance{Disks: 1, Nodes: 1}
	for i, role := range strings.Fields(roles) {
		f.Nodes = append(f.Nodes, Node{Data: "/srv/wakefs", Node: admin.Node{
			ID: fmt.Sprint("id", i), Name: "vm", Addr: fmt.Sprintf("10.0.0.%d:7400", i), State: admin.NodeOK,
			Disks: 1, Metadata: role, Replica: admin.ReplicaOK,
		}})
	}
	return f
}

// misplace puts 3 MiB of data on the first node alone.
func misplace(f *Facts) {
	data := protection.Amount{Stripes: 1, Bytes: 3 << 20}
	f.Data.Below, f.Data.Exposed, f.Data.Misplaced = data, data, data
	f.Data.Survives, f.Data.Critical = fs.Tolerance{Disks: 1}, []string{"id0"}
	f.Status.Protection = &admin.Protection{Below: data.Bytes, ToMove: data.Bytes, Left: 20}
}

func TestProblems(t *testing.T) {
	const three, five = "leads votes votes", "leads votes votes votes votes"
	for _, c := range []struct {
		name, roles string
		harm        func(*Facts)
		kinds       string
		first       string // part of the first problem
	}{
		{"one node", "leads", func(*Facts) {}, "", ""},
		{"two nodes", "leads copy", func(*Facts) {}, "", ""},
		{"a far node", "leads copy far", func(*Facts) {}, "", ""},
		{"three nodes", three, func(*Facts) {}, "", ""},
		{"a join that failed", "leads copy none", func(f *Facts) {
			f.Nodes[2].Addr, f.Nodes[2].Disks, f.Nodes[2].Unresponsive = "", 0, true
		}, "", ""},
		{"new nodes", "leads copy copy", func(*Facts) {}, "no-spare-voter", "only 1 of 3 nodes"},
		{"a node is gone", three, func(f *Facts) {
			f.Nodes[2].Unresponsive, f.Nodes[2].BadDisks, f.Data.Exposed.Stripes = true, []Disk{{3, "silent"}}, 8
		}, "node-unreachable no-redundancy no-spare-voter", "`wakefs node remove id2 --lost --data '/srv/my data'`"},
		{"one of five is gone", five, func(f *Facts) { f.Nodes[2].Unresponsive = true }, "node-unreachable", "10.0.0.2"},
		{"a drained node is gone", five, func(f *Facts) {
			f.Nodes[2].Unresponsive, f.Nodes[2].State = true, admin.NodeDrained
		}, "node-unreachable", "node remove id2 --data"},
		{"a node's release is refused", five, func(f *Facts) {
			f.Nodes[2].Unresponsive = true
			f.Nodes[2].Refused, f.Status.Version = "0.9.0 or earlier", "0.11.0"
		}, "node-unreachable", "0.9.0 or earlier, which cannot work with release 0.11.0; stop all nodes"},
		{"a node starts", three, func(f *Facts) { f.Nodes[1].Starting = true }, "node-unreachable", "is starting"},
		{"the copy is gone", "leads copy", func(f *Facts) {
			f.Nodes[1].Unresponsive, f.Data.SingleCopy, f.Status.Degraded = true, true, 2
		}, "node-unreachable no-redundancy degraded", "10.0.0.1"},
		{"a disk has failed", three, func(f *Facts) {
			f.Nodes[1].BadDisks = []Disk{{2, "input/output\nerror"}}
		}, "disk-failed", "wakefs explain 2 "},
		{"a disk is full", three, func(f *Facts) { f.Nodes[1].BadDisks = []Disk{{ID: 2}} }, "disk-full", "disk 2 of"},
		{"the only disk is full", "leads", func(f *Facts) {
			f.Nodes[0].BadDisks, f.Status.Groups[0].Writable = []Disk{{ID: 1}}, false
		}, "not-writable disk-full", "delete files"},
		{"a metadata disk is full", three, func(f *Facts) {
			f.Nodes[1].Replica = admin.ReplicaFull
		}, "metadata-full", "/srv/wakefs"},
		{"a log cannot be written", three, func(f *Facts) {
			f.Nodes[1].Replica = admin.ReplicaUnwritable
		}, "replica-failed no-spare-voter", "cannot write its raft log"},
		{"a replica has stopped", three, func(f *Facts) {
			f.Nodes[1].Replica, f.Nodes[1].ReplicaErr = admin.ReplicaStopped, "dead disk"
		}, "replica-failed no-spare-voter", "dead disk"},
		{"a replica has stalled", three, func(f *Facts) {
			f.Nodes[1].Replica = admin.ReplicaStalled
		}, "replica-failed", "upgrade"},
		{"stripes in all states", three, func(f *Facts) {
			f.Status.Lost, f.Status.Unreadable, f.Status.Degraded = 1, 3, 5
		}, "lost unreadable degraded", "1 stripe is lost"},
		{"data on one node", "leads copy", misplace, "no-redundancy",
			"3.0 MiB would not survive the loss of node vm (10.0.0.0:7400) for now; data is being moved, 3.0 MiB left, about 20s"},
		{"no space to move it to", "leads copy", func(f *Facts) {
			misplace(f)
			f.Status.Protection.Stalled, f.Status.Protection.Add = true, []admin.NewDisk{{Node: "box2", Size: 1 << 30}}
		}, "no-redundancy", "add a disk of 1.0 GiB to node box2"},
		{"one failure of two", five, func(f *Facts) {
			misplace(f)
			f.Data.Exposed, f.Data.Critical = protection.Amount{}, nil
			f.Data.Survives, f.Data.Target = fs.Tolerance{Disks: 2, Nodes: 1}, fs.Tolerance{Disks: 2, Nodes: 2}
		}, "below-target", "would not survive the loss of 2 nodes"},
		{"new data on one node", "leads copy", func(f *Facts) { f.Data.WritesBelow = true }, "below-target", "new data"},
		{"three voters for two failures", "leads votes votes copy copy", func(f *Facts) {
			f.Data.Setting.Failures = 2
		}, "no-spare-voter", "two voters"},
		{"voters in two zones of three", "leads votes votes copy", func(f *Facts) {
			f.Data.Setting.Against, f.Nodes[2].Zone, f.Nodes[3].Zone = fs.ZoneDomain, "b", "c"
		}, "no-spare-voter", "the loss of 1 zone"},
		{"another file system", "leads", func(f *Facts) { f.Nodes[0].Mistaken = "box2 calls" }, "wrong-file-system", "box2"},
		{"damaged metadata", three, func(f *Facts) { f.Nodes[0].Violations = 2 }, "metadata-damaged", "fsck --repair"},
		{"a deleted directory", "leads", func(f *Facts) { f.Nodes[0].DataDeleted = true }, "data-deleted", "copy the files"},
		{"no sandbox", "leads", func(f *Facts) { f.Nodes[0].Local.Sandbox = "no seccomp" }, "no-sandbox", "no seccomp"},
		{"no quorum", "votes votes votes", func(f *Facts) {
			f.NoLeader, f.Nodes[1].Unresponsive, f.Nodes[2].Unresponsive = true, true, true
		}, "no-leader node-unreachable node-unreachable", "2 of 3 voters are missing"},
		{"no quorum for lack of space", "votes votes votes", func(f *Facts) {
			f.NoLeader, f.Nodes[1].Replica, f.Nodes[2].Replica = true, admin.ReplicaUnwritable, admin.ReplicaUnwritable
		}, "no-leader replica-failed replica-failed", "metadata disk"},
		{"an election", "votes votes votes", func(f *Facts) { f.NoLeader = true }, "no-leader", "no leader responds"},
	} {
		f := cluster(c.roles)
		c.harm(&f)
		var kinds []string
		problems := Problems(f)
		for _, p := range problems {
			kinds = append(kinds, p.Kind)
			if p.What == "" || p.Advice == "" || strings.Contains(p.String(), "\n") {
				t.Errorf("%s: %q is not one line with a fault and advice", c.name, p)
			}
		}
		if got := strings.Join(kinds, " "); got != c.kinds {
			t.Errorf("%s: got %q, want %q", c.name, got, c.kinds)
		} else if got != "" && !strings.Contains(problems[0].String(), c.first) {
			t.Errorf("%s: %q lacks %q", c.name, problems[0], c.first)
		}
	}
}
