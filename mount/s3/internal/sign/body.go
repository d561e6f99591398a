package sign

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// Body is the content of a request, without the framing of aws-chunked. What Read yields is
// verified only once it has returned io.EOF, so the caller must not act on it before.
type Body struct {
	Size int64 // as the request announces it, or -1

	r      io.Reader
	chunks *chunkReader // r, if the body has chunks
	hash   hash.Hash    // nil unless want is set
	want   string
	read   int64
	err    error
}

// NewBody returns the content of a request. raw is its body, of length bytes or -1. c is nil or
// verified.
func NewBody(raw io.Reader, length int64, h http.Header, c *Claim) (*Body, error) {
	b := &Body{Size: length, r: raw}
	switch kind := h.Get(hashHeader); kind {
	case "", unsigned:
	case "STREAMING-UNSIGNED-PAYLOAD-TRAILER":
		b.chunks = newChunkReader(raw, nil)
	case "STREAMING-" + algorithm + "-PAYLOAD", "STREAMING-" + algorithm + "-PAYLOAD-TRAILER":
		if c == nil || c.key == nil {
			return nil, fault.InvalidRequest.New("signed chunks need a request with a signature of version 4")
		}
		b.chunks = newChunkReader(raw, c)
	default:
		if sum, err := hex.DecodeString(kind); err != nil || len(sum) != sha256.Size {
			return nil, fault.InvalidArgument.New("x-amz-content-sha256 is neither a SHA-256 nor a supported kind of body")
		}
		b.hash, b.want = sha256.New(), strings.ToLower(kind)
	}
	decoded := h.Get("X-Amz-Decoded-Content-Length")
	if b.chunks == nil {
		// else the framing would be stored
		if n := strconv.FormatInt(length, 10); decoded != "" && decoded != n {
			return nil, fault.InvalidRequest.New("the body seems to have chunks, but x-amz-content-sha256 does not say so")
		}
		return b, nil
	}
	b.r, b.Size = b.chunks, -1
	if decoded != "" {
		n, err := strconv.ParseUint(decoded, 10, 63)
		if err != nil {
			return nil, fault.InvalidArgument.New("x-amz-decoded-content-length is not a length")
		}
		b.Size = int64(n)
	}
	return b, nil
}

func (b *Body) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.r.Read(p)
	b.read += int64(n)
	if b.hash != nil {
		b.hash.Write(p[:n])
	}
	switch {
	case err == io.ErrUnexpectedEOF, err == io.EOF && b.read < b.Size:
		err = fault.IncompleteBody.New("the body ends early, after %d bytes", b.read)
	case b.Size >= 0 && b.read > b.Size:
		err = fault.IncompleteBody.New("the body is longer than the %d bytes that were announced", b.Size)
	case err == io.EOF && b.hash != nil && hex.EncodeToString(b.hash.Sum(nil)) != b.want:
		err = fault.ContentSHA256Mismatch.New("the body does not have the hash in x-amz-content-sha256")
	}
	b.err = err
	return n, err
}

// Trailer returns the headers that followed the last chunk. It is valid after io.EOF.
func (b *Body) Trailer() http.Header {
	if b.chunks == nil {
		return nil
	}
	return b.chunks.trailer
}
