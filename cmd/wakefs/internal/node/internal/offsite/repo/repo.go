// Package repo reads and writes the objects of an off-site copy. It has no policy.
//
//	format        a line of plain text with the version of this layout
//	owner         sealed: the ID of the file system that may write; it can be replaced
//	refused       sealed, optional: random text, replaced by each attempt of a clone to write
//	packs/ID      sealed blobs, back to back: stripes, and pieces of the metadata's files
//	points/NAME   sealed: where all of the file system is at one moment; see Point
//
// To seal data is to compress it with zstd, and encrypt it with XChaCha20-Poly1305. The result is a
// random nonce of 24 bytes, followed by the ciphertext. The additional data is the name of the
// object, "@" and the offset in decimal, so nothing can be passed off as something else. A pack's
// ID is never used twice. The cipher's key is derived from the user's by HKDF-SHA256.
//
// Whatever is missing, truncated, altered or exchanged gives KindCorrupt, with the object's name as
// the path. All other errors are the bucket's, and say nothing about the copy.
package repo

import (
	"context"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/crypto/chacha20poly1305"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/bucket"
)

// KeySize is the length of a key, in bytes.
const KeySize = 32

// FormatObject is the name of the first object of every copy.
const FormatObject = "format"

const (
	ownerObject   = "owner"
	refusedObject = "refused"
	formatText    = "wakefs off-site copy, format %d\n"
	format        = 1
	// maxObject limits a sealed object that is not a pack, before and after compression.
	maxObject = 256 << 20
)

// Repo is one off-site copy. It is safe for concurrent use.
type Repo struct {
	bucket  bucket.Bucket
	aead    cipher.AEAD
	decoder *zstd.Decoder
}

// New returns the copy in a bucket. It makes no request.
func New(b bucket.Bucket, key []byte) (*Repo, error) {
	if len(key) != KeySize {
		return nil, fs.Errorf("off-site copy", fs.KindInvalid, "",
			"the key has %d bytes instead of %d; use an intact recovery file", len(key), KeySize)
	}
	derived, err := hkdf.Key(sha256.New, key, nil, "wakefs off-site copy", chacha20poly1305.KeySize)
	if err != nil {
		return nil, err
	}
	r := &Repo{bucket: b}
	if r.aead, err = chacha20poly1305.NewX(derived); err != nil {
		return nil, err
	}
	r.decoder, err = zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxObject))
	return r, err
}

// damaged returns the error for an object that is not as it was written.
func damaged(name, how string) error {
	return fs.Errorf("off-site object", fs.KindCorrupt, name, "%s", how)
}

// missingIsDamage converts the error for an object that must exist.
func missingIsDamage(name string, err error) error {
	if fs.KindOf(err) == fs.KindNotFound {
		return damaged(name, "it is missing")
	}
	return err
}

// IsUnused reports whether there is nothing but what an interrupted Claim leaves.
func (r *Repo) IsUnused(ctx context.Context) (bool, error) {
	found := errors.New("found")
	err := r.bucket.List(ctx, "", func(o bucket.Object) error {
		if o.Name == FormatObject {
			return nil
		}
		return found
	})
	if err == found {
		return false, nil
	}
	return err == nil, err
}

// CheckFormat returns KindUnsupported if a later release has written the copy.
func (r *Repo) CheckFormat(ctx context.Context) error {
	text, err := r.bucket.Get(ctx, FormatObject, 1024)
	if err != nil {
		return missingIsDamage(FormatObject, err)
	}
	version := 0
	if _, err := fmt.Sscanf(string(text), formatText, &version); err != nil {
		return damaged(FormatObject, "it is altered")
	}
	if version != format {
		return fs.Errorf("off-site copy", fs.KindUnsupported, "",
			"it has format %d, and this release knows only %d; use a newer release", version, format)
	}
	return nil
}

// Owner returns the file system that may write.
func (r *Repo) Owner(ctx context.Context) (fs.SystemID, error) {
	if err := r.CheckFormat(ctx); err != nil {
		return "", err
	}
	id, err := r.getSealed(ctx, ownerObject)
	return fs.SystemID(id), err
}

// Claim makes a file system the owner.
func (r *Repo) Claim(ctx context.Context, owner fs.SystemID) error {
	if err := r.bucket.Put(ctx, FormatObject, fmt.Appendf(nil, formatText, format)); err != nil {
		return err
	}
	return r.putSealed(ctx, ownerObject, []byte(owner))
}

// Abandon undoes the Claim of a copy that has no other objects.
func (r *Repo) Abandon(ctx context.Context) error {
	return errors.Join(r.bucket.Delete(ctx, ownerObject), r.bucket.Delete(ctx, FormatObject))
}

// Refusal returns the text of the latest PutRefusal, or "".
func (r *Repo) Refusal(ctx context.Context) (string, error) {
	text, err := r.getSealed(ctx, refusedObject)
	if fs.KindOf(err) == fs.KindCorrupt { // it is usually missing, and no point needs it
		return "", nil
	}
	return string(text), err
}

// PutRefusal records that a clone of the site that writes the copy has tried to write it too.
func (r *Repo) PutRefusal(ctx context.Context, text string) error {
	return r.putSealed(ctx, refusedObject, []byte(text))
}
