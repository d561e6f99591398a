package wire

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// hangingStore never ends a read of one shard before its context does.
type hangingStore struct {
	*fakeStore
	hangs fs.ShardAddr
}

func (s hangingStore) Get(ctx context.Context, a fs.ShardAddr, off int, dst []byte) error {
	if a != s.hangs {
		return s.fakeStore.Get(ctx, a, off, dst)
	}
	<-ctx.Done()
	s.ended <- ctx.Err()
	return ctx.Err()
}

// TestHangingReadBlocksNoOther lets a disk hang when the reader of each connection has begun to
// serve reads itself.
func TestHangingReadBlocksNoOther(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		store := hangingStore{newFakeStore(), fs.ShardAddr{PG: 2}}
		sound := fs.ShardAddr{PG: 1}
		store.shards[sound] = fakeShard{data: make([]byte, 4096)}
		_, st := memoryShards(t, store)
		read := func() time.Duration {
			began := time.Now()
			if err := st.Get(testContext(t), sound, 0, make([]byte, 4096)); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		for range 10 * maxCredit {
			read()
		}

		const hanging = 8 // some on each connection
		ctx, cancel := context.WithCancel(testContext(t))
		for range hanging {
			go func() { _ = st.Get(ctx, store.hangs, 0, make([]byte, 4096)) }() // it is canceled
			synctest.Wait()
		}
		if took := read(); took == 0 || took > 2*watchPeriod {
			t.Errorf("a read beside hanging ones took %v, want one wait for the watchdog", took)
		}

		cancel()
		for range hanging {
			<-store.ended
		}
	})
}
