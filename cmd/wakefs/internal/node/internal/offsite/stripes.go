package offsite

import (
	"context"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// stripeBatch is how many stripes are sorted by location for reading, or located by one Tx.
const stripeBatch = 2048

// A stripeSource is the live metadata, or a point's.
type stripeSource interface {
	EachLiveStripe(context.Context, func(*fs.Stripe) error) error
}

// eachBatch calls f with the live stripes that pick selects. pick may change its argument.
func eachBatch(ctx context.Context, from stripeSource, pick func(*fs.Stripe) bool, f func([]fs.Stripe) error) error {
	var batch []fs.Stripe
	err := from.EachLiveStripe(ctx, func(s *fs.Stripe) (err error) {
		if pick(s) {
			batch = append(batch, *s)
		}
		if len(batch) == stripeBatch {
			err = f(batch)
			batch = nil
		}
		return err
	})
	if err != nil || len(batch) == 0 {
		return err
	}
	return f(batch)
}

// readStripes is repo.Repo.ReadMany for stripes.
func readStripes(
	ctx context.Context, r *repo.Repo, list []fs.Stripe, visit func(s *fs.Stripe, data []byte, damage error) error,
) error {
	blobs := make([]repo.Blob, len(list))
	for i := range list {
		blobs[i] = repo.BlobOf(&list[i])
	}
	return r.ReadMany(ctx, blobs, func(i int, data []byte, damage error) error { return visit(&list[i], data, damage) })
}

// markDamaged records that the bucket does not have some stripes where their records say.
func markDamaged(ctx context.Context, term meta.Term, list []fs.Stripe) error {
	var ops []fs.Op
	for _, s := range list {
		if !s.Offsite.Damaged {
			s.Offsite.Damaged = true
			ops = append(ops, &fs.Locate{Stripe: s.ID, At: s.Offsite})
		}
	}
	if len(ops) == 0 {
		return nil
	}
	return term.Commit(ctx, ops...)
}

// lossTest returns a function that reports whether the disks have lost a stripe. The disks that
// have failed in m.Status count as lost for a stripe that has lost other shards.
func lossTest(m *fs.ClusterMap) func(*fs.Stripe) bool {
	layout, withoutFailures := protection.NewLayout(m), protection.NewLayout(&fs.ClusterMap{Servers: m.Servers})
	groups := make(map[fs.PGID]*fs.PG, len(m.PGs))
	for i := range m.PGs {
		groups[m.PGs[i].ID] = &m.PGs[i]
	}
	return func(s *fs.Stripe) bool {
		pg := groups[s.PG]
		if pg == nil || s.Missing|withoutFailures.Unavailable(pg) == 0 {
			return false
		}
		return layout.HasLost(pg, s.Missing|layout.Unavailable(pg))
	}
}
