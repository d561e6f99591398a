package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// Data is what package protection says about a cluster.
type Data struct {
	protection.Report
	protection.Space
	Setting fs.Protection

	// See protection.MakingRoom.
	MakingRoom bool
	LeftToCopy uint64
	LeftOver   uint64 // see protection.LeftOver

	RebuildWaits bool // for space; see protection.Budget
	Shortfall    *protection.Shortfall
	Costs        map[string]protection.Cost // of giving up each node that is down, by its ID

	Tiers *admin.Tiers
}

// checkProtection reports readable data, and new data, that survives less than the target.
func (d *diagnosis) checkProtection() {
	data := &d.Data
	var what []string
	switch {
	case data.SingleCopy:
		what = append(what, "data is stored with only one copy")
	case data.WritesBelow:
		what = append(what, "new data would not survive "+admin.Tolerance(data.Target).String())
	}
	switch {
	case data.Exposed.Stripes > 0 && data.Survives.Disks == 0:
		what = append(what, count(data.Exposed.Stripes, "stripe has", "stripes have")+" no redundancy")
	case data.Below.Stripes > 0:
		what = append(what, humanize.IBytes(data.Below.Bytes)+" would not survive "+d.fatalLoss())
	}
	if len(what) == 0 {
		return
	}
	kind := admin.ProblemBelowTarget
	if data.SingleCopy || data.Exposed.Stripes > 0 {
		kind = admin.ProblemNoRedundancy
	}
	text, p := strings.Join(what, " and "), d.Status.Protection
	switch {
	case data.RebuildWaits:
		d.add(kind, "", text+", and "+rebuildWaits(p), rebuildAdvice(p), "protect")
	case p != nil && p.Stalled:
		d.add(kind, "", text+", and there is too little space to protect "+humanize.IBytes(p.ToMove),
			disksToAdd(p.Add)+", or delete files; for details run", "protect")
	case p != nil && p.ToMove > 0 && p.ToMove >= p.Below && !d.disksMissing():
		d.add(kind, "", text+" for now", progress(p)+"; stop no node meanwhile, and follow that with", "status", "--watch")
	default:
		d.add(kind, "", text+" for now", "stop no other node until the missing disks are back or the data is rebuilt")
	}
}

func rebuildWaits(p *admin.Protection) string {
	return "the rebuild of " + humanize.IBytes(p.ToMove) + " has stopped, because new data needs the remaining space"
}

func rebuildAdvice(p *admin.Protection) string {
	advice := disksToAdd(p.Add)
	if len(p.Add) > 0 && p.Target.Nodes > 0 {
		advice = "add a node, or " + advice
	}
	return advice + ", or delete files, and it goes on; for details run"
}

// checkRoom warns of a drain that has stopped, and of a node that lacks the space which writes
// would need after a failure.
func (d *diagnosis) checkRoom() {
	if p := d.Status.Protection; d.Data.RebuildWaits && d.Data.Below.Stripes == 0 {
		d.add(admin.WarningRebuildWaits, "", "data must leave a disk, but "+rebuildWaits(p), rebuildAdvice(p), "protect")
	}

	s := d.Data.Shortfall
	if s == nil {
		return
	}
	at := slices.IndexFunc(d.Nodes, func(n Node) bool { return n.ID == s.Node })
	if at < 0 {
		return
	}
	room := "only " + humanize.IBytes(s.Free) + " of new data"
	if protection.IsFull(s.Free) {
		room = "no new data"
	}
	d.add(admin.WarningNeedsSpace, s.Node,
		fmt.Sprintf("%s needs space: after %v, %s could be stored with redundancy", d.Nodes[at].label(), admin.Tolerance(s.Loss), room),
		"add a disk to that node, or add a node")
}

func (d *diagnosis) disksMissing() bool {
	return slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.Failed > 0 || n.Unresponsive && n.Disks > 0 })
}

// maxNamed is how many nodes a message names at most.
const maxNamed = 3

// fatalLoss describes a failure that the target covers, and that some data would not survive.
func (d *diagnosis) fatalLoss() string {
	target, survives := d.Data.Target, d.Data.Survives
	var critical []string
	for i := range d.Nodes {
		if slices.Contains(d.Data.Critical, d.Nodes[i].ID) {
			critical = append(critical, d.Nodes[i].label())
		}
	}
	switch {
	case target.Nodes > 0 && len(critical) > 0 && len(critical) <= maxNamed:
		return "the loss of " + strings.Join(critical, " or ")
	case survives.Disks < target.Disks:
		return admin.Tolerance{Disks: survives.Disks + 1}.String()
	case survives.Nodes < target.Nodes:
		return admin.Tolerance{Nodes: survives.Nodes + 1}.String()
	}
	return admin.Tolerance{Zones: survives.Zones + 1}.String()
}

func progress(p *admin.Protection) string {
	text := "data is being moved, " + humanize.IBytes(p.ToMove) + " left"
	if p.Left > 0 {
		text += fmt.Sprint(", about ", time.Duration(p.Left*float64(time.Second)))
	}
	return text
}

func disksToAdd(disks []admin.NewDisk) string {
	if len(disks) == 0 {
		return "add a disk or a node"
	}
	var parts []string
	for _, disk := range disks {
		parts = append(parts, fmt.Sprintf("a disk of %s to node %s", humanize.IBytes(disk.Size), disk.Node))
	}
	return "add " + strings.Join(parts, " and ")
}
