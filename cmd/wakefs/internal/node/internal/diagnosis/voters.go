package diagnosis

import (
	"fmt"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func quorum(voters int) int { return voters/2 + 1 }

// voters returns the number of voters, and the labels of those that cannot take part in a commit.
func (d *diagnosis) voters() (all int, missing []string) {
	for i := range d.Nodes {
		n := &d.Nodes[i]
		if !n.votes() {
			continue
		}
		all++
		if !n.acknowledges() {
			missing = append(missing, n.label())
		}
	}
	return all, missing
}

// MetadataSurvives returns the failures that leave a quorum of working voters.
func MetadataSurvives(nodes []Node) (t admin.Tolerance) {
	all, working, inZone := 0, 0, map[string]int{}
	for i := range nodes {
		n := &nodes[i]
		if !n.votes() {
			continue
		}
		all++
		if n.acknowledges() {
			working++
			inZone[n.Zone]++
		}
	}
	spare := max(working-quorum(all), 0)
	t.Disks, t.Nodes = spare, spare
	for _, n := range slices.Backward(slices.Sorted(maps.Values(inZone))) {
		spare -= n
		if spare >= 0 {
			t.Zones++
		}
	}
	return t
}

// eligible counts the nodes that may vote, and their zones.
func (d *diagnosis) eligible() (nodes, zones int) {
	seen := map[string]bool{}
	for i := range d.Nodes {
		if n := &d.Nodes[i]; n.Metadata != admin.MetaFar && n.Addr != "" {
			nodes++
			seen[n.Zone] = true
		}
	}
	return nodes, len(seen)
}

// metadataTarget returns the failures that the quorum should survive. Each takes two more voters.
// If it can survive the loss of a zone, that comes before a second node.
func (d *diagnosis) metadataTarget() (t admin.Tolerance) {
	asked := protection.Asked(d.Data.Setting)
	nodes, zones := d.eligible()
	t.Zones = min(asked.Zones, (zones-1)/2)
	t.Nodes = min(max(asked.Nodes, 1), (nodes-1)/2)
	if t.Zones > 0 {
		t.Nodes = t.Zones
	}
	return t
}

func (d *diagnosis) checkVoters() {
	const follow = "a node votes once it has been reachable for ten seconds; follow that with"
	all, missing := d.voters()
	eligible, _ := d.eligible()
	target, survives := d.metadataTarget(), MetadataSurvives(d.Nodes)
	switch {
	case all == 0:
	case all > 1 && len(missing) > 0 && survives.Nodes == 0:
		d.add(admin.ProblemNoSpareVoter, "",
			fmt.Sprintf("only %d of %d voters work, so the loss of another stops the cluster", all-len(missing), all),
			"stop no other node until all work again")
	case len(missing) > 0 && all > 1: // they are problems of their own
	case survives.Nodes < target.Nodes && survives.Nodes == 0:
		d.add(admin.ProblemNoSpareVoter, "",
			fmt.Sprintf("only %d of %d nodes vote so far, so the loss of a voter stops the cluster", all, eligible),
			follow, "node", "list")
	case survives.Nodes < target.Nodes:
		d.add(admin.ProblemNoSpareVoter, "",
			fmt.Sprintf("only %d of %d nodes vote so far, so the loss of two voters stops the cluster", all, eligible),
			follow, "node", "list")
	case survives.Zones < target.Zones:
		d.add(admin.ProblemNoSpareVoter, "",
			fmt.Sprintf("the voters are in too few zones so far, so %v stops the cluster",
				admin.Tolerance{Zones: survives.Zones + 1}),
			follow, "node", "list")
	}
}
