package metacache

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Lookup implements fs.Meta.
func (c *Cache) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	if !c.active.Load() || dir.IsPast() {
		return c.Meta.Lookup(ctx, dir, name)
	}
	key := dentry{dir, name}
	c.mu.Lock()
	if n, ok := c.dentries[key]; ok {
		c.awaitLeaseLocked(ctx, n.sent)
	} else if c.complete[dir] != 0 {
		c.awaitLeaseLocked(ctx, c.attrs[dir].sent)
	}
	req := c.beginLocked()
	if n, ok := c.dentries[key]; ok && !n.provisional && c.validLocked(n.sent, req.sent) {
		if a, ok := c.attrs[n.ino]; n.err != nil || ok && c.validLocked(a.sent, req.sent) {
			c.mu.Unlock()
			return a.attr, n.err
		}
	} else if !ok && c.completeLocked(dir, req.sent) && len(name) <= fs.MaxName {
		c.mu.Unlock()
		return fs.Attr{}, fs.E("lookup", fs.KindNotFound, name, nil)
	}
	c.prefetchDirLocked(dir, name)
	c.mu.Unlock()
	a, err := c.Meta.Lookup(ctx, dir, name)
	if err == nil || fs.KindOf(err) == fs.KindNotFound {
		c.mu.Lock()
		c.insertLocked(req, key, &a, err)
		c.mu.Unlock()
	}
	return a, err
}

// completeLocked reports whether all entries of a directory are cached, so that any other name is
// known not to exist.
func (c *Cache) completeLocked(dir fs.Ino, now monotime) bool {
	version, ok := c.complete[dir]
	return ok && version == c.versionLocked(dir, now)
}

// versionLocked returns a directory's current version, or 0 if it is not cached.
func (c *Cache) versionLocked(dir fs.Ino, now monotime) fs.Version {
	if a, ok := c.attrs[dir]; ok && c.validLocked(a.sent, now) {
		return a.attr.Version
	}
	return 0
}

// GetAttr implements fs.Meta.
func (c *Cache) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	if !c.active.Load() || ino.IsPast() {
		return c.Meta.GetAttr(ctx, ino)
	}
	c.mu.Lock()
	if a, ok := c.attrs[ino]; ok {
		c.awaitLeaseLocked(ctx, a.sent)
	}
	req := c.beginLocked()
	if a, ok := c.attrs[ino]; ok && c.validLocked(a.sent, req.sent) {
		c.mu.Unlock()
		return a.attr, nil
	}
	c.mu.Unlock()
	a, err := c.Meta.GetAttr(ctx, ino)
	if err == nil {
		c.mu.Lock()
		c.insertLocked(req, dentry{}, &a, nil)
		c.mu.Unlock()
	}
	return a, err
}

// Extents implements fs.Meta. It may show a change whose invalidation is still on its way, so it
// drops older attributes. A file would otherwise seem shorter than what was just read from it.
func (c *Cache) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	a, extents, err := c.Meta.Extents(ctx, ino, off, length)
	if err != nil || !c.active.Load() {
		return a, extents, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if cached, ok := c.attrs[ino]; ok && cached.attr.Version < a.Version {
		c.invalidateAttrLocked(ino)
	}
	return a, extents, nil
}

// hasNoXattrs reports whether an inode is known to have no extended attributes. The kernel requests
// some before each use of a file, and so do programs that list files.
func (c *Cache) hasNoXattrs(ino fs.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	a, ok := c.attrs[ino]
	return ok && !a.attr.HasXattr && c.validLocked(a.sent, c.now())
}

// GetXattr implements fs.Meta.
func (c *Cache) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	if c.hasNoXattrs(ino) {
		return nil, fs.E("getxattr", fs.KindNoAttr, name, nil)
	}
	return c.Meta.GetXattr(ctx, ino, name)
}

// ListXattr implements fs.Meta.
func (c *Cache) ListXattr(ctx context.Context, ino fs.Ino) ([]string, error) {
	if c.hasNoXattrs(ino) {
		return nil, nil
	}
	return c.Meta.ListXattr(ctx, ino)
}
