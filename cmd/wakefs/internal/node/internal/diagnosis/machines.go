package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// This file compares the releases and the clocks of the nodes.

// remarkOnReleases is no warning, because scripts wait for `status --check` between the nodes of an
// upgrade.
func (d *diagnosis) remarkOnReleases() {
	var rows []admin.Node
	for i := range d.Nodes {
		if d.Nodes[i].Refused == "" { // a refused node is a problem, with other advice
			rows = append(rows, d.Nodes[i].Node)
		}
	}
	releases := admin.Releases(rows)
	if len(releases) < 2 {
		return
	}

	var parts []string
	for _, release := range releases {
		var labels []string
		for i := range d.Nodes {
			if d.Nodes[i].Release == release {
				labels = append(labels, d.Nodes[i].label())
			}
		}
		if len(labels) > maxNamed {
			labels = []string{fmt.Sprint(len(labels), " nodes")}
		}
		parts = append(parts, release+" on "+strings.Join(labels, " and "))
	}
	d.add(admin.RemarkMixedReleases, "", "the nodes run different releases: "+strings.Join(parts, ", "),
		"install the same release on all of them, one at a time; the manual's UPGRADING.md says what differs until then")
}

// maxClockOffset is how far a node's clock may be from the others'.
const maxClockOffset = time.Minute

// checkClocks compares each clock with the one that most nodes agree with. Among equals, that is
// the leader's.
func (d *diagnosis) checkClocks() {
	nodes := slices.DeleteFunc(slices.Clone(d.Nodes), func(n Node) bool { return n.Clock == nil })
	var reference time.Duration
	most := 0
	for _, n := range nodes {
		votes := 0
		for _, other := range nodes {
			if (*other.Clock - *n.Clock).Abs() <= maxClockOffset {
				votes++
			}
		}
		if votes > most || votes == most && n.Metadata == admin.MetaLeads {
			reference, most = *n.Clock, votes
		}
	}

	for _, n := range nodes {
		offset := *n.Clock - reference
		if offset.Abs() <= maxClockOffset {
			continue
		}
		// The clocks are read at different moments, which must not turn 3 days into 2.
		rounded := d.Now.Add(offset + offset/100)
		d.add(admin.WarningClockDiffers, n.ID,
			"the clock of "+n.label()+" is "+humanize.RelTime(d.Now, rounded, "ahead of", "behind")+" that of other nodes",
			"synchronize the clocks, as with `timedatectl set-ntp true`: file times, schedules and the dates of snapshots go by them")
	}
}
