package mount

import (
	"context"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"github.com/wakefs/wakefs/fs"
)

// After a failed write with O_DIRECT that would have extended a file, the kernel may truncate the
// file to the size that it knows (fuse_direct_IO in fs/fuse/file.c). A failed write leaves nothing
// to undo here, and that size may lack what other mounts have written.
//
// The request looks like an ftruncate. So the mount ignores a truncation that directly follows such
// a write, on its handle and from its thread, if it removes nothing that the kernel is known to
// have seen.

// failedWrite is a write with O_DIRECT that has failed.
type failedWrite struct {
	thread uint32
	end    int64 // the kernel's size of the file if the write was an append, and otherwise -1
}

func newFailedWrite(in *gofuse.WriteIn, atEnd bool) *failedWrite {
	w := &failedWrite{thread: in.Pid, end: -1}
	if atEnd {
		w.end = int64(in.Offset)
	}
	return w
}

// isRollback reports whether a request is such a truncation. If so, it returns the file's
// attributes.
func (m *Mount) isRollback(ctx context.Context, in *gofuse.SetAttrIn) (a fs.Attr, is bool, err error) {
	const truncation = gofuse.FATTR_SIZE | gofuse.FATTR_FH
	if in.Valid&truncation != truncation {
		return a, false, nil
	}
	o := m.handles.get(in.Fh)
	if o == nil {
		return a, false, nil
	}
	w := o.failed.Swap(nil)
	if w == nil || w.thread != in.Pid {
		return a, false, nil
	}

	size := int64(in.Size)
	a, err = m.c.GetAttr(ctx, o.ino())
	cutsOnlyUnseen := m.shared() && m.cache.SeenSize(o.ino()) <= size && size < a.Size
	return a, size == w.end || cutsOnlyUnseen, err
}
