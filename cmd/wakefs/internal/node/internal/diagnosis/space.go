package diagnosis

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// fullAdvice says what takes the space on full disks, and what to do about it.
func (d *diagnosis) fullAdvice() string {
	advice := "delete files, or add a disk or a node"
	if t := d.Data.Target; t.Zones > 0 {
		advice += fmt.Sprintf(" (new data needs room in at least %d zones)", t.Zones+1)
	} else if t.Nodes > 0 {
		advice += fmt.Sprintf(" (new data needs room on at least %d nodes)", t.Nodes+1)
	}
	if d.Data.MakingRoom {
		return "wait: " + d.roomProgress()
	}
	s := d.Status.Space
	if s == nil {
		return advice
	}
	files := "files take " + humanize.IBytes(s.Files)
	switch {
	case len(s.SnapshotNames) == 0:
		return files + "; " + advice
	case s.Snapshots == 0:
		return fmt.Sprintf("%s; %s; a file that a named snapshot (%s) has frees nothing until that is deleted too",
			files, advice, strings.Join(s.SnapshotNames, ", "))
	}
	return fmt.Sprintf("%s, and named snapshots (%s) hold %s more; remove a snapshot with `wakefs snapshot remove`, %s",
		files, strings.Join(s.SnapshotNames, ", "), humanize.IBytes(s.Snapshots), advice)
}

func (d *diagnosis) roomProgress() string {
	return "shards are moving from full disks to one with room, " + humanize.IBytes(d.Data.LeftToCopy) + " left"
}

// SpaceRemarks returns what an operator should know about space and the format, although it is no
// fault.
func SpaceRemarks(f Facts) []admin.Problem {
	d := diagnosis{Facts: f}
	st := f.Status
	if f.Data.MakingRoom {
		d.add(admin.RemarkMakingRoom, "", d.roomProgress(), "their space is free when that ends; follow it with",
			"status", "--watch")
	}
	if st.Space != nil && st.Space.Short {
		d.add(admin.RemarkShortOfSpace, "",
			"a disk is nearly full, so overwritten and moved data is deleted at once, and backups of the metadata go stale early",
			"back up the metadata more often, or add a disk")
		d.remarkOnWithheldSpace()
	}
	// A refused write leaves the disks with room for a few shards, so that none counts as full.
	if st.Space != nil && st.Space.Short && (st.Space.Full || st.Space.Snapshots > 0) {
		d.add(admin.RemarkShortOfSpace, "", "little space is left", d.fullAdvice())
	}
	if st.Format != nil && st.Format.State != admin.FormatNewest { // the leader runs release 0.10.0
		d.add(admin.RemarkOldFormat, "", "the metadata has an earlier format",
			"upgrade the other nodes; the first upgraded node that leads raises the format")
	}
	return d.found
}

// copiesShare is the divisor for the part of all disks from which metadata copies are mentioned.
const copiesShare = 100

// remarkOnWithheldSpace names the space that files cannot have, although no data takes it.
func (d *diagnosis) remarkOnWithheldSpace() {
	var copies uint64
	for i := range d.Nodes {
		n := &d.Nodes[i]
		copies += n.Copies
		if n.State == admin.NodeDrained {
			d.add(admin.RemarkShortOfSpace, n.ID, n.label()+" is drained, and takes no data",
				"to use its disks again, run", "node", "drain", "--undo", n.ID)
		}
	}
	if d.Data.LeftOver > 0 {
		d.add(admin.RemarkShortOfSpace, "",
			"shards that are left over from an outage, or not committed yet, take "+humanize.IBytes(d.Data.LeftOver),
			"those that no file gets are deleted within two days, or a week after older metadata was restored")
	}
	if copies > d.Data.Raw/copiesShare {
		d.add(admin.RemarkShortOfSpace, "", "copies of the metadata take "+humanize.IBytes(copies)+" of the disks",
			"a full disk keeps only its newest, which `wakefs restore` needs")
	}
}
