package client

import (
	"context"
	"errors"
	"sort"

	"github.com/wakefs/wakefs/fs"
)

// A FileVersion is the committed content of a file at one moment. A Handle follows later writes, so
// whatever passes on a whole file reads this instead. It does not keep a deleted file, and is not
// safe for concurrent use.
type FileVersion struct {
	Attr fs.Attr
	// Extents has those that overlap [From, To). That range stays readable when the file is written
	// to, for as long as its stripes are retained.
	Extents  []fs.Extent
	From, To int64
}

// ErrChanged is the error of reading a FileVersion that can no longer be had.
var ErrChanged = errors.New("a program has written to the file while it was read; try again, or read it from a snapshot")

// versionWindow is how many bytes of a FileVersion have their extents fetched at once.
const versionWindow = 256 << 20

// Version returns the present version of a file, for reading up to n bytes from off.
func (c *Client) Version(ctx context.Context, ino fs.Ino, off, n int64) (FileVersion, error) {
	return c.versionWith(ctx, ino, off, min(max(n, 1), versionWindow))
}

func (c *Client) versionWith(ctx context.Context, ino fs.Ino, off, n int64) (FileVersion, error) {
	n = min(n, fs.MaxSize-off)
	a, extents, err := c.o.Meta.Extents(ctx, ino, off, n)
	return FileVersion{a, extents, off, off + n}, err
}

// slide gives v the extents of at least n bytes from off.
func (c *Client) slide(ctx context.Context, v *FileVersion, off, n int64) error {
	now, err := c.versionWith(ctx, v.Attr.Ino, off, max(n, versionWindow))
	// An orphan's extents are complete for as long as its Used is.
	differs := now.Attr.DataVersion != v.Attr.DataVersion || now.Attr.Used != v.Attr.Used
	if fs.KindOf(err) == fs.KindNotFound || err == nil && differs {
		return ErrChanged
	}
	if err == nil {
		v.Extents, v.From, v.To = now.Extents, now.From, now.To
	}
	return err
}

// ReadVersion fills dst with the bytes of v from off on, or returns ErrChanged. Beyond its size
// they are zeros.
func (c *Client) ReadVersion(ctx context.Context, v *FileVersion, dst []byte, off int64) (err error) {
	if len(dst) == 0 {
		return nil
	}
	for range readTries {
		if off < v.From || off+int64(len(dst)) > v.To {
			if err := c.slide(ctx, v, off, int64(len(dst))); err != nil {
				return err
			}
		}
		if err = readExtents(ctx, c.stripes.Read, v.Extents, dst, off); fs.KindOf(err) != fs.KindNotFound {
			return err
		}
		v.To = 0
	}
	return c.dataLost(ctx, v.Attr.Ino, off, err)
}

// NextData returns the first offset from off on that is not in a hole of v, or fs.MaxSize. With an
// error, it returns how far it has got.
func (c *Client) NextData(ctx context.Context, v *FileVersion, off int64) (int64, error) {
	for start := off; off < v.Attr.Size; off = v.To {
		if off < v.From || off >= v.To {
			if err := c.slide(ctx, v, off, fs.Stride(off, off-start)); err != nil {
				return off, err
			}
		}
		i := sort.Search(len(v.Extents), func(i int) bool { return v.Extents[i].End() > off })
		if i < len(v.Extents) {
			return max(v.Extents[i].Off, off), nil
		}
	}
	return fs.MaxSize, nil
}
