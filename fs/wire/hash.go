package wire

import (
	"context"
	"crypto/sha256"

	"github.com/wakefs/wakefs/fs"
)

// HashExtent implements fs.StripeHasher.
func (s *shardStore) HashExtent(ctx context.Context, e *fs.Extent) (sum [sha256.Size]byte, err error) {
	cl := newCall("hash extent", mStripeHash)
	defer cl.free()
	cl.req = e.Append(cl.req)
	if err := s.client.do(ctx, cl, true); err != nil {
		return sum, err
	}

	copy(sum[:], cl.d.String())
	return sum, cl.decodeErr()
}

// ServeHashes serves fs.StripeHasher. read fills dst from the start of an extent.
func (s *Server) ServeHashes(read func(ctx context.Context, e *fs.Extent, dst []byte) error) {
	reading := &budget{free: 4 * fs.MaxStripe}
	s.register(mStripeHash, handler{class: Bulk, longPoll: true, serve: func(ctx context.Context, r *request) error {
		var e fs.Extent
		e.Decode(&r.d)
		if err := r.malformed(); err != nil {
			return err
		}
		inStripe := e.Len > 0 && e.Len <= int64(e.StripeLen)-int64(e.StripeOff)
		if len(e.Inline) > 0 || e.StripeLen > fs.MaxStripe || !inStripe {
			return fs.Errorf("hash extent", fs.KindInvalid, "", "the range is not within a stripe")
		}

		if err := reading.acquire(ctx, int(e.Len)); err != nil {
			return err
		}
		defer reading.release(int(e.Len))
		data := make([]byte, e.Len)
		if err := read(ctx, &e, data); err != nil {
			return err
		}

		sum := sha256.Sum256(data)
		r.out = fs.AppendBytes(r.out, sum[:])
		return nil
	}})
}
