package checksum

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"hash"
	"net/http"
	"strings"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

const headerPrefix = "X-Amz-Checksum-"

// FromHeader returns the checksum in a request's headers, or None.
func FromHeader(h http.Header) (a Algorithm, value string, err error) {
	for name, values := range h {
		rest, ok := strings.CutPrefix(name, headerPrefix)
		if !ok || rest == "Algorithm" || rest == "Type" || rest == "Mode" {
			continue
		}
		if a != None || len(values) != 1 {
			return None, "", fault.InvalidRequest.New("a request can have only one x-amz-checksum header")
		}
		if a, err = ParseAlgorithm(cmp.Or(rest, name)); err != nil {
			return None, "", err
		}
		value = values[0]
	}
	return a, value, nil
}

// Verifier computes the digest of a body, and compares it with what the request says.
type Verifier struct {
	algorithm Algorithm
	md5, sum  hash.Hash
	wantMD5   []byte
	want      *string // nil if the checksum is only computed, or comes in the trailer
	trailer   bool
}

// NewVerifier returns a Verifier for a request with these headers. If need is not None, the digest
// gets such a checksum, and the request may name no other.
func NewVerifier(h http.Header, need Algorithm) (*Verifier, error) {
	v := &Verifier{md5: md5.New()}
	if values := h["Content-Md5"]; len(values) > 0 {
		var err error
		if v.wantMD5, err = base64.StdEncoding.DecodeString(values[0]); err != nil || len(v.wantMD5) != md5.Size {
			return nil, fault.InvalidDigest.New("Content-MD5 is not 16 bytes in base64")
		}
	}
	given, value, err := FromHeader(h)
	if err != nil {
		return nil, err
	}
	if given != None {
		v.want = &value
	}
	trailer := strings.TrimPrefix(http.CanonicalHeaderKey(h.Get("X-Amz-Trailer")), headerPrefix)
	v.algorithm, v.trailer = need, trailer != ""
	for _, name := range [...]string{
		given.String(), trailer, h.Get("X-Amz-Sdk-Checksum-Algorithm"), h.Get("X-Amz-Checksum-Algorithm"),
	} {
		a, err := ParseAlgorithm(name)
		if err != nil {
			return nil, err
		}
		v.algorithm = cmp.Or(v.algorithm, a)
		if a != None && a != v.algorithm {
			return nil, fault.InvalidRequest.New("the request names the checksum %v where %v is expected", a, v.algorithm)
		}
	}
	if v.algorithm != None {
		v.sum = algorithms[v.algorithm].new()
	}
	return v, nil
}

// Write adds data. It never fails.
func (v *Verifier) Write(p []byte) (int, error) {
	if v.sum != nil {
		v.sum.Write(p)
	}
	return v.md5.Write(p)
}

// Finish returns the digest of all that was written, or BadDigest.
func (v *Verifier) Finish(trailer http.Header) (Digest, error) {
	d := Digest{Algorithm: v.algorithm}
	v.md5.Sum(d.MD5[:0])
	if v.wantMD5 != nil && !bytes.Equal(v.wantMD5, d.MD5[:]) {
		return d, fault.BadDigest.New("the body does not have the MD5 in Content-MD5")
	}
	if v.sum != nil {
		d.Sum = string(v.sum.Sum(nil))
	}
	if !v.trailer && len(trailer) > 0 || v.trailer && (len(trailer) != 1 || trailer.Get(v.algorithm.Header()) == "") {
		return d, fault.InvalidRequest.New("the body's trailer is not the one that x-amz-trailer announces")
	}
	if v.want != nil && *v.want != d.Checksum() || v.trailer && trailer.Get(v.algorithm.Header()) != d.Checksum() {
		return d, fault.BadDigest.New("the body's %v is %s, which is not what the request says", v.algorithm, d.Checksum())
	}
	return d, nil
}
