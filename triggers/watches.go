package triggers

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/watch"
)

// Watches deliver file events to programs outside the cluster.
type Watches = watch.Watches

// NewWatches returns the watches of a node.
func NewWatches(ctx context.Context, meta fs.Meta, unused func(fs.Ino) bool, clock func() int64) (*Watches, error) {
	return watch.NewWatches(ctx, meta, unused, clock)
}

// WatchRequest asks for the next events of a watch.
type WatchRequest = watch.WatchRequest

// WatchEvent is an event as a watch delivers it.
type WatchEvent = watch.WatchEvent

// EventOf returns the event of an invocation.
func EventOf(inv *fs.Invocation) WatchEvent { return watch.EventOf(inv) }
