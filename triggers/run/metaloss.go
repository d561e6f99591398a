package run

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// clusterMeta is a session whose leader is, or may soon be, on another node.
type clusterMeta struct {
	fs.Meta
	remote bool // the session goes over the network
}

// Speculate implements fs.Meta.
func (m clusterMeta) Speculate(o fs.SpeculateOptions) fs.Speculation {
	return &monitoredView{Speculation: m.Meta.Speculate(o), remote: m.remote}
}

// monitoredView is a transaction that records when it loses the metadata. The function then sees an
// I/O error and fails, which must not count as its own failure.
type monitoredView struct {
	fs.Speculation
	remote bool
	lost   bool // owned by the goroutine that uses the view
}

// observe records whether err means that the metadata is lost, and returns its arguments.
func observe[T any](s *monitoredView, v T, err error) (T, error) {
	switch fs.KindOf(err) {
	case fs.KindUnavailable, fs.KindNotLeader, fs.KindStale, fs.KindConflict:
		// a conflict on a read means the view has expired
		s.lost = s.lost || err != nil
	}
	return v, err
}

// Propose implements fs.Speculation. A conflict here is an ordinary error for the function.
func (s *monitoredView) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	res, err := s.Speculation.Propose(ctx, tx, wait)
	if fs.KindOf(err) == fs.KindConflict {
		return res, err
	}
	return observe(s, res, err)
}

// Lookup implements fs.Speculation.
func (s *monitoredView) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	v, err := s.Speculation.Lookup(ctx, dir, name)
	return observe(s, v, err)
}

// LookupPath implements fs.RemoteSpeculation.
func (s *monitoredView) LookupPath(ctx context.Context, dir fs.Ino, names []string) ([]fs.Attr, bool, error) {
	remote, ok := s.Speculation.(fs.RemoteSpeculation)
	if !ok {
		return nil, false, fs.KindUnsupported
	}

	found, missing, err := remote.LookupPath(ctx, dir, names)
	found, err = observe(s, found, err)
	return found, missing, err
}

// GetAttr implements fs.Speculation.
func (s *monitoredView) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	v, err := s.Speculation.GetAttr(ctx, ino)
	return observe(s, v, err)
}

// ReadDir implements fs.Speculation.
func (s *monitoredView) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	v, err := s.Speculation.ReadDir(ctx, dir, after, limit)
	return observe(s, v, err)
}

// Readlink implements fs.Speculation.
func (s *monitoredView) Readlink(ctx context.Context, ino fs.Ino) (string, error) {
	v, err := s.Speculation.Readlink(ctx, ino)
	return observe(s, v, err)
}

// GetXattr implements fs.Speculation.
func (s *monitoredView) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	v, err := s.Speculation.GetXattr(ctx, ino, name)
	return observe(s, v, err)
}

// ListXattr implements fs.Speculation.
func (s *monitoredView) ListXattr(ctx context.Context, ino fs.Ino) ([]string, error) {
	v, err := s.Speculation.ListXattr(ctx, ino)
	return observe(s, v, err)
}

// Extents implements fs.Speculation.
func (s *monitoredView) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	a, v, err := s.Speculation.Extents(ctx, ino, off, length)
	v, err = observe(s, v, err)
	return a, v, err
}
