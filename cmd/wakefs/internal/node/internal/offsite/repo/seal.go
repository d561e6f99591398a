package repo

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/crypto/chacha20poly1305"

	"github.com/wakefs/wakefs/fs"
)

const nonceSize = chacha20poly1305.NonceSizeX

// newEncoder returns an encoder for small machines. It adds no checksum, because the cipher does.
func newEncoder() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(512<<10), zstd.WithEncoderCRC(false))
}

func additionalData(name string, off int) []byte { return fmt.Appendf(nil, "%s@%d", name, off) }

// appendSealed appends sealed data to the content of the named object.
func (r *Repo) appendSealed(object []byte, name string, encoder *zstd.Encoder, data []byte) []byte {
	var nonce [nonceSize]byte
	_, _ = rand.Read(nonce[:]) // never fails
	off := len(object)
	object = encoder.EncodeAll(data, append(object, nonce[:]...))
	object = slices.Grow(object, r.aead.Overhead())
	text := off + nonceSize
	return r.aead.Seal(object[:text], nonce[:], object[text:], additionalData(name, off))
}

// unseal appends to dst the data that was sealed at an offset of an object. It overwrites sealed.
func (r *Repo) unseal(dst []byte, name string, off int, sealed []byte) ([]byte, error) {
	if len(sealed) < nonceSize {
		return nil, damaged(name, "it is truncated")
	}
	nonce, text := sealed[:nonceSize], sealed[nonceSize:]
	compressed, err := r.aead.Open(text[:0], nonce, text, additionalData(name, off))
	if err != nil {
		return nil, damaged(name, "it is altered, or was written with another key")
	}
	dst, err = r.decoder.DecodeAll(compressed, dst)
	if err != nil {
		return nil, damaged(name, "it cannot be decompressed: "+err.Error())
	}
	return dst, nil
}

func (r *Repo) putSealed(ctx context.Context, name string, data []byte) error {
	if len(data) > maxObject/2 {
		return fs.Errorf("off-site object", fs.KindTooBig, name, "it would have %d bytes", len(data))
	}
	encoder, err := newEncoder()
	if err != nil {
		return err
	}
	return r.bucket.Put(ctx, name, r.appendSealed(nil, name, encoder, data))
}

func (r *Repo) getSealed(ctx context.Context, name string) ([]byte, error) {
	sealed, err := r.bucket.Get(ctx, name, maxObject)
	if err != nil {
		return nil, missingIsDamage(name, err)
	}
	return r.unseal(nil, name, 0, sealed)
}
