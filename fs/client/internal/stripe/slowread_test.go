package stripe_test

import (
	"bytes"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

func TestReadsOutrunASlowDisk(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := newRelayWorld(t, fs.Scheme{K: 2, M: 1}, false)
		data := make([]byte, 100_000)
		_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
		st, _, err := w.node.Write(t.Context(), 1, fs.Owner{}, bytes.Clone(data))
		w.must(err)
		w.mount.SetMap(fs.ClusterMap{PGs: []fs.PG{w.meta.pg}, Status: []fs.ServerStatus{{ID: 1, Slow: true}}})
		w.mount.Degraded = func(fs.StripeID) { t.Error("the stripe is queued for repair") }

		const ms = time.Millisecond
		for _, c := range []struct {
			name         string
			slow, others time.Duration
			parity       error
			most         time.Duration
			readsParity  bool
		}{
			{"from the disk", 100 * ms, 0, nil, 20 * ms, true},
			{"from its cache", 0, 0, nil, ms, false},
			{"without parity", 100 * ms, 0, fs.KindNotFound, 101 * ms, true},
			{"over a slow link", 300 * ms, 200 * ms, nil, 301 * ms, false},
		} {
			var readParity atomic.Bool
			w.disk(1).SetFault(func(chunks.Op, fs.ShardAddr) error { time.Sleep(c.slow); return nil })
			w.disk(2).SetFault(func(chunks.Op, fs.ShardAddr) error { time.Sleep(c.others); return nil })
			w.disk(3).SetFault(func(chunks.Op, fs.ShardAddr) error { readParity.Store(true); return c.parity })

			e, got := &fs.Extent{Len: int64(st.Len), PG: st.PG, Stripe: st.ID, StripeLen: st.Len}, make([]byte, 1000)
			w.must(w.mount.Read(t.Context(), e, len(data)-len(got), got)) // from the second disk
			began := time.Now()
			w.must(w.mount.Read(t.Context(), e, 0, got))
			if took := time.Since(began); took > c.most || readParity.Load() != c.readsParity {
				t.Errorf("%s: the read takes %v, and uses parity: %v", c.name, took, readParity.Load())
			}
			if !bytes.Equal(got, data[:len(got)]) {
				t.Errorf("%s: the data is wrong", c.name)
			}
			time.Sleep(time.Second) // until the loser has ended
		}
	})
}
