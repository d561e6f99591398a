package run

import (
	"context"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// NoteReads adds the bytes that an attempt read from disks.
func NoteReads(e *funcapi.Entry, r *Reads) {
	e.ReadNear, e.ReadFar = e.ReadNear+r.near.Load(), e.ReadFar+r.far.Load()
}

// Reads counts the bytes that an attempt reads from disks. Small files stored inline in the
// metadata are not included.
type Reads struct{ near, far atomic.Int64 }

type readsKey struct{}

// Counting returns a context whose reads are counted.
func (r *Reads) Counting(ctx context.Context) context.Context {
	return context.WithValue(ctx, readsKey{}, r)
}

// NoteRead records a read from a chunk server for the attempt that ctx belongs to, if any. near
// says whether the disk is local.
func NoteRead(ctx context.Context, bytes int, near bool) {
	r, ok := ctx.Value(readsKey{}).(*Reads)
	switch {
	case !ok:
	case near:
		r.near.Add(int64(bytes))
	default:
		r.far.Add(int64(bytes))
	}
}
