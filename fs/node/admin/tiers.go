package admin

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
)

type (
	// Tiers describes a cluster that has both fast and bulk disks.
	Tiers struct {
		InUse bool `json:"in_use"`
		// Missing says what it takes to use tiers, such as "1 more fast disk on another node".
		Missing List[string] `json:"missing"`

		// The other fields are zero unless tiers are in use.
		Fast Tier `json:"fast"`
		Bulk Tier `json:"bulk"`
		// ToMove is the data by which the fast disks are above their mark.
		ToMove uint64 `json:"to_move_bytes"`
		// Paused says why none of that moves now: TiersBulkDown, TiersBulkFull or TiersRebuilding.
		Paused string `json:"paused,omitempty"`
	}
	// Tier is the space of one class of disks, in bytes of data.
	Tier struct {
		Capacity uint64 `json:"capacity_bytes"`
		Used     uint64 `json:"used_bytes"`
	}
)

// The values of Tiers.Paused.
const (
	TiersBulkDown   = "bulk-down"
	TiersBulkFull   = "bulk-full"
	TiersRebuilding = "rebuilding"
)

var tierPauses = map[string]string{
	TiersBulkDown:   "a bulk disk cannot be used",
	TiersBulkFull:   "the bulk disks are nearly full",
	TiersRebuilding: "a rebuild or a drain comes first",
}

// String describes the tiers for people, in one line.
func (t *Tiers) String() string {
	if !t.InUse {
		return "not in use, so data is spread over fast and bulk disks alike; they need " + strings.Join(t.Missing, ", and ")
	}
	line := fmt.Sprintf("fast %v, bulk %v", t.Fast, t.Bulk)
	switch {
	case t.Paused != "":
		line += fmt.Sprintf("; %s stay on the fast disks, because %s", humanize.IBytes(t.ToMove), tierPauses[t.Paused])
	case t.ToMove > 0:
		line += fmt.Sprintf("; %s are moving", humanize.IBytes(t.ToMove))
	}
	return line
}

// String describes the fill of a tier, as in "41 % of 2.7 TiB".
func (t Tier) String() string {
	if t.Capacity == 0 {
		return "has too few working disks"
	}
	return fmt.Sprintf("%.0f %% of %s", 100*float64(t.Used)/float64(t.Capacity), humanize.IBytes(t.Capacity))
}
