package console

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"hash"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// A body's digests are in the fields of RFC 1864, 3230 and 9530, in its header or in its trailer.

const md5Field = "Content-Md5"

var digestFields = []string{"Content-Digest", "Repr-Digest", "Digest", md5Field}

var digestAlgorithms = map[string]func() hash.Hash{
	"md5": md5.New, "sha": sha1.New, "sha-256": sha256.New, "sha-512": sha512.New,
}

var errDigest = invalid("the file differs from its digest, and was not kept; send it again")

// checkDigests returns a reader that fails at the end of a body unless the body has its digests.
// trailer points to the Trailer of a request, and is nil for a part of a form.
func checkDigests(h http.Header, trailer *http.Header, body io.Reader) (io.Reader, error) {
	want, err := parseDigests(h)
	if err != nil {
		return nil, err
	}

	if trailer == nil {
		trailer = new(http.Header)
	}
	announced := slices.ContainsFunc(digestFields, func(name string) bool {
		_, found := (*trailer)[name]
		return found
	})

	d := &digestReader{r: body, want: want, trailer: trailer, hashes: map[string]hash.Hash{}}
	for algorithm, newHash := range digestAlgorithms {
		if announced || want[algorithm] != nil { // a trailer names its algorithm only at the end
			d.hashes[algorithm] = newHash()
		}
	}
	return d, nil
}

// digests has sums by their algorithms.
type digests map[string][]byte

// parseDigests ignores unknown algorithms beside a known one.
func parseDigests(h http.Header) (digests, error) {
	claims := digestClaims(h)
	sums := digests{}
	for _, claim := range claims {
		algorithm, text, _ := strings.Cut(claim, "=")
		algorithm = strings.ToLower(algorithm)
		newHash := digestAlgorithms[algorithm]
		if newHash == nil {
			continue
		}

		// The padding is optional (RFC 8941, 4.2.7).
		sum, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.Trim(text, ":"), "="))
		if err != nil || len(sum) != newHash().Size() {
			return nil, invalid("%.100q is not a digest in Base64; correct it, or leave it out", claim)
		}
		if earlier, repeated := sums[algorithm]; repeated && !bytes.Equal(sum, earlier) {
			return nil, errDigest
		}
		sums[algorithm] = sum
	}

	if len(claims) > 0 && len(sums) == 0 {
		return nil, invalid("a link cannot check this digest; use sha-256, sha-512 or md5")
	}
	return sums, nil
}

// fieldParameters matches the parameters of an element, whose strings may have commas.
var fieldParameters = regexp.MustCompile(`;(?:"(?:[^"\\]|\\.)*"|[^,"])*`)

// digestClaims returns each digest as ALGORITHM=SUM.
func digestClaims(h http.Header) (claims []string) {
	for _, name := range digestFields {
		field := strings.Join(h.Values(name), ",")
		for _, claim := range splitList(fieldParameters.ReplaceAllString(field, "")) {
			if name == md5Field {
				claim = "md5=" + claim
			}
			claims = append(claims, claim)
		}
	}
	return claims
}

// A digestReader returns a refusal instead of io.EOF if what it has read has another digest.
type digestReader struct {
	r       io.Reader
	want    digests
	trailer *http.Header // net/http fills it at the end of r
	hashes  map[string]hash.Hash
}

func (d *digestReader) Read(p []byte) (int, error) {
	n, err := d.r.Read(p)
	for _, h := range d.hashes {
		h.Write(p[:n])
	}
	if err != io.EOF {
		return n, err
	}

	late, err := parseDigests(*d.trailer)
	return n, cmp.Or(err, d.compare(d.want), d.compare(late), io.EOF)
}

func (d *digestReader) compare(want digests) error {
	for algorithm, sum := range want {
		h := d.hashes[algorithm]
		if h == nil {
			return invalid("a digest has followed the file unannounced, so the file was not kept; " +
				"name that field in the header Trailer")
		}
		if !bytes.Equal(h.Sum(nil), sum) {
			return errDigest
		}
	}
	return nil
}
