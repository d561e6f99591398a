package readcache

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

const roundTrip = time.Millisecond

var noise = func() []byte {
	b := make([]byte, fs.MaxStripe+1<<20)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}()

func contentOf(e *fs.Extent) []byte { return noise[int(e.Stripe)*13+int(e.StripeOff):][:e.Len] }

// world is a file, the nodes that have its stripes, and a cache.
type world struct {
	t       *testing.T
	cache   Cache
	streams Streams
	extents []fs.Extent // of equal length
	fetched atomic.Int64
	fails   func() bool // may be nil
}

// inWorld runs a test in virtual time, in which each fetch takes one roundTrip.
func inWorld(t *testing.T, size, extentLen int64, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t}
		for off := int64(0); off < size; off += extentLen {
			w.extents = append(w.extents, fs.Extent{
				Off: off, Len: extentLen, PG: 1, Stripe: fs.StripeID(1 + off/extentLen),
				StripeLen: fs.MaxStripe, StripeOff: uint32(min(77, fs.MaxStripe-extentLen)),
			})
		}
		defer w.cache.StopReadAhead()
		test(w)
	})
}

var errFetch = errors.New("the fetch has failed")

func (w *world) fetch(ctx context.Context, e *fs.Extent, skip int, dst []byte) error {
	if err := fs.Sleep(ctx, roundTrip); err != nil {
		return err
	}
	if w.fails != nil && w.fails() {
		return errFetch
	}
	w.fetched.Add(int64(copy(dst, contentOf(e)[skip:skip+len(dst)])))
	return nil
}

// read checks up to n bytes of the file, as far as one extent has them.
func (w *world) read(file *Streams, off, n int64) {
	e := &w.extents[off/w.extents[0].Len]
	dst := make([]byte, min(n, e.End()-off))
	from := Source{Epoch: 1, Fetch: w.fetch}
	missed, err := w.cache.Read(w.t.Context(), from, e, int(off-e.Off), dst)
	if w.fails != nil && errors.Is(err, errFetch) {
		return
	}
	if err != nil || !bytes.Equal(dst, contentOf(e)[off-e.Off:][:len(dst)]) {
		w.t.Errorf("%d bytes at %d are wrong: %v", len(dst), off, err)
	}
	w.cache.ReadAhead(file, Access{off, off + int64(len(dst)), missed}, from, w.extents)
}

// measure returns the round trips that do has waited for, and the bytes that it has caused.
func (w *world) measure(do func()) (trips, bytes int64) {
	began := time.Now()
	do()
	trips = int64(time.Since(began) / roundTrip)
	time.Sleep(time.Second)
	return trips, w.fetched.Swap(0)
}

func TestSequentialReads(t *testing.T) {
	const size = 16 << 20
	for _, extentLen := range []int64{fs.MaxStripe, 64 << 10} {
		inWorld(t, size, extentLen, func(w *world) {
			scan := func() {
				for off := int64(0); off < size; off += pageSize {
					w.read(&w.streams, off, pageSize)
					if off%(1<<20) == 0 {
						w.read(&w.streams, 0, 100) // as a database looks at its header
					}
				}
			}
			if trips, bytes := w.measure(scan); trips > size>>20 || bytes != size {
				t.Errorf("extents of %d bytes: %d round trips for %d bytes", extentLen, trips, bytes)
			}
			if _, bytes := w.measure(scan); bytes > 0 {
				t.Errorf("the second pass has fetched %d bytes", bytes)
			}

			time.Sleep(maxIdle)
			w.cache.DropIdle()
			if _, bytes := w.measure(scan); bytes != size {
				t.Errorf("a pass after a long pause has fetched %d bytes", bytes)
			}
		})
	}
}

func TestRandomReadsFetchOnlyTheirPages(t *testing.T) {
	const size, reads = 1 << 30, 2000
	inWorld(t, size, fs.MaxStripe, func(w *world) {
		r := testkit.Rand(w.t)
		_, bytes := w.measure(func() {
			for range reads {
				w.read(&w.streams, r.Int64N(size/pageSize)*pageSize, pageSize)
			}
		})
		if bytes > reads*pageSize*101/100 {
			t.Errorf("reading %d bytes has fetched %d", reads*pageSize, bytes)
		}
	})
}

func TestGapsTakeOneRoundTrip(t *testing.T) {
	inWorld(t, fs.MaxStripe, fs.MaxStripe, func(w *world) {
		for off := int64(maxPiece - 2*pageSize); off > 0; off -= 2 * pageSize {
			w.read(&w.streams, off, pageSize)
		}
		if trips, _ := w.measure(func() { w.read(&w.streams, 0, maxPiece) }); trips != 1 {
			t.Errorf("%d round trips", trips)
		}
	})
}

// TestConcurrentReadersAndFailures mixes runs and jumps of any alignment, over more than fits.
func TestConcurrentReadersAndFailures(t *testing.T) {
	const size, extentLen = Size + Size/4, 1_000_003
	inWorld(t, size, extentLen, func(w *world) {
		var fetches atomic.Int64
		w.fails = func() bool { return fetches.Add(1)%11 == 0 }
		seed := testkit.Seed(w.t)

		var readers sync.WaitGroup
		for i := range uint64(8) {
			readers.Go(func() {
				r := rand.New(rand.NewPCG(seed, i))
				for range 40 {
					off := r.Int64N(size)
					for range r.IntN(10) {
						n := 1 + r.Int64N(1<<r.IntN(19))
						w.read(&w.streams, off, n)
						off = (off + n) % size
					}
				}
			})
		}
		readers.Wait()
	})
}

// TestMemoryIsBounded asks the garbage collector, after reads of large and of tiny pieces.
func TestMemoryIsBounded(t *testing.T) {
	testkit.Slow(t)
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for _, c := range []struct{ size, extentLen int64 }{{3 * Size, fs.MaxStripe}, {16 * 60_000, 16}} {
		inWorld(t, c.size, c.extentLen, func(w *world) {
			before := heap()
			for off := int64(0); off < c.size; off += min(c.extentLen, 256<<10) {
				w.read(&w.streams, off, 256<<10)
			}
			// Tiny pieces do not fill the cache here, but each must count for what it takes.
			limit := min(Size+Size/32, c.size/c.extentLen*(c.extentLen+pieceOverhead))
			if grown := heap() - before; grown > limit {
				t.Errorf("extents of %d bytes: the heap has grown by %d bytes, want at most %d", c.extentLen, grown, limit)
			}
		})
	}
}
