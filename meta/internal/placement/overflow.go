package placement

import (
	"math/bits"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
)

// Overflow returns how many bytes of data should move to the bulk disks now, and the groups that
// they may come from. The value of a group says that it has bulk disks too, so that its data counts
// as the oldest. It fails unless the host leads.
func (p *Placer) Overflow() (bytes uint64, from map[fs.PGID]bool, err error) {
	m, ready, err := p.readMap()
	if err != nil || !ready {
		return 0, nil, err
	}
	census := lazyCensus{take: p.host.Census}
	bytes, from = overflow(&m, census.rows)
	if census.err != nil {
		return 0, nil, census.err
	}
	return bytes, from, nil
}

// overflow is the pure part of Overflow. Nothing moves unless the destinations meet the target.
func overflow(m *fs.ClusterMap, census func() []fs.CensusRow) (bytes uint64, from map[fs.PGID]bool) {
	if !protection.ClassesOf(m).Tiered() {
		return 0, nil
	}
	layout, target := protection.NewLayout(m), protection.Target(m.Protection, m.Servers)
	from = map[fs.PGID]bool{}
	open := false
	for i := range m.PGs {
		pg := &m.PGs[i]
		fast := layout.Fast(pg)
		if pg.TakesOld && (fast > 0 || !layout.Meets(pg, target)) {
			return 0, nil // the next plan closes it
		}
		open = open || pg.TakesOld
		if readable := bits.OnesCount32(layout.Unavailable(pg)) <= int(pg.Scheme.M); readable && fast > 0 {
			from[pg.ID] = fast < len(pg.Members)
		}
	}
	if !open {
		return 0, nil
	}
	return protection.MeasureTiers(m, census()).Moving, from
}
