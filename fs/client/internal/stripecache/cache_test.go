package stripecache

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// world is a file that consists of whole stripes, the nodes that have them, and a cache.
type world struct {
	t      *testing.T
	mem    *disk.Mem
	disk   *disk.Faulty
	size   int64
	cache  *Cache
	length int // of each stripe

	attr    fs.Attr
	history int // selects the content; another history has other bytes under the same IDs
	epoch   atomic.Uint64
	fetched atomic.Int64 // bytes, by fills and by reads that have missed
	onFetch func()       // if set, called by each fill
	onHash  func() error // if set, called after each hash is computed
}

var noise = func() []byte {
	b := make([]byte, fs.MaxStripe+1<<20)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}()

// inWorld runs a test in virtual time. The cache has room for about the given number of stripes.
func inWorld(t *testing.T, length, room int, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, mem: disk.NewMem(), length: length, attr: fs.Attr{Ino: 7, DataVersion: 3, Ctime: 1}}
		w.size = int64(room) * key{len: int64(length)}.footprint()
		w.disk = disk.NewFaulty(w.mem)
		w.open()
		defer func() { w.must(w.cache.Close()) }()
		test(w)
	})
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) config() Config {
	return Config{
		Dir: w.disk, Size: w.size, Log: slog.New(slog.DiscardHandler),
		Epoch: func() Epoch { return Epoch(w.epoch.Load()) },
		Hash: func(_ context.Context, e *fs.Extent) ([sha256.Size]byte, error) {
			sum := sha256.Sum256(w.content(e.Stripe)[e.StripeOff:][:e.Len])
			if w.onHash != nil {
				return sum, w.onHash()
			}
			return sum, nil
		},
		Fetch: func(_ context.Context, _ fs.Ino, e *fs.Extent, dst []byte) error {
			if w.onFetch != nil {
				w.onFetch()
			}
			w.fetched.Add(int64(copy(dst, w.content(e.Stripe))))
			return nil
		},
	}
}

// open starts a cache as a new process does, whose first epoch has the same number as the last's.
func (w *world) open() {
	var err error
	w.epoch.Store(1)
	w.cache, err = Open(w.config())
	w.must(err)
	synctest.Wait()
}

func (w *world) remount() {
	w.must(w.cache.Close())
	w.open()
}

func (w *world) content(id fs.StripeID) []byte {
	return noise[int(id)*13+w.history*100_003:][:w.length]
}

// try reads from a stripe, and reports whether the cache has served that. It fails the test if a
// byte is wrong.
func (w *world) try(stripe, off, n int) bool {
	w.t.Helper()
	e := &fs.Extent{
		Off: int64(stripe * w.length), Len: int64(w.length), PG: 1, Stripe: fs.StripeID(stripe + 1), StripeLen: uint32(w.length),
	}
	dst := make([]byte, n)
	from := Source{&w.attr, w.cache.Epoch()}
	if !w.cache.Read(w.t.Context(), from, e, off, dst) {
		w.fetched.Add(int64(copy(dst, w.content(e.Stripe)[off:])))
		w.cache.Keep(from, e, off, dst)
		clear(dst)
		return false
	}
	if !bytes.Equal(dst, w.content(e.Stripe)[off:off+n]) {
		w.t.Errorf("%d bytes at %d of stripe %d are wrong", n, off, stripe)
	}
	return true
}

// read is like try, and then lets the fills finish.
func (w *world) read(stripe, off, n int) bool {
	w.t.Helper()
	defer synctest.Wait()
	return w.try(stripe, off, n)
}

// warm reads each of the first stripes.
func (w *world) warm(stripes int) {
	for i := range stripes {
		w.read(i, 0, w.length)
	}
}

// wantHits reads once from each of the first stripes.
func (w *world) wantHits(when string, stripes, want int) {
	w.t.Helper()
	hits := 0
	for i := range stripes {
		if w.read(i, w.length/2, 100) {
			hits++
		}
	}
	if hits != want {
		w.t.Errorf("%s: %d hits in %d stripes, want %d", when, hits, stripes, want)
	}
}

func (w *world) copies() (names []string, bytes int64) {
	infos, err := w.mem.ReadDir(".")
	w.must(err)
	for _, info := range infos {
		if strings.HasSuffix(info.Name, ".stripe") {
			names = append(names, info.Name)
			bytes += info.Size
		}
	}
	return names, bytes
}

func (w *world) wholeCopies() []string {
	names, _ := w.copies()
	return slices.DeleteFunc(names, func(name string) bool {
		f, _ := parseName(name)
		return !f.isWhole()
	})
}

func TestSparseReadsFetchNothingElse(t *testing.T) {
	const stripes, reads = 32, 512
	inWorld(t, fs.MaxStripe, 2*stripes, func(w *world) {
		pages := testkit.Rand(w.t).Perm(stripes * fs.MaxStripe / blockSize)[:reads]
		for _, want := range []int64{reads * blockSize, 0} {
			for _, page := range pages {
				w.read(page*blockSize/fs.MaxStripe, page*blockSize%fs.MaxStripe, blockSize)
			}
			if got := w.fetched.Swap(0); got != want {
				t.Errorf("%d bytes were fetched, want %d", got, want)
			}
			w.remount()
		}
	})
}

func TestReadAcrossParts(t *testing.T) {
	inWorld(t, fs.MaxStripe, 2, func(w *world) {
		w.read(0, 5000, 9000)
		w.read(0, 100, 6000)
		w.read(0, 14_000, 77)
		w.remount()
		if !w.read(0, 101, 13_975) || w.read(0, 99, 10) || w.read(0, 14_000, 78) {
			t.Error("the cache must serve what it has, and nothing else")
		}

		w.remount()
		w.history++
		w.attr.Ctime++
		if w.read(0, 101, 13_975) || !w.read(0, 200, 13_000) {
			t.Error("in another history, the parts must be fetched once more")
		}
	})
}

// TestRenamedFile reads a file with another ctime after a remount. In another history, the file has
// other content under the same IDs, size and mtime.
func TestRenamedFile(t *testing.T) {
	const stripes = 3
	cases := map[string]struct {
		change  func(w *world)
		fetched int64 // stripes
	}{
		"the same history": {func(*world) {}, 0},
		"another history":  {func(w *world) { w.history++ }, stripes},
		"no hashes":        {func(w *world) { w.onHash = func() error { return fs.KindUnsupported } }, stripes},
	}
	for name, c := range cases {
		for _, piece := range []int{4 * largeRead, largeRead} { // whole copies, and parts
			inWorld(t, 4*largeRead, 4*stripes, func(w *world) {
				readAll := func() {
					for off := 0; off < stripes*w.length; off += piece {
						w.read(off/w.length, off%w.length, piece)
					}
				}
				readAll()
				w.remount()
				w.attr.Ctime++
				c.change(w)

				w.fetched.Store(0)
				readAll()
				if got, want := w.fetched.Load(), c.fetched*int64(w.length); got != want {
					t.Errorf("%s, in reads of %d: %d bytes were fetched, want %d", name, piece, got, want)
				}

				w.remount()
				w.wantHits(name+", after the next remount", stripes, stripes)
			})
		}
	}
}

// TestRollbackDuringConfirmation lets the hash come from the history before a rollback.
func TestRollbackDuringConfirmation(t *testing.T) {
	inWorld(t, largeRead, 4, func(w *world) {
		w.warm(1)
		w.remount()
		w.attr.Ctime++
		w.onHash = func() error {
			w.onHash = nil
			w.epoch.Add(1)
			w.history++
			return nil
		}

		w.warm(1) // each read checks its bytes
		w.warm(1)
	})
}

// TestReleasedCopy reads a copy as release 0.5.0 wrote it.
func TestReleasedCopy(t *testing.T) {
	inWorld(t, 120, 10, func(w *world) {
		data, err := hex.DecodeString("" +
			"dc4822a59ec244ae27c76b1bfb1fa37c41a11ea46add6a48d894744d2e566f8ddd78f34cf4929ef54f635dab" +
			"a384368d8c8542dcb8a99468ef7de32c840ec3c0fd581243cea3e828a15c70ce9a7f3b59f9a2aae3eb28cb67" +
			"0f0e97181be188dcf20f8fd8d1001f787c1704ef711a1ed566a26b68b5c68785829264984ce17250c7462bc1")
		w.must(err)
		w.must(disk.WriteFile(w.mem, "1-1-78-0000000000000009.stripe", data))
		w.remount()
		if !w.read(0, 0, w.length) || w.fetched.Load() > 0 {
			t.Error("it was fetched again")
		}
	})
}

func TestManyMissesFetchTheStripe(t *testing.T) {
	for _, length := range []int{fs.MaxStripe, 3*blockSize + 1, blockSize, 301} {
		inWorld(t, length, 4, func(w *world) {
			w.wantHits("at first", 2, 0)
			if got := w.fetched.Load(); got != 200 {
				t.Errorf("first misses have fetched %d bytes", got)
			}
			for i := range length/missCost + 1 {
				w.read(0, i, 1)
				w.read(1, i, 1)
			}
			w.remount()
			w.fetched.Store(0)
			r := testkit.Rand(w.t)
			for range 200 {
				off := r.IntN(length)
				w.read(r.IntN(2), off, 1+r.IntN(min(length-off, 20_000)))
			}
			w.read(0, 0, length)
			w.read(1, length-1, 1)
			if got := w.fetched.Load(); got != 0 {
				t.Errorf("stripes of %d bytes: %d bytes were fetched after a remount", length, got)
			}
		})
	}
}

// TestSequentialReaderFetchesOnce lets the reads arrive in any order, as those of read-ahead do.
func TestSequentialReaderFetchesOnce(t *testing.T) {
	inWorld(t, fs.MaxStripe, 4, func(w *world) {
		for _, most := range []int64{3 * fs.MaxStripe, 0} {
			for _, i := range testkit.Rand(w.t).Perm(3 * fs.MaxStripe / largeRead) {
				w.try(i*largeRead/fs.MaxStripe, i*largeRead%fs.MaxStripe, largeRead)
			}
			synctest.Wait()
			if got := w.fetched.Swap(0); got > most {
				t.Errorf("%d bytes were fetched, want at most %d", got, most)
			}
		}
	})
}

// TestReusedIDs gives the same stripe IDs other content, as a rollback does, or another file
// system. The file has the same inode, version and size, and only its time differs.
func TestReusedIDs(t *testing.T) {
	for name, reconnect := range map[string]func(*world){
		"remounted": (*world).remount,
		"mounted":   func(w *world) { w.epoch.Add(1) },
	} {
		inWorld(t, 20_000, 10, func(w *world) {
			w.warm(3)
			w.attr.DataVersion++
			w.attr.Ctime++
			w.wantHits(name+", after a write elsewhere in the file", 3, 3)
			reconnect(w)
			w.wantHits(name+", with the same file", 3, 3)
			reconnect(w)
			w.history++
			w.attr.Ctime++
			w.wantHits(name+", in another history", 3, 0)
			w.warm(3)
			w.wantHits(name+", after fetching that", 3, 3)
			if names := w.wholeCopies(); len(names) != 3 {
				t.Errorf("%s: the copies are %q", name, names)
			}
		})
	}
}

// A stripe that was fetched while the connection changed may be of either history.
func TestReconnectDuringFill(t *testing.T) {
	inWorld(t, 20_000, 10, func(w *world) {
		w.onFetch = func() { w.epoch.Add(1) }
		served := w.read(0, 0, w.length)
		if names, _ := w.copies(); served || len(names) > 0 {
			t.Errorf("served: %v; the copies are %q", served, names)
		}
	})
}

// Files that share a stripe each need a witness. Fetching it for another one does not rewrite it.
func TestEqualCopyStays(t *testing.T) {
	inWorld(t, 1<<20, 10, func(w *world) {
		w.warm(1)
		before := w.wholeCopies()
		w.remount()
		w.attr.Ino++
		w.wantHits("another file", 1, 0)
		w.warm(1)
		if after := w.wholeCopies(); len(after) != 1 || after[0] != before[0] {
			t.Errorf("the equal copy %q was replaced by %q", before, after)
		}
		w.remount()
		w.wantHits("the other file", 1, 1)
	})
}

func TestDamagedCopies(t *testing.T) {
	const length = 3 * blockSize
	k := key{len: length}
	edit := func(w *world, name string, change func(b []byte) []byte) {
		b, err := disk.ReadFile(w.mem, name, 1<<20)
		w.must(err)
		w.must(disk.WriteFile(w.mem, name, change(b)))
	}
	for what, damage := range map[string]func(w *world, name, other string){
		"a flipped bit": func(w *world, name, _ string) {
			edit(w, name, func(b []byte) []byte {
				b[k.blockAt(1)+5] ^= 1
				return b
			})
		},
		"zeros": func(w *world, name, _ string) {
			edit(w, name, func(b []byte) []byte {
				clear(b[k.blockAt(1):])
				return b
			})
		},
		"a misplaced block": func(w *world, name, _ string) {
			edit(w, name, func(b []byte) []byte {
				copy(b[k.blockAt(1):], b[k.blockAt(0):k.blockAt(1)])
				return b
			})
		},
		"another copy's blocks": func(w *world, name, other string) {
			foreign, err := disk.ReadFile(w.mem, other, 1<<20)
			w.must(err)
			edit(w, name, func(b []byte) []byte { return append(b[:k.blockAt(0)], foreign[k.blockAt(0):]...) })
		},
		"truncation": func(w *world, name, _ string) { edit(w, name, func(b []byte) []byte { return b[:k.blockAt(1)+9] }) },
		"removal":    func(w *world, name, _ string) { w.must(w.mem.Remove(name)) },
	} {
		for _, remount := range []bool{false, true} {
			inWorld(t, length, 10, func(w *world) {
				w.warm(2)
				names, _ := w.copies()
				damage(w, names[0], names[1])
				if remount {
					w.remount()
				}
				w.wantHits(what, 2, 1)
				w.warm(2)
				w.wantHits(what+", fetched again", 2, 2)
			})
		}
	}
}

// TestCrashesAndFaults cuts the power, fills the disk and lets it fail, at random. The cache must
// return no wrong byte and keep to its size, and it must work again on a healthy disk.
func TestCrashesAndFaults(t *testing.T) {
	const stripes, room = 12, 6
	inWorld(t, 5*blockSize+77, room, func(w *world) {
		r := testkit.Rand(w.t)
		ops := []disk.Op{disk.OpOpen, disk.OpRead, disk.OpWrite, disk.OpRemove, disk.OpReadDir}
		for range 300 {
			switch r.IntN(6) {
			case 0:
				w.disk.Add(disk.Fault{Op: ops[r.IntN(len(ops))], Nth: 1 + r.IntN(5), Count: r.IntN(3), Err: syscall.EIO})
			case 1:
				w.disk.Add(disk.Fault{Op: disk.OpRead, Nth: 1 + r.IntN(5), Rot: true})
			case 2:
				w.disk.FullAfter(r.Int64N(w.size))
			case 3:
				w.must(w.mem.SyncDir("."))
				crashed := w.mem.Crashed(r)
				w.must(w.cache.Close())
				w.mem = crashed
				w.disk = disk.NewFaulty(crashed)
				w.open()
			case 4:
				w.history = r.IntN(4)
				w.attr.Ctime = int64(w.history) + 1
				w.remount()
			}
			var readers sync.WaitGroup
			for range 20 {
				stripe := r.IntN(stripes)
				off := r.IntN(2) * r.IntN(w.length)
				readers.Go(func() { w.try(stripe, off, w.length-off) })
			}
			readers.Wait()
			synctest.Wait()
			if names, bytes := w.copies(); bytes > w.size {
				t.Fatalf("%d copies take %d bytes, of %d", len(names), bytes, w.size)
			}
			w.disk.Heal()
			time.Sleep(diskPause)
			synctest.Wait()
		}
		for i := range room {
			w.read(i, 0, w.length)
		}
		w.wantHits("on a healthy disk", room, room)
	})
}

func TestSize(t *testing.T) {
	inWorld(t, 100_000, 5, func(w *world) {
		w.must(disk.WriteFile(w.mem, "notes.txt", []byte("not the cache's")))
		for i := range 20 {
			w.read(i, 0, w.length)
			if !w.read(0, 0, 10) {
				t.Fatalf("the stripe in use was evicted for stripe %d", i)
			}
		}
		if names, bytes := w.copies(); len(names) != 5 || bytes > w.size {
			t.Errorf("%d copies take %d bytes, of %d", len(names), bytes, w.size)
		}
		w.size /= 2
		w.remount()
		if names, bytes := w.copies(); len(names) != 2 || bytes > w.size {
			t.Errorf("with half the size, %d copies take %d bytes, of %d", len(names), bytes, w.size)
		}
		_, err := w.mem.Stat("notes.txt")
		w.must(err)
	})
}

// A random reader of far more than fits must not fetch a stripe for every second read.
func TestFewFillsWithoutHits(t *testing.T) {
	inWorld(t, fs.MaxStripe, 2, func(w *world) {
		r := testkit.Rand(w.t)
		const reads = 5000
		for range reads {
			w.read(r.IntN(1000), blockSize, blockSize)
		}
		if got := w.fetched.Load(); got > w.size+maxAllowance+3*reads*blockSize {
			t.Errorf("reading %d MiB has fetched %d MiB", reads*blockSize>>20, got>>20)
		}
	})
}

func TestHungDisk(t *testing.T) {
	for _, op := range []disk.Op{disk.OpAny, disk.OpWrite} {
		inWorld(t, 20_000, 1000, func(w *world) {
			w.warm(2)
			resume := make(chan struct{})
			w.disk.Add(disk.Fault{Op: op, Hook: func() { <-resume }})
			began := time.Now()
			for i := range 1000 {
				w.read(i, 0, w.length)
			}
			if took := time.Since(began); took > diskTimeout {
				t.Errorf("reads have waited for %v", took)
			}
			w.disk.Heal()
			close(resume)
			synctest.Wait()
			w.wantHits("after the disk has resumed", 2, 2)

			resume = make(chan struct{})
			defer close(resume)
			w.disk.Add(disk.Fault{Op: op, Hook: func() { <-resume }})
			w.read(999, 0, w.length)
			w.must(w.cache.Close())
			w.disk = disk.NewFaulty(disk.NewMem())
			w.open()
		})
	}
}

func TestOneCacheInADirectory(t *testing.T) {
	inWorld(t, 20_000, 10, func(w *world) {
		if _, err := Open(w.config()); fs.KindOf(err) != fs.KindWouldBlock {
			t.Errorf("a second cache: %v", err)
		}
	})
}
