package segment

import (
	"fmt"
	"runtime"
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

// smallDisk returns a disk of the given size, and a view of it that may be unable to punch holes.
func smallDisk(size int64, holes bool) (*disk.Mem, *disk.Faulty) {
	mem := disk.NewMem()
	mem.SetCapacity(size)
	d := disk.NewFaulty(mem)
	if !holes {
		d.Add(disk.Fault{Op: disk.OpPunch, Err: syscall.EOPNOTSUPP})
	}
	return mem, d
}

func withAndWithoutHoles(t *testing.T, name string, test func(t *testing.T, holes bool)) {
	for _, holes := range []bool{true, false} {
		t.Run(fmt.Sprintf("%s, holes %v", name, holes), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) { test(t, holes) })
		})
	}
}

// sizes returns the shard sizes to test: under the race detector only the last, which is the
// quickest.
func sizes(all ...int) []int {
	if testkit.Race {
		return all[len(all)-1:]
	}
	return all
}

// fill puts shards from first on until the store refuses one, and returns the number of that one.
func fill(t *testing.T, s *Store, first, size int) int {
	t.Helper()
	for i := first; ; i++ {
		if err := s.Put(ctx, at(i), fs.Owner{}, content(at(i), size)); err != nil {
			wantKind(t, err, fs.KindNoSpace)
			return i
		}
	}
}

func deleteIf(t *testing.T, s *Store, n int, dead func(i int) bool) {
	t.Helper()
	var list []fs.ShardAddr
	for i := range n {
		if dead(i) {
			list = append(list, at(i))
		}
	}
	check(t, s.Delete(ctx, list))
}

func everyShard(int) bool { return true }

// TestOverwritesOnAFullDisk replaces random shards on a disk that is 90 % full, from several
// goroutines. No Put may fail, or wait for a timer.
func TestOverwritesOnAFullDisk(t *testing.T) {
	testkit.Slow(t)
	for _, size := range sizes(2<<20, 6_000, 17_000, 100_000) {
		capacity := int64(max(4<<20, 15*size))
		withAndWithoutHoles(t, fmt.Sprint(size, " bytes"), func(t *testing.T, holes bool) {
			const writers = 3
			_, d := smallDisk(capacity, holes)
			s := openStore(t, d, Options{})
			start := time.Now()
			each := int(s.Stats().Space.Free) * 9 / 10 / size / writers
			var wg sync.WaitGroup
			for w := range writers {
				r := testkit.Rand(t)
				wg.Go(func() {
					var live []int
					for i := w * 10_000; i < w*10_000+3*each && !t.Failed(); i++ {
						if len(live) == each {
							j := r.IntN(each)
							check(t, s.Delete(ctx, []fs.ShardAddr{at(live[j])}))
							live = append(live[:j], live[j+1:]...)
						}
						put(t, s, i, size)
						live = append(live, i)
					}
					for _, i := range live {
						wantShard(t, s, i, size)
					}
				})
			}
			wg.Wait()
			if took := time.Since(start); took > time.Second {
				t.Errorf("the writers waited for %v", took)
			}
			check(t, s.Close())
		})
	}
}

// TestFreeIsWritable compares the reported space with what Puts can write: on the empty disk, after
// half of the shards are deleted, and after all are.
func TestFreeIsWritable(t *testing.T) {
	testkit.Slow(t)
	for _, size := range sizes(12_000, 256<<10) {
		withAndWithoutHoles(t, fmt.Sprint(size, " bytes"), func(t *testing.T, holes bool) {
			mem, d := smallDisk(12<<20, holes)
			s := openStore(t, d, Options{})
			empty := s.Stats().Space
			if empty.Free != empty.Total || empty.Total < 9<<20 {
				t.Fatalf("the empty disk has %+v", empty)
			}
			n := 0
			for _, dead := range []func(int) bool{everyShard, func(i int) bool { return i%2 == 0 }, everyShard} {
				deleteIf(t, s, n, dead)
				testkit.Until(t, "the deleted shards count as free", func() bool {
					st := s.Stats()
					return int64(st.Space.Free)+st.LiveBytes > int64(empty.Total)*95/100
				})
				promised, first := int(s.Stats().Space.Free), n
				n = fill(t, s, first, size)
				if written := (n - first) * size; written+size < promised || written > promised+1<<20 {
					t.Fatalf("%d bytes were free, and %d could be written", promised, written)
				}
			}

			// Maintenance amid the deletion would end the shortage, and leave the rest to timers.
			synctest.Wait()
			deleteIf(t, s, n, everyShard)
			time.Sleep(time.Millisecond)
			if space, _ := mem.Space(); space.Free < 11<<20 {
				t.Fatalf("all shards are deleted, and the disk has %d bytes free", space.Free)
			}
			check(t, s.Close())
		})
	}
}

// TestSpaceCountsOnce reads the free space while dead records are reclaimed. Their bytes may count
// as reclaimable or as free on the disk, but never as both.
func TestSpaceCountsOnce(t *testing.T) {
	const size, rounds = 256 << 10, 20
	_, d := smallDisk(12<<20, true)
	s := openStore(t, d, Options{})
	n := fill(t, s, 0, size)

	for round := range rounds {
		var reclaimed atomic.Bool
		highest := make(chan uint64)
		go func() {
			free := uint64(0)
			for !reclaimed.Load() {
				free = max(free, s.Stats().Space.Free)
				runtime.Gosched()
			}
			highest <- free
		}()

		deleteIf(t, s, n, func(i int) bool { return i == round })
		check(t, s.Reclaim())
		reclaimed.Store(true)
		if during, after := <-highest, s.Stats().Space.Free; during > after+size/2 {
			t.Errorf("%d bytes were free during round %d, and %d after it", during, round, after)
		}
	}
	check(t, s.Close())
}

func TestMaintenanceReserve(t *testing.T) {
	_, d := smallDisk(30<<20, true)
	s := openStore(t, d, Options{})
	n := fill(t, s, 0, 256<<10)
	check(t, s.Put(fs.WithReserve(ctx), at(n), fs.Owner{}, make([]byte, fs.MaxStripe)))
	wantKind(t, s.Put(fs.WithReserve(ctx), at(n+1), fs.Owner{}, make([]byte, fs.MaxStripe)), fs.KindNoSpace)
	wantKind(t, s.Put(ctx, at(n+1), fs.Owner{}, make([]byte, 1000)), fs.KindNoSpace)
	if free := s.Stats().Space.Free; free != 0 {
		t.Errorf("%d bytes are free while the reserve is in use", free)
	}
	check(t, s.Close())
}

// stuckDisk fills a disk as releases up to 0.3.0 did, with one large segment in which nothing is
// punched. It returns the number of shards, of which every third is live.
func stuckDisk(t *testing.T, mem *disk.Mem, size int) int {
	d := disk.NewFaulty(mem)
	d.Add(disk.Fault{Op: disk.OpPunch, Err: syscall.EOPNOTSUPP})
	space, _ := mem.Space()
	mem.SetCapacity(0)
	s := openStore(t, d, Options{SegmentSize: 256 << 20, Preallocate: 4096, Reserve: -1})
	n := int(int64(space.Total) * 97 / 100 / recordLen(uint32(size)))
	for i := range n {
		put(t, s, i, size)
	}
	deleteIf(t, s, n, func(i int) bool { return i%3 != 0 })
	check(t, s.Close())
	mem.SetCapacity(int64(space.Total))
	return n
}

func TestStuckDiskRecovers(t *testing.T) {
	testkit.Slow(t)
	for _, size := range sizes(5_000, 70_000) {
		withAndWithoutHoles(t, fmt.Sprint(size, " bytes"), func(t *testing.T, holes bool) {
			mem, d := smallDisk(8<<20, holes)
			n := stuckDisk(t, mem, size)
			s := openStore(t, d, Options{})
			last := fill(t, s, n, size)
			if written := (last - n) * size; written < 3<<20 {
				t.Fatalf("two thirds of the disk were dead, and %d bytes could be written", written)
			}
			for range 2 {
				for i := 0; i < n; i += 3 {
					wantShard(t, s, i, size)
				}
				check(t, s.Close())
				s = openStore(t, d, Options{NewIndex: true})
			}
			check(t, s.Close())
		})
	}
}

// TestCrashWhileTruncating simulates a power loss at the disk calls that empty a segment in steps.
func TestCrashWhileTruncating(t *testing.T) {
	testkit.Slow(t)
	const size = 20_000
	r := testkit.Rand(t)
	testkit.Simulate(t, func(t *testing.T) {
		stuck, _ := smallDisk(2<<20, false)
		n := stuckDisk(t, stuck, size)
		for nth, done := 1, false; !done; nth += 1 + r.IntN(2+nth/4) {
			mem := stuck.Crashed(nil)
			mem.SetCapacity(2<<20 + 128<<10)
			crashed := make(chan *disk.Mem, 1)
			d := disk.NewFaulty(mem)
			d.Add(disk.Fault{Op: disk.OpPunch, Err: syscall.EOPNOTSUPP})
			d.Add(disk.Fault{Nth: nth, Count: 1, Hook: func() { crashed <- mem.Crashed(testkit.Rand(t)) }})
			s := openStore(t, d, Options{})
			time.Sleep(time.Minute)
			check(t, s.Close())
			done = len(crashed) == 0
			if !done {
				mem = <-crashed
			} else if _, err := mem.Stat(segmentName(1)); err == nil {
				t.Fatal("the old segment is still there")
			}
			s = openStore(t, mem, Options{})
			for i := 0; i < n; i += 3 {
				wantShard(t, s, i, size)
			}
			check(t, s.Close())
		}
	})
}

// TestDiskFilledByOthers leaves the store no byte. It must refuse Puts without failing, free the
// space of deleted shards, and open again.
func TestDiskFilledByOthers(t *testing.T) {
	testkit.Slow(t)
	withAndWithoutHoles(t, "30 MiB", func(t *testing.T, holes bool) {
		const size = 100_000
		mem, d := smallDisk(30<<20, holes)
		foreign := int64(0)
		takeTheRest := func() {
			space, _ := mem.Space()
			foreign += int64(space.Free)
			mem.SetForeign(foreign)
		}
		s := openStore(t, d, Options{})
		for i := range 100 {
			put(t, s, i, size)
		}
		check(t, s.Close())
		takeTheRest()
		s = openStore(t, d, Options{})
		wantKind(t, s.Put(ctx, at(100), fs.Owner{}, content(at(100), size)), fs.KindNoSpace)
		deleteIf(t, s, 100, func(i int) bool { return i < 80 })
		put(t, s, 100, size)

		for i := 80; i < 90; i++ { // and again, until the ballast is used up
			takeTheRest()
			check(t, s.Delete(ctx, []fs.ShardAddr{at(i)}))
			time.Sleep(time.Minute)
			wantKind(t, s.Put(ctx, at(101), fs.Owner{}, content(at(101), size)), fs.KindNoSpace)
		}
		mem.SetForeign(0)
		put(t, s, 101, size)
		time.Sleep(time.Minute)
		check(t, s.Failed())
		check(t, s.Close())
	})
}

// TestNoSpaceForTheManifest covers the one write whose failure Pebble does not survive.
func TestNoSpaceForTheManifest(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		full := disk.Fault{Op: disk.OpWrite, Path: indexDir + "/MANIFEST*", Err: syscall.ENOSPC}
		d := disk.NewFaulty(disk.NewMem())
		s := openStore(t, d, small)
		put(t, s, 0, 100)
		d.Add(full)
		wantKind(t, s.flush(), fs.KindNoSpace)
		wantShard(t, s, 0, 100)
		d.Heal()
		check(t, s.flush())
		check(t, s.Close())
	})
}
