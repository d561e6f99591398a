package disk

import (
	"maps"
	"math/rand/v2"
	"slices"
)

const (
	// sector is the unit in which unsynced data survives a crash or is lost, in bytes.
	sector = 512
	// pageLen is the unit in which a hole frees space, in bytes.
	pageLen = 4096
)

// A page is a part of a file. A nil page is allocated and holds zeros.
type page [pageLen]byte

// hole is the page that takes no space. It is never written.
var hole = new(page)

// version is one state of a file's data. The bytes of its last page beyond size are zero.
type version struct {
	size  int64
	pages []*page
}

func (v *version) setSize(size int64) {
	n := int((size + pageLen - 1) / pageLen)
	if n <= len(v.pages) {
		clear(v.pages[n:])
		v.pages = v.pages[:n]
	} else {
		v.pages = append(v.pages, make([]*page, n-len(v.pages))...)
	}
	v.size = size
}

// page returns page i for reading.
func (v *version) page(i int) *page {
	if i >= len(v.pages) || v.pages[i] == nil {
		return new(page)
	}
	return v.pages[i]
}

// memData is a file's data, now and as of its last sync. Pages that are not dirty are immutable,
// and shared between the two versions and with copies of the disk.
type memData struct {
	now, synced version
	dirty       map[int]struct{} // the pages that may differ
	holes       int64            // pages of now that are holes
}

// allocated returns the space that the file takes, in bytes.
func (d *memData) allocated() int64 { return max(d.now.size-d.holes*pageLen, 0) }

// holesIn returns the bytes of the holes that [from, to) touches.
func (d *memData) holesIn(from, to int64) (bytes int64) {
	for i := from / pageLen; d.holes > 0 && i*pageLen < min(to, d.now.size); i++ {
		if d.now.pages[i] == hole {
			bytes += pageLen
		}
	}
	return bytes
}

// setPage replaces page i.
func (d *memData) setPage(i int, p *page) {
	if d.now.pages[i] == hole {
		d.holes--
	}
	if p == hole {
		d.holes++
	}
	if d.dirty == nil {
		d.dirty = make(map[int]struct{})
	}
	d.now.pages[i], d.dirty[i] = p, struct{}{}
}

// writable returns page i for writing.
func (d *memData) writable(i int) *page {
	old := d.now.pages[i]
	_, dirty := d.dirty[i]
	if dirty && old != nil && old != hole {
		return old
	}
	p := new(page)
	if old != nil {
		*p = *old
	}
	d.setPage(i, p)
	return p
}

// read copies from off to p, and returns the number of bytes before the end of the file.
func (d *memData) read(p []byte, off int64) int {
	p = p[:max(0, min(int64(len(p)), d.now.size-off))]
	for rest := p; len(rest) > 0; {
		from := d.now.pages[off/pageLen]
		if from == nil {
			from = hole
		}
		n := copy(rest, from[off%pageLen:])
		rest, off = rest[n:], off+int64(n)
	}
	return len(p)
}

// write copies p to off. The file must be long enough.
func (d *memData) write(p []byte, off int64) {
	for len(p) > 0 {
		n := copy(d.writable(int(off / pageLen))[off%pageLen:], p)
		p, off = p[n:], off+int64(n)
	}
}

// punch zeroes [from, to), and frees the pages that lie entirely within it.
func (d *memData) punch(from, to int64) {
	for from < to {
		i, at := int(from/pageLen), from%pageLen
		n := min(to-from, pageLen-at)
		switch p := d.now.pages[i]; {
		case n == pageLen:
			d.setPage(i, hole)
		case p != nil && p != hole:
			clear(d.writable(i)[at : at+n])
		}
		from += n
	}
}

// allocate fills the holes that [from, to) touches.
func (d *memData) allocate(from, to int64) {
	for i := int(from / pageLen); d.holes > 0 && int64(i)*pageLen < to; i++ {
		if d.now.pages[i] == hole {
			d.setPage(i, nil)
		}
	}
}

func (d *memData) resize(size int64) {
	if size < d.now.size {
		kept := (size + pageLen - 1) / pageLen
		d.punch(size, min(kept*pageLen, d.now.size))
		for i := int(kept); i < len(d.now.pages); i++ {
			d.setPage(i, nil)
		}
	}
	d.now.setSize(size)
}

func (d *memData) sync() {
	d.synced.setSize(d.now.size)
	for i := range d.dirty {
		if i < len(d.now.pages) {
			d.synced.pages[i] = d.now.pages[i]
		}
	}
	d.dirty = nil
}

// clone returns a copy that later changes of d do not affect.
func (d *memData) clone() memData {
	c := *d
	c.now.pages, c.synced.pages = slices.Clone(d.now.pages), slices.Clone(d.synced.pages)
	c.dirty = maps.Clone(d.dirty)
	for i := range d.dirty {
		if i < len(d.now.pages) && d.now.pages[i] != nil && d.now.pages[i] != hole {
			p := *d.now.pages[i]
			c.now.pages[i] = &p
		}
	}
	return c
}

// crash keeps the new size and each unsynced sector with probability 1/2, or, if rng is nil, none.
func (d *memData) crash(rng *rand.Rand) {
	left := memData{now: d.synced}
	for _, p := range left.now.pages {
		if p == hole {
			left.holes++
		}
	}
	if rng != nil {
		if d.now.size != left.now.size && rng.IntN(2) == 0 {
			left.resize(d.now.size)
		}
		for _, i := range slices.Sorted(maps.Keys(d.dirty)) {
			left.takeSectors(&d.now, i, rng)
		}
	}
	left.synced, left.dirty = version{left.now.size, slices.Clone(left.now.pages)}, nil
	*d = left
}

// takeSectors copies random sectors of page i from v.
func (d *memData) takeSectors(v *version, i int, rng *rand.Rand) {
	start := int64(i) * pageLen
	n := min(pageLen, v.size-start, d.now.size-start)
	from := v.page(i)
	if from == hole && n == pageLen {
		if rng.IntN(2) == 0 {
			d.setPage(i, hole)
		}
		return
	}
	for at := int64(0); at < n; at += sector {
		if rng.IntN(2) == 0 {
			d.write(from[at:min(at+sector, n)], start+at)
		}
	}
}
