package metacache

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// content is that of a small file.
type content struct {
	ready   chan struct{} // closed when the rest is there
	version fs.Version    // DataVersion; 0: there is none after all
	extents []fs.Extent   // all inline
}

// contentOf returns all extents of a small file that is about to be read, if its content is kept, and has those files read ahead that are likely to come next.
func (c *Cache) Content(ctx context.Context, ino fs.Ino) (a fs.Attr, extents []fs.Extent, ok bool) {
	c.mu.Lock()
	cached := c.attrs[ino]
	if a = cached.attr; a.Size == 0 || a.Size > maxContentSize || !c.validLocked(cached.sent, c.now()) {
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
	if c.contentBytes += size; c.contentBytes > contentBudget {
		c.oldContents, c.contents, c.contentBytes = c.contents, make(map[fs.Ino]*content), size
	}
	c.contents[ino] = data
}

// wrote keeps the content of a small file that was just committed whole: programs look at what they have written.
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
		data.extents[i].Inline = slices.Clone(data.extents[i].Inline) // the buffer is used again
	}
	close(data.ready)
	c.insertContentLocked(a.Ino, a.Size, data)
}

// readAheadLocked hears that a small file is being read, and has those behind it read ahead if it is one of several in a row.
func (c *Cache) readAheadLocked(file *cachedAttr) {
	list, ino := c.listings[file.dir].names, file.attr.Ino
	if len(list) == 0 {
		return
	}
	p := c.patternLocked(file.dir)
	before := p.last
	if p.last = ino; before == ino {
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

// maxSkip is how many files a reader may leave out and still be one who goes on in order.
const maxSkip = 8

// follows finds an inode a little behind a position.
func follows(order []fs.Ino, at int, ino fs.Ino) (int, bool) {
	for i := at + 1; i < len(order) && i <= at+maxSkip; i++ {
		if order[i] == ino {
			return i, true
		}
	}
	return 0, false
}

// detectOrder returns the entries of a directory in the order in which one came shortly after the other: that of names, as programs sort them, or that of
// inode numbers, as a directory is listed here. Nil: it is none of them.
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

// fetchContent reads the whole of a small file into c.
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
				return // who reads it will meet it
			}
			e = fs.Extent{Off: e.Off, Len: e.Len, Inline: b}
		}
		own = append(own, e)
	}
	into.extents, into.version = own, attr.DataVersion
}
