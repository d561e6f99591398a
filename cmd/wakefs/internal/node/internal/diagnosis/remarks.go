package diagnosis

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// Remarks returns what an operator should know about the hardware, although it is no fault. It does
// not use f.Status.
func Remarks(f Facts) []admin.Problem {
	d := diagnosis{Facts: f}
	if !f.NoLeader {
		d.remarkOnSetting()
		d.remarkOnZones()
		d.remarkOnUnusableSpace()
	}
	d.remarkOnReleases()
	for _, n := range f.Nodes {
		d.remarkOnSlowDisks(&n)
		if n.CopyFailed {
			d.add(admin.RemarkStaleCopy, n.ID, "no disk of "+n.label()+" has taken the latest copy of the metadata",
				"if they are full, delete files or add a disk; until then, save the metadata with `wakefs backup`")
		}
	}
	for _, paths := range f.SharedDevices {
		d.add(admin.RemarkSharedDevice, "",
			fmt.Sprintf("%d disks of this node are on one device, and fail together: %s", len(paths), strings.Join(paths, ", ")),
			"for protection against its failure, put each disk on a device of its own")
	}
	return d.found
}

func (d *diagnosis) remarkOnSlowDisks(n *Node) {
	const check = "check what else uses the disk, and whether it is about to fail (smartctl)"
	if n.Slow > 0 {
		d.add(admin.RemarkSlow, n.ID,
			fmt.Sprintf("%s has %s, which new data avoids while the others have room",
				n.label(), count(uint64(n.Slow), "slow disk", "slow disks")),
			check+"; for details run", "explain", n.ID)
	}
	if n.SlowMetadata {
		d.add(admin.RemarkSlow, n.ID,
			"the data directory of "+n.label()+" is on a slow disk, so the node leaves the leadership to others",
			check+", or put --data on a faster one")
	}
}

// remarkOnSetting says if the hardware cannot provide what an operator has asked for.
func (d *diagnosis) remarkOnSetting() {
	setting := d.Data.Setting.WithDefaults()
	if setting == (fs.Protection{}).WithDefaults() {
		return
	}
	asked := protection.Asked(setting)
	wanted := count(uint64(setting.Failures), string(setting.Against), string(setting.Against)+"s")
	if !d.Data.Target.Covers(asked) {
		d.add(admin.RemarkCapped, "",
			fmt.Sprintf("the setting asks for %s, but on this hardware data can survive %v", wanted, admin.Tolerance(d.Data.Target)),
			fmt.Sprintf("it takes %d %ss", setting.Failures+1, setting.Against))
	}
	nodes, zones := d.eligible()
	voters := 2*setting.Failures + 1
	if asked.Zones > 0 && zones < voters || asked.Nodes > 0 && nodes < voters {
		d.add(admin.RemarkCapped, "",
			fmt.Sprintf("the loss of %s may stop the cluster, because the metadata has too few voters", wanted),
			fmt.Sprintf("it takes %d %ss that can vote", voters, setting.Against))
	}
}

func (d *diagnosis) remarkOnZones() {
	for i := range d.Nodes {
		if n := &d.Nodes[i]; d.Data.Setting.Against == fs.ZoneDomain && n.Zone == "" && n.Disks > 0 {
			d.add(admin.RemarkNoZone, n.ID, n.label()+" has no zone, and all such nodes count as one", "start it with --zone")
		}
	}
}

// unusableShare is the divisor for the part of all disks from which unusable space is mentioned.
const unusableShare = 10

// remarkOnUnusableSpace names the node with the most space that the protection cannot use.
func (d *diagnosis) remarkOnUnusableSpace() {
	var most *Node
	total := uint64(0)
	for i := range d.Nodes {
		n := &d.Nodes[i]
		total += d.Data.Unusable[n.ID]
		if most == nil || d.Data.Unusable[n.ID] > d.Data.Unusable[most.ID] {
			most = n
		}
	}
	if total <= d.Data.Raw/unusableShare || d.disksMissing() {
		return
	}
	advice := "add disks of a similar size"
	if d.Data.Target.Nodes > 0 {
		advice = "add disks to the smaller nodes, or compare with `wakefs protect --against disk --dry-run`"
	}
	d.add(admin.RemarkUnusableSpace, most.ID,
		fmt.Sprintf("%s of the disks' %s cannot hold data that survives %v, most of it on %s",
			humanize.IBytes(total), humanize.IBytes(d.Data.Raw), admin.Tolerance(d.Data.Target), most.label()),
		advice)
}
