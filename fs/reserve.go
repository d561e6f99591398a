package fs

import "context"

type reserveKey struct{}

// WithReserve returns a context under which ShardStore.Put may use the space that each disk
// reserves for maintenance. Freeing space takes space: live data is copied before its old stripes
// are deleted.
func WithReserve(ctx context.Context) context.Context {
	return context.WithValue(ctx, reserveKey{}, true)
}

// MayUseReserve reports whether ctx derives from WithReserve.
func MayUseReserve(ctx context.Context) bool { return ctx.Value(reserveKey{}) != nil }
