package client

import (
	"context"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// NoteFullDisks returns a context whose writes of stripes set full when the disks have no room for
// them. KindNoSpace alone does not say so: a file with too many extended attributes gives it too.
func NoteFullDisks(ctx context.Context, full *atomic.Bool) context.Context {
	return stripe.NoteFullDisks(ctx, full)
}
