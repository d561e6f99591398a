// Package diagnosis decides whether a cluster is healthy, and if not, what an operator should do.
//
// Problems is a pure function of the Facts that a node has gathered. A cluster is healthy if it has
// the protection that was asked for, as far as its size allows. So a single disk without parity is
// healthy, as are two nodes of which only one votes. Remarks point out such limits. Attention adds
// what needs a person although the data is safe.
package diagnosis

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/stall"
)

// Facts are what one node knows about its cluster.
type Facts struct {
	// Status has only the node's own metrics if NoLeader is set.
	Status   *admin.Status
	NoLeader bool
	Nodes    []Node
	Self     string // this node's ID
	Now      time.Time

	Data          Data       // zero if NoLeader is set
	Cleaning      bool       // full disks are being cleaned, and all disks work
	SharedDevices [][]string // the paths of this node's disks that share a device
	Unreached     string     // this node's ID, if it does not respond to the leader

	Functions    []admin.Function
	FunctionsErr error         // why the leader has not listed them
	Watches      []admin.Watch // with only their names and dead letters
	Quotas       []admin.Quota
	QuotasErr    error // likewise
	Held         bool  // some credentials are
}

// Node is a node with what it has said about itself.
type Node struct {
	admin.Node
	Starting    bool
	Refused     string // its release, if it is Unresponsive because that does not work with this one
	StopWaits   string // what its stop waits for; empty unless it is stopping
	Stall       stall.Stall
	Data        string // path of its data directory
	DataDeleted bool
	ReplicaErr  string // why it does not follow the raft log
	Violations  uint64 // found in the metadata by its last check
	Mistaken    string // that nodes of another file system take it for one of theirs
	Copies      uint64 // bytes that copies of the metadata take on its data disks
	CopyFailed  bool   // none of those disks has taken the latest copy
	Behind      bool   // it has started with metadata that is older than its disks
	AllowedHTTP string // a checksum of its HTTP allowlist; empty if it has not said
	BadDisks    []Disk
	Unwritable  map[fs.ServerID]string // why disks that serve reads reject writes
	Unchecked   []uint32               // its disks that may lack shards
	Local       Local
	Clock       *time.Duration // how far its clock is ahead of this node's; nil if it has not said
}

// Disk is a disk that takes no new data.
type Disk struct {
	ID     uint32
	Failed string // empty if it is merely full
}

// order lists the kinds of problem, worst first. A cause precedes its milder consequences.
var order = []string{
	admin.ProblemWrongFileSystem, admin.ProblemNoLeader, admin.ProblemDataDeleted, admin.ProblemMetadataOld,
	admin.ProblemLost, admin.ProblemUnreadable,
	admin.ProblemMetadataDamage, admin.ProblemNotWritable, admin.ProblemUnreachable, admin.ProblemReplica,
	admin.ProblemDiskFailed, admin.ProblemMetadataFull, admin.ProblemDiskFull, admin.ProblemWritesStalled,
	admin.ProblemOffsiteOnly, admin.ProblemNoRedundancy, admin.ProblemNoSpareVoter, admin.ProblemBelowTarget,
	admin.ProblemDegraded, admin.ProblemDiskUnchecked, admin.ProblemOffsiteLate, admin.ProblemNoSandbox, admin.ProblemNoProgram,
}

// Problems returns all that is wrong, worst first.
func Problems(f Facts) []admin.Problem {
	d := diagnosis{Facts: f}
	for i := range f.Nodes {
		d.checkNode(&f.Nodes[i])
		if f.Nodes[i].ID == f.Self {
			d.checkSandbox(&f.Nodes[i])
		}
	}
	if f.NoLeader {
		d.explainNoLeader()
	} else {
		d.checkVoters()
		d.checkStripes()
		d.checkProtection()
		d.checkWritable()
		d.checkOffsite()
	}
	slices.SortStableFunc(d.found, func(a, b admin.Problem) int {
		return cmp.Compare(slices.Index(order, a.Kind), slices.Index(order, b.Kind))
	})
	return d.found
}

type diagnosis struct {
	Facts
	found []admin.Problem
}

// add records a problem. If args are given, the advice ends in that wakefs command.
// The result is valid until the next call.
func (d *diagnosis) add(kind, node, what, advice string, args ...string) *entry {
	p := admin.Problem{Kind: kind, Node: node, What: strings.ReplaceAll(what, "\n", "; "), Advice: advice}
	p.ID = path.Join(kind, node)
	if len(args) > 0 {
		if d.Status != nil {
			args = append(args, "--data", d.Status.Data.Path)
		}
		p.Command = admin.CommandLine(args...)
		p.Advice += " `" + p.Command + "`"
	}
	d.found = append(d.found, p)
	return (*entry)(&d.found[len(d.found)-1])
}

type entry admin.Problem

// about tells a problem from others of its kind and node, by a disk, function or program.
func (e *entry) about(subject any) *entry {
	e.ID += fmt.Sprint("/", subject)
	return e
}

func (n *Node) label() string {
	if n.Addr == "" {
		return "node " + n.Name
	}
	return fmt.Sprintf("node %s (%s)", n.Name, n.Addr)
}

func (n *Node) votes() bool { return n.Metadata == admin.MetaLeads || n.Metadata == admin.MetaVotes }

// acknowledges reports whether the node's replica can take part in a commit.
func (n *Node) acknowledges() bool {
	return !n.Unresponsive && !n.Stall.OfReplica && n.Replica != admin.ReplicaUnwritable && n.Replica != admin.ReplicaStopped
}

func (d *diagnosis) checkNode(n *Node) {
	switch {
	case n.Addr == "" && n.Disks == 0 && n.Unresponsive:
		return // it used a token but never started, so nothing depends on it
	case n.Unresponsive:
		d.explainUnreachable(n)
		return
	case n.Starting:
		d.add(admin.ProblemUnreachable, n.ID, n.label()+" is starting", "if that lasts, see its log")
		return
	}
	if d.Unreached != "" && n.ID == d.Unreached && n.acknowledges() {
		d.add(admin.ProblemUnreachable, n.ID, n.label()+" is running, but the leader cannot reach it",
			"if that lasts, check its firewall and its advertised address")
	}
	if n.Mistaken != "" {
		d.add(admin.ProblemWrongFileSystem, n.ID, n.Mistaken,
			"if this node belongs to that file system, its data directory is wrong or not mounted: stop it, save any "+
				"files that were written here, and start it with the right one; otherwise stop the other node")
	}
	if n.DataDeleted {
		d.add(admin.ProblemDataDeleted, n.ID,
			fmt.Sprintf("the data directory %s of %s was deleted, in whole or in part", n.Data, n.label()),
			"its metadata may be lost when it exits: on a single node, copy the files out of the mount first")
	}
	if n.Behind {
		d.add(admin.ProblemMetadataOld, n.ID,
			"the metadata of "+n.label()+" is older than its disks, so later changes are missing",
			"stop it, and put the newer data directory back or run `wakefs restore`; to accept the loss, run `wakefs recover --yes`")
	}
	if n.Violations > 0 && n.Metadata == admin.MetaLeads {
		d.add(admin.ProblemMetadataDamage, "", "the metadata is inconsistent in "+count(n.Violations, "place", "places"),
			"run", "fsck", "--repair")
	}
	d.checkWaits(n)
	d.checkReplica(n)
	d.checkDisks(n)
}

// checkWaits reports what a node's stop and its writes wait for.
func (d *diagnosis) checkWaits(n *Node) {
	if n.StopWaits != "" {
		d.add(admin.ProblemUnreachable, n.ID, n.label()+" is stopping, and waits for "+n.StopWaits, "if that lasts, see its log")
	}
	if s := n.Stall; s.For > 0 {
		what := fmt.Sprintf("the writes of %s have not advanced for %v: they wait for %s", n.label(), s.For, s.Cause)
		d.add(admin.ProblemWritesStalled, n.ID, what, s.Advice)
	}
}

func (d *diagnosis) explainUnreachable(n *Node) {
	what := n.label() + " is unreachable"
	switch {
	case n.Refused != "":
		d.add(admin.ProblemUnreachable, n.ID,
			n.label()+" runs release "+n.Refused+", which cannot work with release "+d.Status.Version,
			"stop all nodes, and upgrade them together")
	case d.NoLeader:
		d.add(admin.ProblemUnreachable, n.ID, what, "start it, or repair its network")
	case n.State == admin.NodeDrained:
		d.add(admin.ProblemUnreachable, n.ID, what, "it is drained, so run", "node", "remove", n.ID)
	case n.Rebuild != nil && !n.Rebuild.Fits:
		d.add(admin.ProblemUnreachable, n.ID, what, "start it or repair its network; if it is gone for good, the others lack "+
			"the room to rebuild its data, so add its successor first, and then run", "node", "remove", n.ID, "--lost")
	default:
		d.add(admin.ProblemUnreachable, n.ID, what, "start it or repair its network, or if it is gone for good, run",
			"node", "remove", n.ID, "--lost")
	}
}

func (d *diagnosis) checkReplica(n *Node) {
	free := "free some space on the disk of " + n.Data + " there"
	switch n.Replica {
	case "", admin.ReplicaOK:
	case admin.ReplicaFull:
		what := "the metadata disk of " + n.label() + " is full or nearly so"
		if n.Metadata == admin.MetaLeads {
			what += ", and new files are refused or soon will be"
		}
		d.add(admin.ProblemMetadataFull, n.ID, what, free)
	case admin.ReplicaUnwritable:
		d.add(admin.ProblemReplica, n.ID, n.label()+" cannot write its raft log, because its metadata disk is full",
			free+", and it resumes by itself")
	case admin.ReplicaDiverged:
		d.add(admin.ProblemReplica, n.ID, "the metadata of "+n.label()+" differs from the others' and is being replaced",
			"check that machine's memory and disk, and then run", "fsck")
	case admin.ReplicaStalled:
		d.add(admin.ProblemReplica, n.ID, n.label()+" cannot apply the raft log",
			"upgrade it to the release that the other nodes run")
	default:
		d.add(admin.ProblemReplica, n.ID, "the metadata of "+n.label()+" has failed: "+n.ReplicaErr,
			"remove the cause and restart that node")
	}
}

func (d *diagnosis) explainNoLeader() {
	all, missing := d.voters()
	unreachable := slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.votes() && n.Unresponsive })
	what := fmt.Sprintf("there is no quorum without %s, so file operations wait", strings.Join(missing, " and "))
	if len(missing) > 1 {
		what = fmt.Sprintf("there is no quorum, so file operations wait: %d of %d voters are missing, %s",
			len(missing), all, strings.Join(missing, " and "))
	}
	switch {
	case len(missing) == 0 || all-len(missing) >= quorum(all):
		d.add(admin.ProblemNoLeader, "", "no leader responds to this node, so its file operations wait",
			"if that lasts, check the network between the nodes, their metadata disks and their logs")
	case unreachable:
		d.add(admin.ProblemNoLeader, "", what,
			"start what is down or repair the network, or if the quorum is gone for good, read", "recover", "--help")
	default:
		d.add(admin.ProblemNoLeader, "", what, "free or repair the metadata disk there")
	}
}

func (d *diagnosis) checkStripes() {
	st := d.Status
	hasCopy := st.Offsite != nil && st.Offsite.URL != ""
	if st.Lost > 0 {
		what := count(st.Lost, "stripe is", "stripes are") + " lost"
		files := "otherwise restore the files from a backup or delete them"
		if hasCopy { // it may have their data in other stripes, which only a search can tell
			what += " on the disks"
			files = "what the off-site copy has is read from there; restore or delete only the files that it lacks"
		}
		d.add(admin.ProblemLost, "", what,
			"if a disk that was given up still exists, `wakefs disk add` brings it back; "+files+"; to list them, run", "fsck")
	}
	if st.Unreadable > st.Lost {
		what := count(st.Unreadable-st.Lost, "stripe", "stripes") + " cannot be read, because too few disks are available"
		if hasCopy {
			what += " (the off-site copy serves those that it has)"
		}
		d.add(admin.ProblemUnreadable, "", what, "bring the missing nodes and disks back before you replace any")
	}
	if gone := st.Lost + st.OffsiteOnly; st.Degraded > gone {
		d.add(admin.ProblemDegraded, "", count(st.Degraded-gone, "stripe is", "stripes are")+" missing shards",
			"they are rebuilt if there are enough disks; follow that with", "status", "--watch")
	}
}

func (d *diagnosis) checkWritable() {
	if d.Status.Writable() || d.Cleaning {
		return
	}
	if slices.ContainsFunc(d.found, func(p admin.Problem) bool { return p.Kind == admin.ProblemDiskFull }) {
		d.add(admin.ProblemNotWritable, "", "no new data can be stored, because too few disks have free space",
			d.fullAdvice())
		return
	}
	d.add(admin.ProblemNotWritable, "", "no new data can be stored, because too few disks are available",
		"bring the missing nodes and disks back, or add a disk or a node")
}

func count(n uint64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
