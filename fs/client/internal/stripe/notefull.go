package stripe

import (
	"context"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
)

type fullKey struct{}

// NoteFullDisks returns a context whose writes set full when they fail for lack of room.
func NoteFullDisks(ctx context.Context, full *atomic.Bool) context.Context {
	return context.WithValue(ctx, fullKey{}, full)
}

func noteIfFull(ctx context.Context, err error) {
	if fs.KindOf(err) != fs.KindNoSpace {
		return
	}
	if full, ok := ctx.Value(fullKey{}).(*atomic.Bool); ok {
		full.Store(true)
	}
}
