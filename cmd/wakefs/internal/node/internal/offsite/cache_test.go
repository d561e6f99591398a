package offsite

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

func TestCacheSharesAndBoundsDownloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cache[fs.StripeID, []byte]
		var loads, running atomic.Int32
		read := func(stripes int) {
			var readers sync.WaitGroup
			for i := range 4 * stripes {
				id := fs.StripeID(i % stripes)
				readers.Go(func() {
					data, err := c.get(t.Context(), id, func() ([]byte, error) {
						loads.Add(1)
						defer running.Add(-1)
						if running.Add(1) > cacheEntries {
							t.Error("too many downloads run at once")
						}
						return []byte{byte(id)}, fs.Sleep(t.Context(), time.Second)
					})
					if err != nil || data[0] != byte(id) {
						t.Errorf("stripe %d is %v, %v", id, data, err)
					}
				})
			}
			readers.Wait()
		}
		read(cacheEntries)
		read(cacheEntries)
		if loads.Load() != cacheEntries {
			t.Errorf("%d downloads for %d stripes", loads.Load(), cacheEntries)
		}
		read(5 * cacheEntries)
		time.Sleep(2 * cacheFor)
		c.expire()
		if len(c.entries) > 0 {
			t.Errorf("%d stripes stay in memory", len(c.entries))
		}
	})
}

func TestInterruptedReaderFailsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cache[fs.StripeID, []byte]
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go c.get(ctx, 1, func() ([]byte, error) { return nil, fs.Sleep(ctx, time.Hour) })
		synctest.Wait()
		if data, err := c.get(t.Context(), 1, func() ([]byte, error) { return []byte("x"), nil }); string(data) != "x" {
			t.Errorf("got %q, %v", data, err)
		}
	})
}
