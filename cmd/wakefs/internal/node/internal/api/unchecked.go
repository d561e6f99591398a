package api

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// uncheckedDisks returns the disks that work, but may lack shards of which the metadata does not
// know yet. The reports must be older than the map and the census.
func uncheckedDisks(m *fs.ClusterMap, reports map[string]*report) (unchecked []fs.ServerID) {
	for i, s := range m.Servers {
		r := reports[s.Node()]
		works := !s.Lost && i < len(m.Status) && m.Status[i].Failed == ""
		if works && r != nil && (r.Starting || slices.Contains(r.Unchecked, s.ID)) {
			unchecked = append(unchecked, s.ID)
		}
	}
	return unchecked
}

// requireChecked returns KindUnavailable while a disk is unchecked. No other disk may be given up
// on the strength of its shards.
func (h *reporter) requireChecked(ctx context.Context, session fs.Meta) error {
	reports := h.collect(ctx)
	m, err := session.ClusterMap(ctx)
	if err != nil {
		return err
	}
	if unchecked := uncheckedDisks(&m, reports); len(unchecked) > 0 {
		return fs.Errorf("assess", fs.KindUnavailable, "",
			"disk %d is being checked for missing shards; try again when `wakefs status` no longer says so", unchecked[0])
	}
	return nil
}
