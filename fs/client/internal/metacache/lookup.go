package metacache

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Lookup implements fs.Meta.
func (k *Cache) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	if !k.on.Load() {
		return k.Meta.Lookup(ctx, dir, name)
	}
	key := nameIn{dir, name}
	k.mu.Lock()
	if n, ok := k.names[key]; ok {
		k.leaseLocked(ctx, n.asked)
	} else if k.whole[dir] != 0 {
		k.leaseLocked(ctx, k.attrs[dir].asked)
	}
	q := k.askLocked()
	if n, ok := k.names[key]; ok && !n.made && k.usableLocked(n.asked, q.asked) {
		if a, ok := k.attrs[n.ino]; n.err != nil || ok && k.usableLocked(a.asked, q.asked) {
			k.mu.Unlock()
			return a.attr, n.err
		}
	} else if !ok && k.wholeLocked(dir, q.asked) && len(name) <= fs.MaxName {
		k.mu.Unlock()
		return fs.Attr{}, fs.E("lookup", fs.KindNotFound, name, nil)
	}
	k.missedLocked(dir, name)
	k.mu.Unlock()
	a, err := k.Meta.Lookup(ctx, dir, name)
	if err == nil || fs.KindOf(err) == fs.KindNotFound {
		k.mu.Lock()
		k.keepLocked(q, key, &a, err)
		k.mu.Unlock()
	}
	return a, err
}

// wholeLocked tells whether a name that is not kept is not in the directory.
func (k *Cache) wholeLocked(dir fs.Ino, now moment) bool {
	version, ok := k.whole[dir]
	return ok && version == k.versionLocked(dir, now)
}

// versionLocked returns the version that a directory has now, or 0.
func (k *Cache) versionLocked(dir fs.Ino, now moment) fs.Version {
	if a, ok := k.attrs[dir]; ok && k.usableLocked(a.asked, now) {
		return a.attr.Version
	}
	return 0
}

// GetAttr implements fs.Meta.
func (k *Cache) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	if !k.on.Load() {
		return k.Meta.GetAttr(ctx, ino)
	}
	k.mu.Lock()
	if a, ok := k.attrs[ino]; ok {
		k.leaseLocked(ctx, a.asked)
	}
	q := k.askLocked()
	if a, ok := k.attrs[ino]; ok && k.usableLocked(a.asked, q.asked) {
		k.mu.Unlock()
		return a.attr, nil
	}
	k.mu.Unlock()
	a, err := k.Meta.GetAttr(ctx, ino)
	if err == nil {
		k.mu.Lock()
		k.keepLocked(q, nameIn{}, &a, nil)
		k.mu.Unlock()
	}
	return a, err
}

// bare tells whether an inode is known to have no extended attributes. Kernels ask for some before each use of a file, and programs that list them.
func (k *Cache) bare(ino fs.Ino) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	a, ok := k.attrs[ino]
	return ok && !a.attr.HasXattr && k.usableLocked(a.asked, k.now())
}

// GetXattr implements fs.Meta.
func (k *Cache) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	if k.bare(ino) {
		return nil, fs.E("getxattr", fs.KindNoAttr, name, nil)
	}
	return k.Meta.GetXattr(ctx, ino, name)
}

// ListXattr implements fs.Meta.
func (k *Cache) ListXattr(ctx context.Context, ino fs.Ino) ([]string, error) {
	if k.bare(ino) {
		return nil, nil
	}
	return k.Meta.ListXattr(ctx, ino)
}
