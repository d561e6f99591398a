package client

import (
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

// fetchRange returns the range whose extents to fetch for a read of [off, end).
func (w *extentCache) fetchRange(off, end int64) (from, to int64) {
	if 0 < off && off <= w.end && w.end < end {
		from, w.size = off, min(max(2*w.size, minWindow), maxWindow)
	} else {
		from, w.size = off-off%minWindow, minWindow
	}
	return from, max(end, from+min(w.size, fs.MaxSize-from))
}

// add caches the extents that overlap [from, to).
func (w *extentCache) add(from, to int64, extents []fs.Extent) {
	bytes := int(unsafe.Sizeof(window{}))
	for i := range extents { // extents are not clipped, so they can widen the window
		e := &extents[i]
		from, to = min(from, e.Off), max(to, e.End())
		bytes += int(unsafe.Sizeof(*e)) + len(e.Inline)
	}
	w.end = to
	if _, known := w.find(from, to); known {
		return
	}
	if w.bytes+bytes > extentCacheBytes {
		w.clear()
	}
	w.bytes += bytes
	first := sort.Search(len(w.list), func(i int) bool { return w.list[i].from >= from })
	behind := sort.Search(len(w.list), func(i int) bool { return w.list[i].to > to })
	w.list = slices.Replace(w.list, first, behind, window{from, to, extents})
}

func (w *extentCache) clear() { w.list, w.bytes = nil, 0 }
