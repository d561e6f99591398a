package scrub

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// markCorruptShards marks the shards as missing that this node's disks have found corrupt since the
// last call, unless they are repaired already. The janitor's queue may have had no room for them.
func (sc *Scrubber) markCorruptShards(ctx context.Context) error {
	marked := map[fs.ShardAddr]bool{}
	for id, d := range sc.disks() {
		if !d.Works() {
			continue
		}
		for _, corrupt := range d.Server.Corrupt() {
			marked[corrupt] = true
			if sc.marked[corrupt] {
				continue
			}
			err := sc.MarkStripe(ctx, corrupt.Stripe, func(on fs.ServerID, addr fs.ShardAddr) bool {
				if on != id {
					return false
				}
				_, err := d.Server.Verify(ctx, addr)
				return Gone(err)
			})
			if err != nil {
				return err
			}
		}
	}
	sc.marked = marked
	return nil
}
