package fs

import (
	"context"
	"crypto/sha256"
)

// StripeRelay is a remote ShardStore whose node also encodes and stores whole stripes, so that the
// writer need not send their parity.
type StripeRelay interface {
	// PutStripe stores data as the stripe st.ID in the group st.PG, whose members must be those of
	// st.WrittenTo. It returns the value for Stripe.Missing; all other shards are durable, and they
	// are more than K. Without data, it only checks that the node is a relay.
	//
	// After an error, any of the shards may be stored, or appear later, so the ID must not be used
	// again.
	PutStripe(ctx context.Context, st Stripe, owner Owner, data []byte) (missing uint32, err error)
}

// StripeHasher is a remote ShardStore whose node reads data for a machine that has a copy of it, so
// that the machine can check its copy without fetching the data.
type StripeHasher interface {
	// HashExtent returns the SHA-256 of a striped extent. It does not wait out an outage, and may be
	// repeated.
	HashExtent(ctx context.Context, e *Extent) ([sha256.Size]byte, error)
}
