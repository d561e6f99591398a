package offsite

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs/wire"
)

// Fetch implements client.Stripes.Fetch.
func (s *Service) Fetch(ctx context.Context, id fs.StripeID, off int, dst []byte) error {
	data, err := s.cache.get(ctx, id, func() ([]byte, error) { return s.download(ctx, id) })
	if err != nil {
		return err
	}
	if off < 0 || off > len(data)-len(dst) {
		return fs.Errorf("fetch", fs.KindInvalid, "", "the range is outside stripe %x", uint64(id))
	}
	copy(dst, data[off:])
	return nil
}

func (s *Service) download(ctx context.Context, id fs.StripeID) ([]byte, error) {
	stripe, err := s.o.Session.Stripe(ctx, id)
	if err != nil {
		return nil, err
	}
	if stripe.Live == 0 || stripe.Offsite.Pack == 0 {
		return nil, fs.KindNotFound
	}
	sealed, err := s.o.Session.Note(ctx, settingsNote)
	if err != nil {
		return nil, err
	}
	t, err := s.targetOf(sealed)
	if errors.Is(err, errOff) {
		return nil, fs.KindNotFound
	}
	var data []byte
	if err == nil {
		data, err = t.repo.Read(ctx, repo.BlobOf(&stripe))
	}
	if err != nil && ctx.Err() == nil && fs.KindOf(err) != fs.KindCorrupt {
		// A program must see an I/O error, and not, say, the bucket's lack of permission.
		err = fs.E("read from the off-site copy", fs.KindUnavailable, "", err)
	}
	if ctx.Err() == nil {
		s.status.update(func(a *activity) { a.fetchErr = err })
	}
	return data, err
}

// ServeFetch serves the call wire.Fetching.
func (s *Service) ServeFetch(ctx context.Context, request []byte) ([]byte, error) {
	d := fs.Decoder{B: request}
	id, off, length := fs.StripeID(d.Uint()), d.Uint32(), d.Uint32()
	if d.Err != nil || length > fs.MaxStripe {
		return nil, fs.E("fetch", fs.KindInvalid, "", d.Err)
	}
	data := make([]byte, length)
	return data, s.Fetch(ctx, id, int(off), data)
}

// FetchFrom is Fetch for a mount, which has no key, and asks a node.
func FetchFrom(ctx context.Context, node *wire.Admin, id fs.StripeID, off int, dst []byte) error {
	request := fs.AppendUint(nil, id)
	request = fs.AppendUint(request, uint(off))
	request = fs.AppendUint(request, uint(len(dst)))
	data, err := node.Call(ctx, wire.Fetching, request)
	if kind := fs.KindOf(err); kind == fs.KindUnsupported || kind == fs.KindPermission {
		return fs.KindNotFound // the node runs an earlier release
	}
	if err == nil && len(data) != len(dst) {
		return fs.Errorf("fetch", fs.KindCorrupt, "", "the node sent %d bytes instead of %d", len(data), len(dst))
	}
	copy(dst, data)
	return err
}
