package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/glob"
)

// openCache opens the cache of stripes, or returns nil if there is to be none. A mistake in the
// configuration is an error. A failed disk is not, and nothing is while programs wait for a mount
// that a keeper has handed over.
func (a *Attached) openCache(cfg *AttachConfig, o client.StripeCacheOptions) (*client.StripeCache, error) {
	if cfg.Cache == "" {
		return nil, nil
	}
	cache, err := a.openCacheIn(cfg, o)
	if err == nil {
		return cache, nil
	}
	kind := fs.KindOf(err)
	if a.front.Keeper().Inherited() || kind == fs.KindNoSpace || kind == fs.KindOther {
		a.log.Warn("mounting without the cache; check its disk, and mount again", "cache", cfg.Cache, "err", err)
		return nil, nil
	}
	return nil, fmt.Errorf("--cache %s: %w", cfg.Cache, err)
}

func (a *Attached) openCacheIn(cfg *AttachConfig, o client.StripeCacheOptions) (*client.StripeCache, error) {
	const op = "open the cache"
	if a.confined {
		return nil, fs.Errorf(op, fs.KindInvalid, "", "it holds whole stripes, which a token for one folder cannot read; leave it out")
	}
	if cfg.CacheSize < client.MinStripeCache {
		return nil, fs.Errorf(op, fs.KindInvalid, "", "its size must be at least %d bytes", client.MinStripeCache)
	}
	path, err := filepath.Abs(cfg.Cache)
	if err != nil {
		return nil, err
	}
	if cfg.Dir != "" && glob.Within(path, cfg.Dir) {
		return nil, fs.Errorf(op, fs.KindInvalid, "", "the mount would hide it; choose a folder on a local disk")
	}
	dir, err := disk.MakeReal(path)
	if err != nil {
		return nil, err
	}
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return nil, errors.Join(fs.E(op, fs.KindOther, path, err), dir.Close())
	}
	if int(st.Uid) != unix.Geteuid() || st.Mode&0o022 != 0 {
		return nil, errors.Join(fs.Errorf(op, fs.KindAccess, "",
			"other users can change this folder; choose one that belongs to this user alone, or a new one"), dir.Close())
	}
	o.Dir = dir
	o.Size = cfg.CacheSize
	cache, err := client.OpenStripeCache(o)
	if fs.KindOf(err) == fs.KindWouldBlock {
		err = fmt.Errorf("each mount needs a cache of its own: %w", err)
	}
	if err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	a.group.OnClose("the cache", func(context.Context) error { return errors.Join(cache.Close(), dir.Close()) })
	return cache, nil
}
