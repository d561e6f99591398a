package api

import (
	"fmt"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

var tierPauses = map[protection.Pause]string{
	protection.BulkDown:   admin.TiersBulkDown,
	protection.BulkFull:   admin.TiersBulkFull,
	protection.Rebuilding: admin.TiersRebuilding,
}

// describeTiers returns nil unless the cluster has both classes of disks.
func describeTiers(m *fs.ClusterMap, census []fs.CensusRow) *admin.Tiers {
	classes := protection.ClassesOf(m)
	if !classes.Mixed {
		return nil
	}
	if classes.Tiered() {
		t := protection.MeasureTiers(m, census)
		return &admin.Tiers{
			InUse: true, Fast: admin.Tier(t.Fast), Bulk: admin.Tier(t.Bulk), ToMove: t.Excess, Paused: tierPauses[t.Pause],
		}
	}

	tiers := new(admin.Tiers)
	if classes.Unknown > 0 { // those disks may be all that a class lacks
		tiers.Missing = append(tiers.Missing,
			"the class of every disk, which an upgraded node records once the disk works; see `wakefs disk list`")
		return tiers
	}
	for _, lack := range classes.Lacks {
		tiers.Missing = append(tiers.Missing, describeLack(lack))
	}
	return tiers
}

func describeLack(l protection.Lack) string {
	disks, each := fmt.Sprintf("1 more %s disk", l.Class), ""
	if l.Disks > 1 {
		disks, each = fmt.Sprintf("%d more %s disks", l.Disks, l.Class), ", each"
	}
	switch l.Apart {
	case fs.ZoneDomain:
		return disks + each + " in another zone"
	case fs.NodeDomain:
		return disks + each + " on another node"
	}
	return disks
}
