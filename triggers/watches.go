package triggers

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/watch"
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

// WatchHolder is the one client that gets the events of a durable watch.
type WatchHolder = watch.Holder

// WatchHoldRequest asks for the next events of a durable watch, as its holder.
type WatchHoldRequest = watch.HoldRequest

// WatchHold is the response to a WatchHoldRequest.
type WatchHold = watch.Hold

// WatchFailure is a failed attempt to handle an event of a durable watch.
type WatchFailure = watch.Failure

// WatchReleaseRequest ends the hold on a durable watch.
type WatchReleaseRequest = watch.ReleaseRequest

// WatchRequeueRequest retries or drops dead letters of a durable watch.
type WatchRequeueRequest = watch.RequeueRequest

// WatchHolderOf returns the holder of the watch with a trigger name, or the zero WatchHolder.
func WatchHolderOf(ctx context.Context, meta fs.Meta, trigger string) (WatchHolder, error) {
	return watch.HolderOf(ctx, meta, trigger)
}
