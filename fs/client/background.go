package client

import (
	"context"

	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// InBackground returns a context whose reads and writes of stripes yield; see Stripes.YieldTo.
func InBackground(ctx context.Context) context.Context { return stripe.InBackground(ctx) }

// YieldTo makes reads and writes in the background leave the disks alone for half of the time,
// while busy reports work in the foreground. Call it before any read or write.
func (s *Stripes) YieldTo(busy func() bool) { s.store.YieldTo(busy) }
