package metacache

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

const (
	// maxContentSize is the size of the largest file that is read ahead, in bytes.
	maxContentSize = 256 << 10
	// maxContentExtents is the most extents that such a file may have.
	maxContentExtents = 64
	// maxWrittenSize is the size of the largest file that is cached when it is written, in bytes.
	maxWrittenSize = 16 << 10
	// contentBudget is the size of each of the two generations of cached content, in bytes.
	contentBudget = 8 << 20
	// fileCost is what a file counts beyond its bytes, for its request and its bookkeeping.
	fileCost = 8 << 10
	// Read-ahead reaches at most this many files, and this many bytes, ahead of the reader.
	maxReadAhead      = 128
	maxReadAheadBytes = 2 << 20
	// readAheadGain is the multiple of its own cost for which a file that is read in order pays.
	readAheadGain = 3
)

// content is the cached data of a small file.
type content struct {
	version fs.Version    // the DataVersion
	ready   chan struct{} // closed once extents is set
	extents []fs.Extent   // all inline; nil if the fetch failed or found another version
}

// Content returns the attributes and all extents of a small file if its content is cached. With
// wait, it also waits for content that is being read ahead.
func (c *Cache) Content(ctx context.Context, ino fs.Ino, wait bool) (a fs.Attr, extents []fs.Extent, ok bool) {
	c.mu.Lock()
	cached := c.attrs[ino]
	data := c.contentLocked(&cached.attr)
	valid := data != nil && c.validLocked(cached.sent, c.now())
	c.mu.Unlock()
	if !valid {
		return a, nil, false
	}
	if wait {
		select {
		case <-data.ready:
		case <-ctx.Done():
		}
	}
	select {
	case <-data.ready:
		return cached.attr, data.extents, data.extents != nil
	default:
		return a, nil, false
	}
}

// contentLocked returns the content of a file's present version, or nil.
func (c *Cache) contentLocked(a *fs.Attr) *content {
	data := cmp.Or(c.contents[a.Ino], c.oldContents[a.Ino])
	if data == nil || data.version != a.DataVersion {
		return nil
	}
	return data
}

func (c *Cache) insertContentLocked(ino fs.Ino, size int64, data *content) {
	size = max(size, fileCost)
	c.contentBytes += size
	if c.contentBytes > contentBudget {
		c.oldContents, c.contents, c.contentBytes = c.contents, make(map[fs.Ino]*content), size
	}
	c.contents[ino] = data
}

// Committed caches the content of a small file that op has just written in full, because programs
// often read back what they wrote. It does so only if the leader is remote.
func (c *Cache) Committed(a *fs.Attr, op *fs.Commit) {
	if a.Size == 0 || a.Size > maxWrittenSize {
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

// ReadAhead records that a program reads the start of a file. If the files of its directory are
// being read in order, it fetches this one and the next ones in the background. So it does at a
// directory's first file, if those of another directory have just been read in order.
func (c *Cache) ReadAhead(ino fs.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.prefetchingLocked() {
		return
	}
	file := c.attrs[ino]
	files := c.filesLocked(file.dir)
	if _, listed := files.position(ino, byInode); !listed {
		return
	}
	c.fileAllowance.step(c.now())
	p := c.patternLocked(file.dir)
	steps, known := files.distance(p.lastFile, ino, c.fileOrder)
	o, follows := files.detect(p.lastFile, ino, c.fileOrder)
	at, _ := files.position(ino, o)
	overtaken := known && p.ahead > 0 && -maxSkip <= steps && steps <= 0
	switch {
	case overtaken: // by another thread of the reader
		return
	case follows && o == c.fileOrder:
		p.ahead = max(p.ahead-steps, 0)
	default:
		p.ahead = 0
	}
	p.lastFile = ino
	c.fileOrder = o
	if follows {
		c.fileAllowance.earn(readAheadGain*readCost(&file.attr), maxReadAheadBytes)
	}
	if follows || at < maxSkip {
		p.ahead = c.fetchFilesLocked(files.inos[o][at:], p.ahead)
	}
}

// readCost returns what reading a file ahead takes from the allowance.
func readCost(a *fs.Attr) int64 {
	if a.Size > maxContentSize {
		return fileCost
	}
	return fileCost + a.Size
}

// fetchFilesLocked fetches small files from the start of a list, within the limits of read-ahead.
// done is the number of files after the first that earlier calls have dealt with. It returns the
// new number.
func (c *Cache) fetchFilesLocked(files []fs.Ino, done int) int {
	reach := int64(0)
	for i, ino := range files[:min(len(files), maxReadAhead)] {
		a := c.attrs[ino].attr
		reach += readCost(&a)
		if i <= done && done > 0 {
			continue
		}
		if reach > maxReadAheadBytes || c.fileAllowance.left <= 0 {
			break
		}
		if a.Size > 0 && a.Size <= maxContentSize && c.contentLocked(&a) == nil {
			c.fileAllowance.left -= readCost(&a)
			data := &content{version: a.DataVersion, ready: make(chan struct{})}
			c.insertContentLocked(ino, a.Size, data)
			c.startPrefetchLocked(func(ctx context.Context) { c.fetchContent(ctx, ino, data) })
		}
		done = i
	}
	return done
}

// fetchContent reads a whole small file, all its extents at once, and marks into as ready.
func (c *Cache) fetchContent(ctx context.Context, ino fs.Ino, into *content) {
	defer close(into.ready)
	attr, extents, read, err := c.cfg.Extents(ctx, ino, maxContentSize)
	if err != nil || attr.DataVersion != into.version || len(extents) > maxContentExtents {
		return
	}
	own := slices.Clone(extents)
	errs := make([]error, len(own))
	var reads sync.WaitGroup
	for i, e := range extents {
		if e.Inline == nil {
			own[i] = fs.Extent{Off: e.Off, Len: e.Len, Inline: make([]byte, e.Len)}
			reads.Go(func() { errs[i] = read(ctx, &e, 0, own[i].Inline) })
		}
	}
	reads.Wait()
	if cmp.Or(errs...) == nil { // otherwise the program's own read reports the error
		into.extents = own
	}
}
