package stripe

import (
	"context"
	"crypto/sha256"

	"github.com/wakefs/wakefs/fs"
)

// Hash asks one node for the SHA-256 of a striped extent. It does not wait out an outage.
func (s *Store) Hash(ctx context.Context, e *fs.Extent) (sum [sha256.Size]byte, err error) {
	first, err := s.serverOfFirstByte(ctx, e)
	if err != nil {
		return sum, err
	}

	for node := range s.proxies(first) {
		if hasher, ok := node.ShardStore.(fs.StripeHasher); ok {
			err := node.try(ctx, int(e.Len), minProxySilence, func(ctx context.Context, _ fs.StripeProxy) (err error) {
				sum, err = hasher.HashExtent(ctx, e)
				return err
			})
			return sum, err
		}
	}
	return sum, fs.Errorf("hash extent", fs.KindUnavailable, "", "no node can be asked")
}
