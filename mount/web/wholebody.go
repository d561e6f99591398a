package web

import (
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"slices"
	"strings"
)

// A link stores a body as it comes, and as a whole file. So it refuses a request whose headers say
// that the body is something else, and a body that differs from its digest.

// wholeFile returns a body that is checked against the headers of its request, or of its part of a
// form. size is -1 if it is unknown.
func wholeFile(h http.Header, body io.Reader, size int64) (io.Reader, error) {
	if err := checkPlain(h, size); err != nil {
		return nil, err
	}
	return checkDigests(h, body)
}

// checkPlain returns an error if a body is a part of its content, or is encoded.
func checkPlain(h http.Header, size int64) error {
	whole := fmt.Sprintf("bytes 0-%d/%d", size-1, size) // as from `curl -C -`
	if part := h.Get("Content-Range"); part != "" && part != whole {
		return invalid("a link cannot resume an upload, or take a part of a file; send the whole file, without Content-Range")
	}

	for _, name := range []string{"Content-Encoding", "Content-Transfer-Encoding"} {
		for _, encoding := range listIn(h, name) {
			if !slices.Contains([]string{"identity", "binary", "8bit", "7bit"}, strings.ToLower(encoding)) {
				return unsupported("a link decodes nothing; send the file as it is, without " + name)
			}
		}
	}
	return nil
}

// checkPut returns an error if the body of a PUT is not meant as a file.
func checkPut(r *http.Request) error {
	if strings.HasPrefix(strings.ToLower(r.Header.Get("Content-Type")), "multipart/form-data") {
		return unsupported("this is a form, and not a file; send the file with `curl -T FILE LINK/`")
	}

	// The first message of NTLM comes with an empty body, which would take the file's name.
	if r.ContentLength == 0 && strings.HasPrefix(r.Header.Get("Authorization"), "NTLM TlRMTVNTUAAB") {
		return invalid("a link needs no login; send the file without --ntlm")
	}
	return nil
}

func unsupported(text string) error {
	return refusal{http.StatusUnsupportedMediaType, errors.New(text)}
}

// listIn returns the elements of a header that is a list.
func listIn(h http.Header, name string) (list []string) {
	for element := range strings.SplitSeq(strings.Join(h.Values(name), ","), ",") {
		if trimmed := strings.TrimSpace(element); trimmed != "" {
			list = append(list, trimmed)
		}
	}
	return list
}

var digestAlgorithms = map[string]func() hash.Hash{
	"md5": md5.New, "sha": sha1.New, "sha-256": sha256.New, "sha-512": sha512.New,
}

// checkDigests returns a reader that fails at the end of a body unless that has the digests in the
// headers of RFC 1864, 3230 and 9530. Unknown algorithms are ignored beside a known one.
func checkDigests(h http.Header, body io.Reader) (io.Reader, error) {
	claims := slices.Concat(listIn(h, "Content-Digest"), listIn(h, "Repr-Digest"), listIn(h, "Digest"))
	for _, sum := range listIn(h, "Content-MD5") {
		claims = append(claims, "md5="+sum)
	}

	sums := map[string][]byte{}
	for _, claim := range claims {
		algorithm, text, _ := strings.Cut(claim, "=")
		algorithm = strings.ToLower(algorithm)
		newHash := digestAlgorithms[algorithm]
		if newHash == nil {
			continue
		}

		sum, err := base64.StdEncoding.DecodeString(strings.Trim(text, ":"))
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

	for algorithm, sum := range sums {
		body = &digestReader{r: body, hash: digestAlgorithms[algorithm](), want: sum}
	}
	return body, nil
}

var errDigest = invalid("the file differs from its digest, and was not kept; send it again")

// A digestReader returns errDigest instead of io.EOF if what it has read has another digest.
type digestReader struct {
	r    io.Reader
	hash hash.Hash
	want []byte
}

func (d *digestReader) Read(p []byte) (int, error) {
	n, err := d.r.Read(p)
	d.hash.Write(p[:n])
	if err == io.EOF && !bytes.Equal(d.hash.Sum(nil), d.want) {
		return n, errDigest
	}
	return n, err
}
