package gc

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// With tiers, old files move all the time, and the fast disks have room to retain only a part of
// their former stripes. The newest copy of the metadata would then lack files that no user has
// touched. So a stripe is evicted from a fast disk only if a copy has been tried since its death.

// copyRest is how many times its own duration must pass between one such copy and the next.
const copyRest = 4

// copyFirst is the state of that rule. Only Run uses it, except for isAwaited.
type copyFirst struct {
	began     time.Time // of the last copy
	restUntil time.Time
	isAwaited atomic.Bool // the last pass has spared stripes for want of a copy
}

// fastAmongBulk returns the fast servers, or nil unless there are bulk ones too.
func fastAmongBulk(servers []fs.ServerInfo) (fast []fs.ServerID) {
	if !slices.ContainsFunc(servers, func(s fs.ServerInfo) bool { return s.Class == fs.BulkDisk && !s.Lost }) {
		return nil
	}
	for _, s := range servers {
		if s.Class == fs.FastDisk {
			fast = append(fast, s.ID)
		}
	}
	return fast
}

// needsCopy reports whether a dead stripe of a group must wait for a copy of the metadata.
func (p *pass) needsCopy(id fs.StripeID, pg *fs.PG) bool {
	isFast := slices.ContainsFunc(pg.Members, func(m fs.ServerID) bool { return slices.Contains(p.fast, m) })
	return isFast && p.c.cfg.CopyMetadata != nil && !p.c.ages.IsKnownSince(id, p.c.copy.began)
}

// copyMetadata makes the copy that a pass has waited for, unless the last one is too recent.
func (c *Collector) copyMetadata(ctx context.Context) {
	if now := time.Now(); !now.Before(c.copy.restUntil) {
		c.cfg.CopyMetadata(ctx)
		c.copy.began, c.copy.restUntil = now, time.Now().Add(copyRest*time.Since(now))
	}
}
