package triggers

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// distant is metadata that another node has, or may have in a moment.
type distant struct {
	fs.Meta
	far bool // it has
}

// Speculate implements fs.Meta.
func (m distant) Speculate(o fs.SpeculateOptions) fs.Speculation {
	return &touchy{Speculation: m.Meta.Speculate(o), far: m.far}
}

// touchy is a view of such metadata, which notes when that does not answer. The function only sees an input/output error, and fails: that
// is not its own failure then.
type touchy struct {
	fs.Speculation
	far  bool
	lost bool // set and read by the one goroutine that uses the view
}

// touched notes what an error says of the way to the metadata, and returns the rest.
func touched[T any](s *touchy, v T, err error) (T, error) {
	switch fs.KindOf(err) {
	case fs.KindUnavailable, fs.KindNotLeader, fs.KindStale, fs.KindConflict: // the last: the view is gone
		s.lost = s.lost || err != nil
	}
	return v, err
}

// Propose implements fs.Speculation. What conflicts here is the function's business.
func (s *touchy) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	res, err := s.Speculation.Propose(ctx, tx, wait)
	if fs.KindOf(err) == fs.KindConflict {
		return res, err
	}
	return touched(s, res, err)
}

// Lookup implements fs.Speculation.
func (s *touchy) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	v, err := s.Speculation.Lookup(ctx, dir, name)
	return touched(s, v, err)
}

// GetAttr implements fs.Speculation.
func (s *touchy) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	v, err := s.Speculation.GetAttr(ctx, ino)
	return touched(s, v, err)
}

// ReadDir implements fs.Speculation.
func (s *touchy) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	v, err := s.Speculation.ReadDir(ctx, dir, after, limit)
	return touched(s, v, err)
}

// Readlink implements fs.Speculation.
func (s *touchy) Readlink(ctx context.Context, ino fs.Ino) (string, error) {
	v, err := s.Speculation.Readlink(ctx, ino)
	return touched(s, v, err)
}

// GetXattr implements fs.Speculation.
func (s *touchy) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	v, err := s.Speculation.GetXattr(ctx, ino, name)
	return touched(s, v, err)
}

// ListXattr implements fs.Speculation.
func (s *touchy) ListXattr(ctx context.Context, ino fs.Ino) ([]string, error) {
	v, err := s.Speculation.ListXattr(ctx, ino)
	return touched(s, v, err)
}

// Extents implements fs.Speculation.
func (s *touchy) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	a, v, err := s.Speculation.Extents(ctx, ino, off, length)
	v, err = touched(s, v, err)
	return a, v, err
}
