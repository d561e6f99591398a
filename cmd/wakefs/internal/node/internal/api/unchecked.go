package api

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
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

// survivesWithout returns what the data survives if the shards on some disks do not count.
func (h *assessor) survivesWithout(ctx context.Context, m *fs.ClusterMap, disks []fs.ServerID) (admin.Tolerance, error) {
	census, err := h.census(ctx)
	if err != nil {
		return admin.Tolerance{}, err
	}
	report := protection.Assess(m, census, disks...)
	if report.Needed.Stripes > 0 {
		return admin.Tolerance{}, nil
	}
	return admin.Tolerance(report.Survives), nil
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
