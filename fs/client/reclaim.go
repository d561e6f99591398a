package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// reclaim frees memory by committing the buffers of one file, and reports whether it did. If a
// commit fails, it tries the next file. Files with full stripes go first, because committing those
// fragments nothing, and then the least recently written.
func (c *Client) reclaim(ctx context.Context) (freed bool, err error) {
	var list []buffered
	c.mu.Lock()
	for _, f := range c.mu.files {
		if b, ok := f.buffered(); ok {
			f.refs++
			list = append(list, b)
		}
	}
	c.mu.Unlock()
	slices.SortFunc(list, func(a, b buffered) int { return cmp.Or(cmp.Compare(b.full, a.full), cmp.Compare(a.at, b.at)) })
	if len(list) >= 2*maxUploads { // with fewer, it would cut short the stripes of active writers
		for _, b := range list[:maxUploads] {
			b.f.writeBehind(ctx)
		}
	}
	for _, b := range list {
		if !freed {
			failed := b.f.commit(ctx, flushOptions{wait: fs.Accepted, stored: b.full > 0})
			freed, err = failed == nil && b.f.editCount() != b.edits, cmp.Or(err, failed)
		}
		c.putAndDiscard(ctx, b.f)
	}
	if freed { // a file that failed keeps its data, and its own close reports the error
		return true, nil
	}
	return false, err
}

// writeBehind starts to upload the buffer of a file that reclaim will soon commit, unless the file
// has a full one or its data will be inline. Writes to many files in turns then overlap with the
// disks, instead of waiting for one stripe each. That makes writes of 1 MiB to 64 or 1,000 files
// 1.8 times as fast (bench, many-writers).
func (f *file) writeBehind(ctx context.Context) {
	f.mu.Lock()
	if f.mu.cur == nil || len(f.mu.bufs) > 1 || len(f.mu.cur.data) <= f.c.o.InlineMax {
		f.mu.Unlock()
		return
	}
	b := f.sealLocked()
	f.mu.Unlock()
	f.startUpload(ctx, b)
}

// buffered describes a file that has buffers.
type buffered struct {
	f     *file
	at    int64 // time of its last write, ns
	full  int   // buffers that take no more writes
	edits uint64
}

func (f *file) buffered() (b buffered, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	b = buffered{f: f, at: f.mu.mtime, full: len(f.mu.bufs), edits: f.mu.edits}
	if f.mu.cur != nil {
		b.full--
	}
	return b, len(f.mu.bufs) > 0
}
