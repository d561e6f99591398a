package offsite

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// Compaction, packing, cleaning and restriping move data into new stripes, which have no location
// until the next round. If the disks lose such a stripe, the bucket still has its data, where the
// base point's metadata says. Salvage looks it up there by file, so it need not know what moved it.

// A useSource is the live metadata, or a cut of it.
type useSource interface {
	noteSource
	UsesOf(fs.StripeID) ([]meta.Use, error)
}

// salvaged is what the base point has of a stripe.
type salvaged struct {
	data  []byte
	valid []fs.StripeRange // sorted, with gaps between them
}

// add marks a range as valid. It must not begin before the last one.
func (s *salvaged) add(r fs.StripeRange) {
	if n := len(s.valid); n > 0 && int64(r.Off) <= s.valid[n-1].End() {
		last := &s.valid[n-1]
		last.Len = uint32(max(last.End(), r.End())) - last.Off
		return
	}
	s.valid = append(s.valid, r)
}

func (s *salvaged) has(off, length int) bool {
	return slices.ContainsFunc(s.valid, func(r fs.StripeRange) bool {
		return int(r.Off) <= off && int64(off+length) <= r.End()
	})
}

// salvage calls visit for each of the stripes of which the base point has something. What is
// damaged in the bucket counts as absent.
func (s *Service) salvage(
	ctx context.Context, t *target, from useSource, lost []fs.Stripe, visit func(fs.StripeID, salvaged) error,
) (err error) {
	// The base is read from the same source as the uses, and first, so that they descend from it.
	j, _, err := readNote[journal](from, journalNote)
	if err != nil || j.Base.Number == 0 {
		return err
	}
	base, err := s.openBase(ctx, t.repo, j.Base)
	if err != nil {
		return unlessDamage(err)
	}
	defer func() { err = errors.Join(err, base.image.Close()) }()
	for _, stripe := range lost {
		uses, err := from.UsesOf(stripe.ID)
		if err != nil {
			return err
		}
		found, err := base.assemble(ctx, uses)
		if err := unlessDamage(base.explain(err)); err != nil {
			return err
		}
		if len(found.valid) == 0 {
			continue
		}
		if err := visit(stripe.ID, found); err != nil {
			return err
		}
	}
	return nil
}

// salvageToDisks stores what the base point has of lost stripes, and reports whether it had any.
func (s *Service) salvageToDisks(ctx context.Context, t *target, from useSource, lost []fs.Stripe) (some bool, err error) {
	err = s.salvage(ctx, t, from, lost, func(id fs.StripeID, found salvaged) error {
		some = true
		return s.o.Janitor().RefillRanges(ctx, id, found.data, found.valid)
	})
	return some, err
}

func unlessDamage(err error) error {
	if fs.KindOf(err) == fs.KindCorrupt {
		return nil
	}
	return err
}

// A basePoint reads the metadata and the data of journal.Base.
type basePoint struct {
	repo    *repo.Repo
	point   *repo.Point
	image   *meta.Image
	loadErr atomic.Pointer[error] // see explain
}

// openBase returns a point whose image the caller must close, and which reads with ctx.
func (s *Service) openBase(ctx context.Context, r *repo.Repo, id pointID) (*basePoint, error) {
	p, err := r.Point(ctx, id.info())
	if err != nil {
		return nil, err
	}
	if !id.is(p) {
		return nil, fs.Errorf("off-site point", fs.KindCorrupt, id.info().Name(), "another site has replaced it")
	}
	b := &basePoint{repo: r, point: p}
	files, err := newPointDisk(p, func(piece repo.Piece) ([]byte, error) {
		data, err := s.pieceCache.get(ctx, piece.Hash, func() ([]byte, error) { return r.Read(ctx, piece.Blob) })
		if err != nil {
			b.loadErr.Store(&err)
		}
		return data, err
	})
	if err != nil {
		return nil, err
	}
	b.image, err = meta.OpenImage(files, pointDir)
	return b, b.explain(err)
}

// explain replaces an error of the image by the bucket's, whose kind the store does not pass on.
func (b *basePoint) explain(err error) error {
	if cause := b.loadErr.Swap(nil); err != nil && cause != nil {
		return *cause
	}
	return err
}

// assemble returns the data of those uses of one stripe that the point has completely.
func (b *basePoint) assemble(ctx context.Context, uses []meta.Use) (salvaged, error) {
	slices.SortFunc(uses, func(a, b meta.Use) int { return cmp.Compare(a.StripeOff, b.StripeOff) })
	var out salvaged
	copied := make([]int64, len(uses)) // bytes
	place := func(use int, off int64, data []byte) {
		u := &uses[use]
		if out.data == nil {
			out.data = make([]byte, u.StripeLen)
		}
		copied[use] += int64(copy(out.data[int64(u.StripeOff)+off-u.Off:], data))
	}

	type part struct {
		fs.Extent
		use int
	}
	parts := map[fs.StripeID][]part{}
	for i := range uses {
		extents, err := b.image.FindEarlier(&uses[i])
		if err != nil {
			return salvaged{}, err
		}
		for _, e := range extents {
			if e.Inline != nil {
				place(i, e.Off, e.Inline)
			} else {
				parts[e.Stripe] = append(parts[e.Stripe], part{e, i})
			}
		}
	}
	err := b.readIntact(ctx, slices.Sorted(maps.Keys(parts)), func(id fs.StripeID, data []byte) {
		for _, p := range parts[id] {
			place(p.use, p.Off, data[p.StripeOff:][:p.Len])
		}
	})
	if err != nil {
		return salvaged{}, err
	}
	for i, u := range uses {
		if copied[i] == u.Len {
			out.add(fs.StripeRange{Off: u.StripeOff, Len: uint32(u.Len)})
		}
	}
	return out, nil
}

// readIntact calls visit with those of the point's stripes that are neither lost nor damaged.
func (b *basePoint) readIntact(ctx context.Context, ids []fs.StripeID, visit func(fs.StripeID, []byte)) error {
	var list []fs.Stripe
	for _, id := range ids {
		s, err := b.image.Stripe(id)
		if err != nil {
			return err
		}
		s.Offsite = locationIn(b.point, &s)
		if s.Offsite.Pack != 0 {
			list = append(list, s)
		}
	}
	return readStripes(ctx, b.repo, list, func(s *fs.Stripe, data []byte, damage error) error {
		if damage == nil {
			visit(s.ID, data)
		}
		return nil
	})
}
