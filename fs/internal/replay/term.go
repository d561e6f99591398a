package replay

import "context"

type termOnlyKey struct{}

// TermOnly returns a context with which fs.Meta.Status may leave out the sessions. Every keep-alive
// asks for the leader's term, and the list would make that traffic grow with their square.
func TermOnly(ctx context.Context) context.Context {
	return context.WithValue(ctx, termOnlyKey{}, true)
}

// IsTermOnly reports whether a context comes from TermOnly.
func IsTermOnly(ctx context.Context) bool { return ctx.Value(termOnlyKey{}) != nil }
