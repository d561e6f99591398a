package bucket

import (
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// maxPrealloc is how many bytes Get allocates on the word of a header.
const maxPrealloc = 64 << 20

// Get implements Bucket.
func (s *S3) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	if err := checkCall(ctx, opGet, name); err != nil {
		return nil, err
	}
	var data []byte
	read := func(res *http.Response) (f *failure) {
		data, f = s.readWhole(res, limit)
		return f
	}
	err := s.do(ctx, request{op: opGet, name: name, method: http.MethodGet, key: s.prefix + name, read: read})
	return data, err
}

func (s *S3) readWhole(res *http.Response, limit int64) ([]byte, *failure) {
	if res.StatusCode != http.StatusOK || !isObject(res) {
		return nil, s.refusal(res)
	}
	if res.ContentLength > limit {
		return nil, tooLarge(limit)
	}
	var data []byte
	var err error
	if 0 <= res.ContentLength && res.ContentLength <= maxPrealloc {
		data = make([]byte, res.ContentLength)
		_, err = io.ReadFull(res.Body, data)
	} else {
		data, err = io.ReadAll(io.LimitReader(res.Body, min(limit, math.MaxInt64-1)+1))
	}
	switch {
	case err != nil:
		return nil, s.broken(err)
	case int64(len(data)) > limit:
		return nil, tooLarge(limit)
	case !isFramed(res) && !etagIs(res, md5.Sum(data)):
		return nil, transient("the response has no length, and may be incomplete; " + adviceNotS3)
	}
	return data, nil
}

// GetRange implements Bucket.
func (s *S3) GetRange(ctx context.Context, name string, off int64, into []byte) error {
	if err := checkRange(ctx, name, off, len(into)); err != nil || len(into) == 0 {
		return err
	}
	return s.do(ctx, request{
		op: opGet, name: name, method: http.MethodGet, key: s.prefix + name,
		header: http.Header{"Range": {fmt.Sprintf("bytes=%d-%d", off, off+int64(len(into))-1)}},
		read:   func(res *http.Response) *failure { return s.readRange(res, off, into) },
	})
}

func (s *S3) readRange(res *http.Response, off int64, into []byte) *failure {
	end := off + int64(len(into))
	partial := res.StatusCode == http.StatusPartialContent
	if res.StatusCode == http.StatusRequestedRangeNotSatisfiable && !isPage(res) {
		return tooShort(end)
	}
	success := partial || res.StatusCode == http.StatusOK
	if !success || !isObject(res) {
		return s.refusal(res)
	}
	// A server that ignores Range sends the object from its start.
	first := int64(0)
	size := res.ContentLength
	stated := res.Header.Get("Content-Range")
	whole := !partial && stated == ""
	covered := true
	if !whole {
		var last int64
		size = -1 // remains if the header has "*"
		n, _ := fmt.Sscanf(stated, "bytes %d-%d/%d", &first, &last, &size)
		lengthFits := res.ContentLength < 0 || res.ContentLength == last-first+1
		valid := n >= 2 && first >= 0 && lengthFits
		covered = valid && first <= off && end-1 <= last
	}
	if 0 <= size && size < end {
		return tooShort(end)
	}
	if !covered {
		return final(fs.KindUnavailable, "the server sent another range than the one requested; "+adviceNotS3)
	}
	err := fill(res.Body, off-first, into)
	if err == io.EOF && whole && isFramed(res) {
		return tooShort(end)
	}
	if err != nil {
		return s.broken(err)
	}
	return nil
}

// fill skips some bytes and reads the next. Unlike io.ReadFull, it keeps a body that is short
// (io.EOF) apart from one that was cut off (io.ErrUnexpectedEOF).
func fill(body io.Reader, skip int64, into []byte) error {
	_, err := io.CopyN(io.Discard, body, skip)
	for err == nil && len(into) > 0 {
		var n int
		n, err = body.Read(into)
		into = into[n:]
	}
	if len(into) == 0 {
		return nil
	}
	return err
}

// isObject reports whether the body of a successful response is the bytes of an object.
func isObject(res *http.Response) bool { return res.Header.Get("Etag") != "" && !isPage(res) }

// isPage reports whether a response is a web page from something other than S3.
func isPage(res *http.Response) bool {
	return strings.Contains(res.Header.Get("Content-Type"), "html") && !fromS3(res)
}

// isFramed reports whether the end of a body can be told from the loss of the connection.
func isFramed(res *http.Response) bool {
	return res.ContentLength >= 0 || len(res.TransferEncoding) > 0
}
