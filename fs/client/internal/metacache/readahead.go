package metacache

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// content is the cached data of a small file.
type content struct {
	ready   chan struct{} // closed once the other fields are set
	version fs.Version    // the DataVersion; 0 if the fetch failed
	extents []fs.Extent   // all inline
}

// Content returns the attributes and all extents of a small file if its content is cached. Callers
// use it when they are about to read the file, so it also starts read-ahead of the files that are
// likely to be read next.
func (c *Cache) Content(ctx context.Context, ino fs.Ino) (a fs.Attr, extents []fs.Extent, ok bool) {
	c.mu.Lock()
	cached := c.attrs[ino]
	a = cached.attr
	if a.Size == 0 || a.Size > maxContentSize || !c.validLocked(cached.sent, c.now()) {
		c.mu.Unlock()
		return a, nil, false
	}
	if c.prefetchingLocked() {
		c.readAheadLocked(&cached)
	}
	data := c.contents[ino]
	if data == nil {
		data = c.oldContents[ino]
	}
	c.mu.Unlock()
	if data == nil {
		return a, nil, false
	}
	select {
	case <-data.ready:
	case <-ctx.Done():
		return a, nil, false
	}
	return a, data.extents, data.version == a.DataVersion
}

func (c *Cache) insertContentLocked(ino fs.Ino, size int64, data *content) {
	c.contentBytes += size
	if c.contentBytes > contentBudget {
		c.oldContents, c.contents, c.contentBytes = c.contents, make(map[fs.Ino]*content), size
	}
	c.contents[ino] = data
}

// Committed caches the content of a small file that op has just written in full, because programs
// often read back what they wrote. It does so only on a slow link.
func (c *Cache) Committed(a *fs.Attr, op *fs.Commit) {
	if a.Size == 0 || a.Size > maxContentSize {
		return
	}
	end := int64(0)
	for i := range op.Extents {
		if e := &op.Extents[i]; e.Inline == nil || e.Off != end {
			return
		}
		end = op.Extents[i].End()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if end != a.Size || !c.prefetchingLocked() {
		return
	}
	data := &content{ready: make(chan struct{}), version: a.DataVersion, extents: slices.Clone(op.Extents)}
	for i := range data.extents {
		// the caller reuses its buffer
		data.extents[i].Inline = slices.Clone(data.extents[i].Inline)
	}
	close(data.ready)
	c.insertContentLocked(a.Ino, a.Size, data)
}

// readAheadLocked records a read of a small file. If the files of its directory are being read in
// order, it fetches the next ones in the background.
func (c *Cache) readAheadLocked(file *cachedAttr) {
	list, ino := c.listings[file.dir].names, file.attr.Ino
	if len(list) == 0 {
		return
	}
	p := c.patternLocked(file.dir)
	before := p.last
	p.last = ino
	if before == ino {
		return
	}
	if at, ok := follows(p.order, p.at, ino); ok {
		p.at = at
	} else {
		p.order, p.window = detectOrder(list, before, ino), minReadAhead
		p.at = slices.Index(p.order, ino)
		p.upTo = p.at + 1
	}
	if p.order == nil || p.upTo-p.at > p.window/2 {
		return
	}
	bytes := int64(0)
	for n := 0; n < p.window && p.upTo < len(p.order) && bytes < readAheadBytes; p.upTo++ {
		a := c.attrs[p.order[p.upTo]].attr
		if !a.IsRegular() || a.Size == 0 || a.Size > maxContentSize || c.hasContentLocked(&a) {
			continue
		}
		n, bytes = n+1, bytes+a.Size
		data := &content{ready: make(chan struct{})}
		c.insertContentLocked(a.Ino, a.Size, data)
		c.startPrefetchLocked(func(ctx context.Context) { c.fetchContent(ctx, a.Ino, data) })
	}
	p.window = min(2*p.window, maxReadAhead)
}

func (c *Cache) hasContentLocked(a *fs.Attr) bool {
	data := c.contents[a.Ino]
	if data == nil {
		return false
	}
	select {
	case <-data.ready:
		return data.version == a.DataVersion
	default:
		return true
	}
}

// maxSkip is the largest step through a directory that still counts as reading in order.
const maxSkip = 8

// follows returns the position of ino if it is at most maxSkip after at.
func follows(order []fs.Ino, at int, ino fs.Ino) (int, bool) {
	for i := at + 1; i < len(order) && i <= at+maxSkip; i++ {
		if order[i] == ino {
			return i, true
		}
	}
	return 0, false
}

// detectOrder returns the directory's inodes in an order in which ino closely follows before, or
// nil. It tries name order, which programs sort by, and inode order, which readdir returns.
func detectOrder(list []listEntry, before, ino fs.Ino) []fs.Ino {
	order := make([]fs.Ino, len(list))
	for i := range list {
		order[i] = list[i].ino
	}
	for range 2 {
		if at := slices.Index(order, before); at >= 0 {
			if _, ok := follows(order, at, ino); ok {
				return order
			}
		}
		slices.Sort(order)
	}
	return nil
}

// fetchContent reads a whole small file and marks into as ready.
func (c *Cache) fetchContent(ctx context.Context, ino fs.Ino, into *content) {
	defer close(into.ready)
	attr, extents, err := c.Meta.Extents(ctx, ino, 0, maxContentSize)
	if err != nil || attr.Size > maxContentSize {
		return
	}
	own := make([]fs.Extent, 0, len(extents))
	for i := range extents {
		e := extents[i]
		if e.Inline == nil {
			b := make([]byte, e.Len)
			if c.cfg.ReadExtent(ctx, &e, 0, b) != nil {
				return // a real read will report the error
			}
			e = fs.Extent{Off: e.Off, Len: e.Len, Inline: b}
		}
		own = append(own, e)
	}
	into.extents, into.version = own, attr.DataVersion
}
