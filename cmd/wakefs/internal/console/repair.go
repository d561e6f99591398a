package console

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// meaningOf says what a cluster's problems mean for its files.
func meaningOf(st *admin.Status) string {
	has := func(kind string) bool {
		return slices.ContainsFunc(st.Problems, func(p admin.Problem) bool { return p.Kind == kind })
	}
	switch {
	case st.Leader == "":
		return "Programs wait until there is a quorum. Nothing that was stored is lost by that."
	case st.Lost > 0:
		return "Some files have lost data."
	case st.Unreadable > 0:
		return "Some files cannot be read until their disks are back."
	case st.OffsiteOnly > 0 && !st.Writable():
		return "Some files can be read only while the off-site bucket is reachable, and no new data can be stored."
	case st.OffsiteOnly > 0:
		return "Nothing is lost, but some files can be read only while the off-site bucket is reachable."
	case !st.Writable():
		return "All files can be read, but no new data can be stored."
	case has(admin.ProblemNoRedundancy):
		return "All files can be read, but some would not survive the loss of another disk, node or zone."
	case has(admin.ProblemBelowTarget):
		return "All files can be read, but some have less protection than was asked for."
	}
	return "All files can be read."
}

// A repair describes the rebuilding and the moving of data.
type repair struct {
	Text    string
	Running bool
	Ended   time.Time // of the last one, if that was recently
}

// repairShownFor is how long pages say that a repair has ended.
const repairShownFor = time.Hour

// repairs notices when a repair ends while the console is open. It is safe for concurrent use.
type repairs struct {
	mu     sync.Mutex
	wanted bool // by the last status
	ended  time.Time
}

func (r *repairs) observe(st *admin.Status) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if st.Leader == "" {
		return
	}
	wanted := st.Degraded > 0 || st.OffsiteOnly > 0 || movingGroups(st) > 0 || toMove(st) > 0
	if r.wanted && !wanted {
		r.ended = time.Now()
	}
	r.wanted = wanted
}

func movingGroups(st *admin.Status) (n int) {
	for _, g := range st.Groups {
		n += min(len(g.Next), 1)
	}
	return n
}

// toMove returns the bytes that must be moved to reach the protection's target.
func toMove(st *admin.Status) uint64 {
	if st.Protection == nil {
		return 0
	}
	return st.Protection.ToMove
}

// describeMove describes the data that is on its way to the protection's target.
func describeMove(p *admin.Protection) repair {
	text := "Data is moving to other disks: " + size(p.ToMove) + " left"
	switch {
	case p.Stalled:
		return repair{Text: "Protecting " + size(p.ToMove) + " waits for space."}
	case p.Left > 0:
		text += ", about " + seconds(p.Left) + " to go"
	}
	return repair{Text: text + ".", Running: true}
}

// describeRebuild describes the work among the disks. Its text is empty if there is none.
func describeRebuild(st *admin.Status) repair {
	// Stripes that are only in the bucket may be among the degraded, so this is a lower bound.
	degraded := st.Degraded - min(st.OffsiteOnly, st.Degraded)
	estimated := st.RepairLeft > 0 && st.OffsiteOnly == 0 // the estimate may include the refill
	left := fmt.Sprintf("Repair: %s of %s left", count(degraded, "stripe"), number(st.Stripes))
	away := slices.ContainsFunc(st.Nodes, func(n admin.Node) bool { return n.Unresponsive && n.State != admin.NodeDrained })
	switch moving := movingGroups(st); {
	case degraded > 0 && estimated:
		return repair{Text: left + ", about " + seconds(st.RepairLeft) + " to go.", Running: true}
	case toMove(st) > 0 && !away:
		return describeMove(st.Protection)
	case moving > 0:
		return repair{Text: fmt.Sprintf("Data is moving to other disks: %s of %d left.",
			count(moving, "placement group"), len(st.Groups)), Running: true}
	case away:
		return repair{Text: "Repair waits for the node to return. After ten minutes other disks take its place, if there are enough."}
	case degraded > 0:
		return repair{Text: left + ".", Running: true}
	}
	return repair{}
}

func (r *repairs) describe(st *admin.Status) repair {
	if st.Leader == "" {
		return repair{}
	}
	work := describeRebuild(st)
	if st.OffsiteOnly > 0 {
		refill := describeRefill(st)
		work.Text = strings.TrimSpace(refill.Text + " " + work.Text)
		work.Running = work.Running || refill.Running
	}
	if work.Text != "" {
		return work
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.ended) < repairShownFor {
		return repair{Text: "The last repair or move of data ended at", Ended: r.ended}
	}
	return repair{}
}
