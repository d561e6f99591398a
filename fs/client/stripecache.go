package client

import (
	"context"
	"log/slog"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/metacache"
	"github.com/wakefs/wakefs/fs/client/internal/stripecache"
	"github.com/wakefs/wakefs/fs/disk"
)

// MinStripeCache is the smallest size of a StripeCache, in bytes.
const MinStripeCache = stripecache.MinSize

// StripeCache keeps copies of stripes on a local disk. Only reads of open files use it, so repair,
// scrubbing and all that goes through Stripes see the nodes' shards.
type StripeCache struct{ cache *stripecache.Cache }

// StripeCacheOptions configure a StripeCache. All are required.
type StripeCacheOptions struct {
	Dir     disk.FS
	Size    int64 // bytes; at least MinStripeCache
	Stripes *Stripes
	// Connections returns how many connections to the metadata this process has opened. It must count
	// each one before its first response.
	Connections func() uint64
	Log         *slog.Logger
}

// OpenStripeCache opens a cache, for Options.StripeCache. It returns KindWouldBlock if another one
// uses the directory.
func OpenStripeCache(o StripeCacheOptions) (*StripeCache, error) {
	cache, err := stripecache.Open(stripecache.Config{
		Dir: o.Dir, Size: o.Size, Log: o.Log,
		Fetch: func(ctx context.Context, file fs.Ino, e *fs.Extent, dst []byte) error {
			return o.Stripes.down.Read(ctx, file, dst, func(ctx context.Context, off int, piece []byte) error {
				return o.Stripes.store.TryRead(ctx, e, off, piece)
			})
		},
		Hash:  o.Stripes.store.Hash,
		Epoch: func() stripecache.Epoch { return stripecache.Epoch(o.Connections() + 1) },
	})
	if err != nil {
		return nil, err
	}
	return &StripeCache{cache}, nil
}

// Close closes the cache. Its copies stay for the next one.
func (s *StripeCache) Close() error { return s.cache.Close() }

// epoch returns the present epoch of the caches of stripes, or 0 if the client cannot know it.
func (c *Client) epoch() stripecache.Epoch {
	if c.stripeCache != nil || c.o.Connections == nil {
		return c.stripeCache.Epoch()
	}
	return stripecache.Epoch(c.o.Connections() + 1)
}

// readerFor returns a reader for the extents of one response. It tries the StripeCache first.
func (c *Client) readerFor(from stripecache.Source) metacache.ExtentReader {
	return func(ctx context.Context, e *fs.Extent, skip int, dst []byte) error {
		if c.stripeCache.Read(ctx, from, e, skip, dst) {
			return nil
		}
		_, down := c.windows()
		err := down.Read(ctx, from.Attr.Ino, dst, func(ctx context.Context, off int, piece []byte) error {
			return c.stripes.Read(ctx, e, skip+off, piece)
		})
		if err == nil {
			c.stripeCache.Keep(from, e, skip, dst)
		}
		return err
	}
}

// extentsAndReader is metacache.Config.Extents.
func (c *Client) extentsAndReader(
	ctx context.Context, ino fs.Ino, length int64,
) (fs.Attr, []fs.Extent, metacache.ExtentReader, error) {
	epoch := c.epoch()
	attr, extents, err := c.o.Meta.Extents(ctx, ino, 0, length)
	return attr, extents, c.readerFor(stripecache.Source{Attr: &attr, Epoch: epoch}), err
}
