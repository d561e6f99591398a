package disks

import (
	"context"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
)

// oneStripe is metadata that has a single stripe.
type oneStripe struct {
	fs.Maintenance
	stripe fs.Stripe
}

func (o oneStripe) Stripes(_ context.Context, want fs.StripeFilter, after fs.StripeID, _ int) ([]fs.Stripe, error) {
	if after > 0 || want == fs.MissingStripes && o.stripe.Missing == 0 {
		return nil, nil
	}
	return []fs.Stripe{o.stripe}, nil
}

// TestGivingUpADiskAsksTheOthers gives up the first disk of a 2+1 stripe. The leader takes all
// disks for healthy, as it does for seconds after a failure.
func TestGivingUpADiskAsksTheOthers(t *testing.T) {
	for _, c := range []struct {
		name    string
		down    []fs.ServerID
		missing uint32 // as recorded
		stored  bool   // the third disk has its shard
		loses   bool
	}{
		{"the others work", nil, 0, true, false},
		{"another node is down", []fs.ServerID{3}, 0, true, true},
		{"a node without a shard is down", []fs.ServerID{4}, 0, true, false},
		{"another shard is missing", nil, 0b100, false, true},
		{"that shard has arrived late", nil, 0b100, true, false},
		{"the stripe may still have the first shard", nil, 0b101, false, true},
	} {
		a := outage{without: []fs.ServerID{1}}
		a.cluster.PGs = []fs.PG{{ID: 1, Scheme: fs.Scheme{K: 2, M: 1}, Members: []fs.ServerID{1, 2, 3}}}
		servers := newLocal()
		for id := fs.ServerID(1); id <= 4; id++ {
			a.cluster.Servers = append(a.cluster.Servers, fs.ServerInfo{ID: id})
			a.cluster.Status = append(a.cluster.Status, fs.ServerStatus{ID: id})
			store := chunks.NewMem(id)
			if id == 3 && c.stored {
				if err := store.Put(t.Context(), fs.ShardAddr{PG: 1, Stripe: 1, Index: 2}, fs.Owner{}, []byte("x")); err != nil {
					t.Fatal(err)
				}
			}
			if !slices.Contains(c.down, id) {
				servers.Add(id, "", store)
			}
		}
		a.probeOthers(t.Context(), servers)
		loses, err := a.losesData(t.Context(), oneStripe{stripe: fs.Stripe{ID: 1, PG: 1, Live: 1, Missing: c.missing}}, servers)
		if loses != c.loses || err != nil {
			t.Errorf("%s: got %v, %v", c.name, loses, err)
		}
	}
}
