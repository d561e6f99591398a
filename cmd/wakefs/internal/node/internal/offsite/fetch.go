package offsite

import (
	"cmp"
	"context"
	"errors"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// Fetch implements client.Stripes.Fetch.
func (s *Service) Fetch(ctx context.Context, id fs.StripeID, off int, dst []byte) error {
	data, err := s.stripeCache.get(ctx, id, func() ([]byte, error) { return s.download(ctx, id) })
	if err == errNotSent {
		return s.fetchMoved(ctx, id, off, dst)
	}
	if err != nil {
		return err
	}
	if off < 0 || off > len(data)-len(dst) {
		return fs.Errorf("fetch", fs.KindInvalid, "", "the range is outside stripe %x", uint64(id))
	}
	copy(dst, data[off:])
	return nil
}

var errNotSent = errors.New("the stripe has no location")

func (s *Service) download(ctx context.Context, id fs.StripeID) ([]byte, error) {
	stripe, err := s.o.Session.Stripe(ctx, id)
	if err != nil {
		return nil, err
	}
	if stripe.Live == 0 {
		return nil, fs.KindNotFound
	}
	if stripe.Offsite.Pack == 0 {
		return nil, errNotSent
	}
	var data []byte
	err = s.readCopy(ctx, func(t *target) (err error) {
		data, err = t.repo.Read(ctx, repo.BlobOf(&stripe))
		return err
	})
	return data, err
}

// fetchMoved is Fetch for a stripe that has not been sent. That needs the metadata, of which not
// every node has a replica.
func (s *Service) fetchMoved(ctx context.Context, id fs.StripeID, off int, dst []byte) error {
	if hasCopy, err := s.CanFetch(ctx); err != nil || !hasCopy {
		return cmp.Or[error](err, fs.KindNotFound)
	}
	term, err := s.o.Meta.Term()
	if err != nil {
		return s.o.FetchFromLeader(ctx, id, off, dst)
	}
	found, err := s.salvageCache.get(ctx, id, func() (found salvaged, err error) {
		keep := func(_ fs.StripeID, part salvaged) error {
			found = part
			return nil
		}
		err = s.readCopy(ctx, func(t *target) error {
			return s.salvage(ctx, t, term, []fs.Stripe{{ID: id}}, keep)
		})
		return found, err
	})
	if err != nil {
		return err
	}
	if !found.has(off, len(dst)) {
		return fs.KindNotFound
	}
	copy(dst, found.data[off:])
	return nil
}

// HasMoved reports whether the copy has all that is in use of a stripe that has not been sent. A
// node that does not lead can tell that only of a stripe without garbage.
func (s *Service) HasMoved(ctx context.Context, stripe fs.Stripe) (bool, error) {
	uses := []meta.Use{{Extent: fs.Extent{Len: int64(stripe.Len)}}}
	if term, err := s.o.Meta.Term(); err == nil {
		if uses, err = term.UsesOf(stripe.ID); err != nil {
			return false, err
		}
	}
	buf := make([]byte, stripe.Len)
	for _, u := range uses {
		err := s.fetchMoved(ctx, stripe.ID, int(u.StripeOff), buf[:u.Len])
		if fs.KindOf(err) == fs.KindNotFound {
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	return len(uses) > 0, nil
}

// readCopy calls read on behalf of a program. It returns KindNotFound if there is no copy.
func (s *Service) readCopy(ctx context.Context, read func(*target) error) error {
	sealed, err := s.o.Session.Note(ctx, settingsNote)
	if err != nil {
		return err
	}
	t, err := s.targetOf(sealed)
	if errors.Is(err, errOff) {
		return fs.KindNotFound
	}
	if err == nil {
		err = read(t)
	}
	if err != nil && ctx.Err() == nil && fs.KindOf(err) != fs.KindCorrupt {
		// A program must see an I/O error, and not, say, the bucket's lack of permission.
		err = fs.E("read from the off-site copy", fs.KindUnavailable, "", err)
	}
	if ctx.Err() == nil {
		s.status.update(func(a *activity) { a.fetchErr = err })
	}
	return err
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
