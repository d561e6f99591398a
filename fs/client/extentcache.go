package client

import (
	"slices"
	"sort"
	"unsafe"

	"github.com/wakefs/wakefs/fs"
)

// extentCache are the ranges of one version of a file whose extents were looked up. Who reads here and there, as a database does, would else ask
// the metadata before each read.
type extentCache struct {
	list  []window // in order; they may overlap, but none is within another
	bytes int      // of all that were added since it was empty

	end, size int64 // of the last look-up
}

// window has all extents that meet [from, to), immutable.
type window struct {
	from, to int64
	extents  []fs.Extent
}

const (
	// The extents looked up at once, bytes: few at random, many for a reader that goes on where it stopped.
	minWindow = 256 << 10
	maxWindow = 64 << 20
	// extentCacheBytes bounds what a file keeps beside its last window, bytes.
	extentCacheBytes = 1 << 20
)

// find returns at least the extents that meet [off, end), if they are known.
func (w *extentCache) find(off, end int64) ([]fs.Extent, bool) {
	i := sort.Search(len(w.list), func(i int) bool { return w.list[i].from > off }) - 1
	if i < 0 || w.list[i].to < end {
		return nil, false
	}
	return w.list[i].extents, true
}

// fetchRange is the range to look up for a reader of [off, end).
func (w *extentCache) fetchRange(off, end int64) (from, to int64) {
	if 0 < off && off <= w.end && w.end < end {
		from, w.size = off, min(max(2*w.size, minWindow), maxWindow)
	} else {
		from, w.size = off-off%minWindow, minWindow
	}
	return from, max(end, from+min(w.size, fs.MaxSize-from))
}

// add takes in the extents that meet [from, to).
func (w *extentCache) add(from, to int64, extents []fs.Extent) {
	bytes := int(unsafe.Sizeof(window{}))
	for i := range extents { // they are whole, and so tell of more than was asked for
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
