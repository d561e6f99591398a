package repo

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/bucket"
)

const (
	packPrefix = "packs/"
	// MaxBlob is the most data that one blob holds, in bytes.
	MaxBlob = fs.MaxStripe
	// sealSlack is more than sealing adds to a blob that does not compress.
	sealSlack = 4 << 10
	// MaxPack is the largest size of a pack, in bytes.
	MaxPack = 2 * (MaxBlob + sealSlack)
)

// PackName returns the name of a pack's object.
func PackName(id fs.PackID) string { return fmt.Sprintf("%s%016x", packPrefix, uint64(id)) }

// A Packer fills one pack after the other, in one buffer. It is not safe for concurrent use.
type Packer struct {
	repo    *Repo
	encoder *zstd.Encoder
	nextID  func() fs.PackID
	id      fs.PackID // of the pack in buf
	buf     []byte
}

// NewPacker returns a Packer. nextID must never return an ID twice, nor one that the copy has had.
func (r *Repo) NewPacker(nextID func() fs.PackID) (*Packer, error) {
	encoder, err := newEncoder()
	return &Packer{repo: r, encoder: encoder, nextID: nextID, buf: make([]byte, 0, MaxPack)}, err
}

// Len returns the size of the pack so far.
func (p *Packer) Len() int { return len(p.buf) }

// Fits reports whether the pack has room for n bytes of data.
func (p *Packer) Fits(n int) bool { return len(p.buf)+n+sealSlack <= MaxPack }

// Add adds data that fits, and returns where it will be after Flush.
func (p *Packer) Add(data []byte) fs.Location {
	off := len(p.buf)
	if off == 0 {
		p.id = p.nextID()
	}
	p.buf = p.repo.appendSealed(p.buf, PackName(p.id), p.encoder, data)
	return fs.Location{Pack: p.id, Off: uint32(off), Len: uint32(len(p.buf) - off)}
}

// Flush stores the pack, which must not be empty, and begins the next.
func (p *Packer) Flush(ctx context.Context) (fs.PackID, error) {
	err := p.repo.bucket.Put(ctx, PackName(p.id), p.buf)
	p.buf = p.buf[:0]
	return p.id, err
}

// EachPack calls visit for each pack, in any order. It ignores objects with other names.
func (r *Repo) EachPack(ctx context.Context, visit func(id fs.PackID, size int64)) error {
	return r.bucket.List(ctx, packPrefix, func(o bucket.Object) error {
		id, err := strconv.ParseUint(strings.TrimPrefix(o.Name, packPrefix), 16, 64)
		if err == nil && o.Name == PackName(fs.PackID(id)) {
			visit(fs.PackID(id), o.Size)
		}
		return nil
	})
}

// ProbePack reads the first byte of a pack.
func (r *Repo) ProbePack(ctx context.Context, id fs.PackID) error {
	_, err := r.readRange(ctx, nil, fs.Location{Pack: id, Len: 1})
	return err
}

// DeletePack deletes a pack, if it exists.
func (r *Repo) DeletePack(ctx context.Context, id fs.PackID) error {
	return r.bucket.Delete(ctx, PackName(id))
}
