package client

import (
	"slices"
	"sort"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestExtentCache checks that a hit has all extents of the range, that few reads need a fetch, and
// that memory is bounded.
func TestExtentCache(t *testing.T) {
	r := testkit.Rand(t)
	for _, c := range []struct {
		what            string
		extents         int
		longest         int64
		inOrder, remote bool
		reads, mostAsks int
	}{
		{"large extents at random", 100, fs.MaxStripe, false, false, 5000, 1000},
		{"small ones", 3000, 16 << 10, false, false, 5000, 600},
		{"more than fit", 100_000, 16 << 10, false, false, 5000, 5000},
		{"sequential", 100_000, 16 << 10, true, false, 5000, 10},
		{"remote, large extents at random", 100, fs.MaxStripe, false, true, 5000, 6},
		{"remote, 30 GiB of them", 10_000, fs.MaxStripe, false, true, 5000, 150},
		{"remote, small ones", 3000, 16 << 10, false, true, 5000, 40},
		{"remote, more than fit", 100_000, 16 << 10, false, true, 5000, 5000},
		{"remote, sequential", 100_000, 16 << 10, true, true, 5000, 10},
	} {
		var all []fs.Extent
		size := int64(0)
		for range c.extents {
			e := fs.Extent{Off: size + r.Int64N(2)*r.Int64N(c.longest), Len: 1 + r.Int64N(c.longest)}
			all, size = append(all, e), e.End()
		}
		meet := func(list []fs.Extent, from, to int64) []fs.Extent {
			list = list[sort.Search(len(list), func(i int) bool { return list[i].End() > from }):]
			return list[:sort.Search(len(list), func(i int) bool { return list[i].Off >= to })]
		}
		var w extentCache
		var off, end int64
		fetches := 0
		for range c.reads {
			off = end
			if !c.inOrder {
				off = r.Int64N(size)
			}
			end = off + 1 + r.Int64N(8<<10)
			if _, ok := w.find(off, end); !ok {
				from, to := w.fetchRange(off, end, c.remote)
				w.add(from, to, meet(all, from, to))
				fetches++
			}
			got, ok := w.find(off, end)
			if !ok || !slices.EqualFunc(meet(got, off, end), meet(all, off, end),
				func(a, b fs.Extent) bool { return a.Off == b.Off }) {
				t.Fatalf("%s: [%d, %d) cached: %v, extents %v", c.what, off, end, ok, meet(got, off, end))
			}
		}
		cached := 0
		for _, x := range w.list {
			cached += len(x.extents)
		}
		if fetches > c.mostAsks || cached > extentCacheBytes/48 {
			t.Errorf("%s: %d fetches for %d reads, %d extents cached", c.what, fetches, c.reads, cached)
		}
	}
	if from, to := new(extentCache).fetchRange(fs.MaxSize-2, fs.MaxSize-1, true); from > fs.MaxSize-2 || to != fs.MaxSize {
		t.Errorf("the fetch range at the maximum size is [%d, %d)", from, to)
	}
}

// TestWideWindowsShrink checks that a random reader's window falls back in a fragmented region,
// after a change, and for good once the extents do not fit into the cache.
func TestWideWindowsShrink(t *testing.T) {
	var w extentCache
	next := int64(0)
	// fetch reads somewhere new, where the file has extents of the given length.
	fetch := func(length int64) int64 {
		next += 2 * maxWideWindow
		from, to := w.fetchRange(next, next+1, true)
		var extents []fs.Extent
		for off := from; off < to; off += length {
			extents = append(extents, fs.Extent{Off: off, Len: length})
		}
		w.add(from, to, extents)
		return to - from
	}
	for _, want := range []int64{minWindow, 4 << 20, 64 << 20} {
		if got := fetch(fs.MaxStripe); got != want {
			t.Fatalf("the window is %d bytes, want %d", got, want)
		}
	}
	fetch(256 << 10)
	if got := fetch(256 << 10); got > 64<<20 {
		t.Errorf("after a large response the window is %d bytes", got)
	}
	w.clear()
	if got := fetch(fs.MaxStripe); got != minWindow {
		t.Errorf("after a change the window is %d bytes", got)
	}
	for range 1000 {
		fetch(4 << 10)
	}
	if got := fetch(4 << 10); got != minWindow {
		t.Errorf("with more extents than fit, the window is %d bytes", got)
	}
}
