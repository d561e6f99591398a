package client

import (
	"math/bits"
	"slices"
	"sort"
	"unsafe"

	"github.com/wakefs/wakefs/fs"
)

// extentCache caches the extents of one version of a file, in windows. Without it, a random reader
// such as a database would need a metadata request for each read.
type extentCache struct {
	list  []window // sorted; windows may overlap, but none contains another
	bytes int      // memory of all windows added since the last clear

	end, size int64 // of the last fetch

	// wide is the range that would hold about wideReply bytes of extents, going by the last fetch.
	wide int64
	// overflowed says that this version's extents did not all fit, so that wide fetches are wasted.
	overflowed bool
}

// window holds all extents that overlap [from, to). It is immutable.
type window struct {
	from, to int64
	extents  []fs.Extent
}

const (
	// The range of one fetch, in bytes. It is small for random reads, and doubles for sequential
	// ones (metadata read-ahead).
	minWindow = 256 << 10
	maxWindow = 64 << 20
	// If each fetch costs a round trip, the range for random reads grows too, by at most wideStep at
	// a time, for as long as its extents take less than wideReply bytes.
	maxWideWindow = 1 << 30
	wideStep      = 16
	wideReply     = 16 << 10
	// extentCacheBytes limits a file's cached extents, apart from its last window.
	extentCacheBytes = 1 << 20
)

// find returns a superset of the extents that overlap [off, end), if they are cached.
func (w *extentCache) find(off, end int64) ([]fs.Extent, bool) {
	i := sort.Search(len(w.list), func(i int) bool { return w.list[i].from > off }) - 1
	if i < 0 || w.list[i].to < end {
		return nil, false
	}
	return w.list[i].extents, true
}

// fetchRange returns the range whose extents to fetch for a read of [off, end). remote says that
// the fetch costs a round trip.
func (w *extentCache) fetchRange(off, end int64, remote bool) (from, to int64) {
	sequential := 0 < off && off <= w.end && w.end < end
	switch {
	case sequential:
		w.size = min(max(2*w.size, minWindow), maxWindow)
		if remote { // read-ahead ends where the known extents do
			w.size = max(w.size, min(w.wide, maxWindow))
		}
		from = off
	case remote && !w.overflowed:
		w.size = max(w.wide, minWindow)
		from = off - off%w.size
	default:
		w.size = minWindow
		from = off - off%w.size
	}
	return from, max(end, from+min(w.size, fs.MaxSize-from))
}

// add caches the extents that overlap [from, to).
func (w *extentCache) add(from, to int64, extents []fs.Extent) {
	fetched := min(to-from, maxWideWindow)
	bytes := int(unsafe.Sizeof(window{}))
	for i := range extents { // extents are not clipped, so they can widen the window
		e := &extents[i]
		from, to = min(from, e.Off), max(to, e.End())
		bytes += int(unsafe.Sizeof(*e)) + len(e.Inline)
	}
	w.end = to
	w.wide = widen(fetched, bytes)
	if _, known := w.find(from, to); known {
		return
	}
	if w.bytes+bytes > extentCacheBytes {
		w.clear()
		w.overflowed = true
	}
	w.bytes += bytes
	first := sort.Search(len(w.list), func(i int) bool { return w.list[i].from >= from })
	behind := sort.Search(len(w.list), func(i int) bool { return w.list[i].to > to })
	w.list = slices.Replace(w.list, first, behind, window{from, to, extents})
}

// widen returns the range for a random read after a range whose extents took so many bytes. It is
// a power of two, so that the windows of a file do not overlap in part.
func widen(fetched int64, bytes int) int64 {
	size := min(fetched*wideReply/int64(bytes), fetched*wideStep, maxWideWindow)
	return 1 << (bits.Len64(uint64(max(size, minWindow))) - 1)
}

// clear drops the extents. Fetches start small again, because a file that changes often would lose
// the extents of wide ones before they are used.
func (w *extentCache) clear() { *w = extentCache{end: w.end, size: w.size} }
