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
func (k *Cache) Content(ctx context.Context, ino fs.Ino) (a fs.Attr, extents []fs.Extent, ok bool) {
	k.mu.Lock()
	kept := k.attrs[ino]
	if a = kept.attr; a.Size == 0 || a.Size > mostContent || !k.usableLocked(kept.asked, k.now()) {
		k.mu.Unlock()
		return a, nil, false
	}
	if k.slowLocked() {
		k.readsLocked(&kept)
	}
	c := k.contents[ino]
	if c == nil {
		c = k.older[ino]
	}
	k.mu.Unlock()
	if c == nil {
		return a, nil, false
	}
	select {
	case <-c.ready:
	case <-ctx.Done():
		return a, nil, false
	}
	return a, c.extents, c.version == a.DataVersion
}

func (k *Cache) keepContentLocked(ino fs.Ino, size int64, c *content) {
	if k.contentBytes += size; k.contentBytes > mostContents {
		k.older, k.contents, k.contentBytes = k.contents, make(map[fs.Ino]*content), size
	}
	k.contents[ino] = c
}

// wrote keeps the content of a small file that was just committed whole: programs look at what they have written.
func (k *Cache) Committed(a *fs.Attr, op *fs.Commit) {
	if a.Size == 0 || a.Size > mostContent {
		return
	}
	end := int64(0)
	for i := range op.Extents {
		if e := &op.Extents[i]; e.Inline == nil || e.Off != end {
			return
		}
		end = op.Extents[i].End()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if end != a.Size || !k.slowLocked() {
		return
	}
	c := &content{ready: make(chan struct{}), version: a.DataVersion, extents: slices.Clone(op.Extents)}
	for i := range c.extents {
		c.extents[i].Inline = slices.Clone(c.extents[i].Inline) // the buffer is used again
	}
	close(c.ready)
	k.keepContentLocked(a.Ino, a.Size, c)
}

// readsLocked hears that a small file is being read, and has those behind it read ahead if it is one of several in a row.
func (k *Cache) readsLocked(file *keptAttr) {
	list, ino := k.lists[file.dir].names, file.attr.Ino
	if len(list) == 0 {
		return
	}
	p := k.visitLocked(file.dir)
	before := p.last
	if p.last = ino; before == ino {
		return
	}
	if at, ok := follows(p.order, p.at, ino); ok {
		p.at = at
	} else {
		p.order, p.step = rowOf(list, before, ino), firstAhead
		p.at = slices.Index(p.order, ino)
		p.upTo = p.at + 1
	}
	if p.order == nil || p.upTo-p.at > p.step/2 {
		return
	}
	bytes := int64(0)
	for n := 0; n < p.step && p.upTo < len(p.order) && bytes < aheadBytes; p.upTo++ {
		a := k.attrs[p.order[p.upTo]].attr
		if !a.IsRegular() || a.Size == 0 || a.Size > mostContent || k.hasContentLocked(&a) {
			continue
		}
		n, bytes = n+1, bytes+a.Size
		c := &content{ready: make(chan struct{})}
		k.keepContentLocked(a.Ino, a.Size, c)
		k.asideLocked(func(ctx context.Context) { k.fetch(ctx, a.Ino, c) })
	}
	p.step = min(2*p.step, mostAhead)
}

func (k *Cache) hasContentLocked(a *fs.Attr) bool {
	c := k.contents[a.Ino]
	if c == nil {
		return false
	}
	select {
	case <-c.ready:
		return c.version == a.DataVersion
	default:
		return true
	}
}

// near is how many files a reader may leave out and still be one who goes on in order.
const near = 8

// follows finds an inode a little behind a position.
func follows(order []fs.Ino, at int, ino fs.Ino) (int, bool) {
	for i := at + 1; i < len(order) && i <= at+near; i++ {
		if order[i] == ino {
			return i, true
		}
	}
	return 0, false
}

// rowOf returns the entries of a directory in the order in which one came shortly after the other: that of names, as programs sort them, or that of
// inode numbers, as a directory is listed here. Nil: it is none of them.
func rowOf(list []keptEntry, before, ino fs.Ino) []fs.Ino {
	row := make([]fs.Ino, len(list))
	for i := range list {
		row[i] = list[i].ino
	}
	for range 2 {
		if at := slices.Index(row, before); at >= 0 {
			if _, ok := follows(row, at, ino); ok {
				return row
			}
		}
		slices.Sort(row)
	}
	return nil
}

// fetch reads the whole of a small file into c.
func (k *Cache) fetch(ctx context.Context, ino fs.Ino, into *content) {
	defer close(into.ready)
	attr, extents, err := k.Meta.Extents(ctx, ino, 0, mostContent)
	if err != nil || attr.Size > mostContent {
		return
	}
	own := make([]fs.Extent, 0, len(extents))
	for i := range extents {
		e := extents[i]
		if e.Inline == nil {
			b := make([]byte, e.Len)
			if k.cfg.ReadExtent(ctx, &e, 0, b) != nil {
				return // who reads it will meet it
			}
			e = fs.Extent{Off: e.Off, Len: e.Len, Inline: b}
		}
		own = append(own, e)
	}
	into.extents, into.version = own, attr.DataVersion
}
