package repo

import (
	"cmp"
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Blob is data in a pack.
type Blob struct {
	At   fs.Location
	Size uint32 // bytes before sealing
}

// BlobOf returns the blob of a stripe that has a location.
func BlobOf(s *fs.Stripe) Blob { return Blob{s.Offsite, s.Len} }

// Read returns the data of a blob, with one request.
func (r *Repo) Read(ctx context.Context, b Blob) ([]byte, error) {
	sealed, err := r.readRange(ctx, nil, b.At)
	if err != nil {
		return nil, err
	}
	return r.open(b, sealed)
}

// readRange reads a part of a pack, into buf if that is large enough.
func (r *Repo) readRange(ctx context.Context, buf []byte, at fs.Location) ([]byte, error) {
	name := PackName(at.Pack)
	if at.End() > MaxPack {
		return buf, damaged(name, "the metadata refers to bytes beyond its end")
	}
	buf = slices.Grow(buf[:0], int(at.Len))[:at.Len]
	return buf, missingIsDamage(name, r.bucket.GetRange(ctx, name, int64(at.Off), buf))
}

func (r *Repo) open(b Blob, sealed []byte) ([]byte, error) {
	const decoderSlack = 16 // without it, zstd takes a slower path
	name := PackName(b.At.Pack)
	data, err := r.unseal(make([]byte, 0, min(b.Size, MaxBlob)+decoderSlack), name, int(b.At.Off), sealed)
	if err == nil && len(data) != int(b.Size) {
		return nil, damaged(name, "it does not have the data that the metadata expects")
	}
	return data, err
}

// maxGap is how many unwanted bytes between two blobs are read to save a request.
const maxGap = 256 << 10

// ReadMany reads blobs with one request for each run of neighbors. It calls visit with the index of
// each, in any order, and either its data, which visit may keep, or its damage. Any other error of
// the bucket, or one of visit, ends it.
func (r *Repo) ReadMany(ctx context.Context, blobs []Blob, visit func(i int, data []byte, damage error) error) error {
	var buf []byte
	for order := inPackOrder(blobs); len(order) > 0; {
		span, n := firstRun(blobs, order)
		var spanErr error
		buf, spanErr = r.readRange(ctx, buf, span)
		if spanErr != nil && fs.KindOf(spanErr) != fs.KindCorrupt {
			return spanErr
		}
		var damage error
		for _, i := range order[:n] {
			var data []byte
			switch b := blobs[i]; {
			case spanErr == nil:
				data, damage = r.open(b, buf[b.At.Off-span.Off:][:b.At.Len])
			case damage == nil: // a truncated pack still has its first blobs
				data, damage = r.Read(ctx, b)
			}
			if damage != nil && fs.KindOf(damage) != fs.KindCorrupt {
				return damage
			}
			if err := visit(i, data, damage); err != nil {
				return err
			}
		}
		order = order[n:]
	}
	return nil
}

// inPackOrder returns the indexes of blobs, sorted by location.
func inPackOrder(blobs []Blob) []int {
	order := make([]int, len(blobs))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int {
		a, b := blobs[i].At, blobs[j].At
		return cmp.Or(cmp.Compare(a.Pack, b.Pack), cmp.Compare(a.Off, b.Off))
	})
	return order
}

// firstRun returns the range that covers the first n blobs in order. They do not overlap, because
// each is decrypted in place.
func firstRun(blobs []Blob, order []int) (span fs.Location, n int) {
	span = blobs[order[0]].At
	for n = 1; n < len(order); n++ {
		next := blobs[order[n]].At
		gap := int64(next.Off) - span.End()
		if next.Pack != span.Pack || gap < 0 || gap > maxGap || next.End() > MaxPack {
			break
		}
		span.Len = uint32(next.End()) - span.Off
	}
	return span, n
}
