package wire

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// This file carries fs.StripeRelay.

// PutStripe implements fs.StripeRelay. It is not repeated on a new connection, because the first
// attempt may still be running.
func (s *shardStore) PutStripe(ctx context.Context, st fs.Stripe, owner fs.Owner, data []byte) (uint32, error) {
	cl := newCall("stripe put", mStripePut)
	defer cl.free()
	cl.req = appendOwner(st.Append(cl.req), owner)
	cl.bulk = data
	if err := s.client.do(ctx, cl, false); err != nil {
		return 0, err
	}
	return cl.d.Uint32(), cl.decodeErr()
}

// ServeRelay serves fs.StripeRelay with put, which may use the spare capacity of data. If put
// returns busy, it may go on reading the data.
func (s *Server) ServeRelay(
	put func(ctx context.Context, st fs.Stripe, owner fs.Owner, data []byte) (missing uint32, busy bool, err error),
) {
	s.register(mStripePut, handler{class: Bulk, serve: func(ctx context.Context, r *request) error {
		var st fs.Stripe
		st.Decode(&r.d)
		owner := decodeOwner(&r.d)
		if err := r.malformed(); err != nil {
			return err
		}
		missing, busy, err := put(ctx, st, owner, r.bulk())
		if busy {
			r.in = nil // not for the pool
		}
		r.out = fs.AppendUint(r.out, missing)
		return err
	}})
}
