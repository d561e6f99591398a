package diagnosis

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// checkOffsite reports an off-site copy that falls behind, and data that is nowhere else.
func (d *diagnosis) checkOffsite() {
	o := d.Status.Offsite
	if o == nil {
		o = new(admin.Offsite)
	}
	if d.Data.Offsite.Stripes > 0 {
		d.explainRefill(o)
	}
	behind := "the off-site copy is behind (" + o.Summary() + ")"
	switch {
	case o.State == admin.OffsiteLocked:
		d.add(admin.ProblemOffsiteLate, "", "the off-site copy has stopped, because its settings cannot be decrypted",
			"with its recovery file, run", "offsite", "set", "--recovery", "FILE")
	case o.Late && o.State == admin.OffsiteReadOnly:
		d.add(admin.ProblemOffsiteLate, "", behind, "if the old site is gone for good, run", "offsite", "set", "--take-over")
	case o.Late && o.Error != "":
		d.add(admin.ProblemOffsiteLate, "", behind+": "+o.Error, "once that is resolved, run", "offsite", "sync")
	case o.Late:
		d.add(admin.ProblemOffsiteLate, "", behind, "check the link and --limit, and follow it with", "offsite", "status")
	}
}

// notPruned begins the error of a copy that is written, and from which nothing can be deleted. The
// leader reports only that text.
const notPruned = "old points and packs are not deleted"

// checkOffsiteGrowth reports the one lasting error that never makes the copy late.
func (d *diagnosis) checkOffsiteGrowth() {
	if o := d.Status.Offsite; o != nil && strings.HasPrefix(o.Error, notPruned) {
		d.add(admin.WarningOffsiteGrows, "", "the off-site copy keeps growing: "+o.Error,
			"let its key delete objects; if the bucket retains them on purpose, raise `wakefs offsite set --keep` to match")
	}
}

func (d *diagnosis) explainRefill(o *admin.Offsite) {
	what := humanize.IBytes(d.Data.Offsite.Bytes) + " of data is only in the off-site bucket"
	switch {
	case o.State == admin.OffsiteReadOnly && o.Error != "" && o.RefillError == "":
		d.add(admin.ProblemOffsiteOnly, "", what+", and the last read has failed: "+o.Error, "check the bucket")
	case o.Browse:
		d.add(admin.ProblemOffsiteOnly, "", what+", and is read from there", "to refill the disks, restore without --browse")
	case o.AwaitsNodes > 0:
		d.add(admin.ProblemOffsiteOnly, "", fmt.Sprintf("%s, and the refill waits for %d nodes", what, o.AwaitsNodes),
			"let them join, or to begin now, run", "offsite", "set", "--nodes", "1")
	case o.RefillError != "":
		d.add(admin.ProblemOffsiteOnly, "", what+", and the refill fails: "+o.RefillError,
			"it is retried; follow that with", "offsite", "status")
	default:
		d.add(admin.ProblemOffsiteOnly, "", what+", and is read from there",
			"the disks are being refilled; follow that with", "offsite", "status")
	}
}

// OffsiteRemarks returns what an operator should know about an off-site copy that is not late.
func OffsiteRemarks(st *admin.Status) []admin.Problem {
	d := diagnosis{Facts: Facts{Status: st}}
	switch o := st.Offsite; {
	case o == nil || o.Late || o.Browse:
	case o.State == admin.OffsiteReadOnly:
		d.add(admin.RemarkOffsite, "", "changes are not copied off site, because this file system only reads the bucket",
			"if the old site is gone for good, run", "offsite", "set", "--take-over")
	case o.Error != "":
		d.add(admin.RemarkOffsite, "", "the off-site copy has an error: "+o.Error, "the copy goes on, and retries what has failed")
	}
	return d.found
}
