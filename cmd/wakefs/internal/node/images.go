package node

import (
	"context"
	"path/filepath"

	"github.com/wakefs/wakefs/triggers/run/imagekeeper"
	"github.com/wakefs/wakefs/triggers/worker"
)

func (n *Node) newImageCache() *worker.ImageCache {
	return worker.NewImageCache(filepath.Join(n.cfg.Data, "images"))
}

// newImageKeeper returns what unpacks the images of the functions into a cache of the pool.
func (n *Node) newImageKeeper(cache *worker.ImageCache) *imagekeeper.Keeper {
	return imagekeeper.New(imagekeeper.Options{
		Source:  &imagekeeper.Files{Meta: n.session, Stripes: n.stripes, Clock: n.clock, Accounts: n.users},
		Cache:   cache,
		Allowed: func() bool { return n.grants.Settings().Files },
		Probe:   n.pool.ProbeImages,
		Changed: n.imagesChanged,
		Log:     n.log.With("part", "images"),
	})
}

// imagesChanged starts the calls that have waited. Another leader asks this node every second.
func (n *Node) imagesChanged(ctx context.Context) {
	if n.functions.Leading() {
		_ = n.functions.Dispatcher().Refresh(ctx) // the dispatcher refreshes by itself too
	}
}

// runnable returns all that this node grants functions at present.
func (n *Node) runnable() worker.Grants { return n.pool.Runnable().With(n.images.Runnable()) }
