package bucket

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"io"
	"net/http"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// Put implements Bucket. It hashes the data only once, with MD5: that is the checksum which all
// servers know, Object Lock accepts it, and the signature covers it.
func (s *S3) Put(ctx context.Context, name string, data []byte) error {
	if err := checkCall(ctx, opPut, name); err != nil {
		return err
	}
	sum := md5.Sum(data)
	header := http.Header{
		"Content-Md5":  {base64.StdEncoding.EncodeToString(sum[:])},
		"Content-Type": {"application/octet-stream"},
	}
	var credible bool
	read := func(res *http.Response) *failure {
		// A server that encrypts may have an ETag that is not the MD5.
		credible = fromS3(res) || etagIs(res, sum)
		return s.readReceipt(res, res.Header.Get("Etag") != "")
	}
	err := s.do(ctx, request{
		op: opPut, name: name, method: http.MethodPut, key: s.prefix + name, header: header, body: data, read: read,
	})
	if err != nil || credible {
		return err
	}
	return s.readBack(ctx, name, data)
}

// readBack compares the end of an object, after a receipt that any web server could have sent.
func (s *S3) readBack(ctx context.Context, name string, data []byte) error {
	tail := make([]byte, min(len(data), 1024))
	err := s.GetRange(ctx, name, int64(len(data)-len(tail)), tail)
	if kind := fs.KindOf(err); err != nil && kind != fs.KindNotFound && kind != fs.KindCorrupt {
		return err
	}
	if err != nil || len(tail) == 0 || !bytes.HasSuffix(data, tail) {
		return fs.Errorf(opPut, fs.KindUnavailable, name, "the server does not return what it has accepted; "+adviceNotS3)
	}
	return nil
}

// Delete implements Bucket.
func (s *S3) Delete(ctx context.Context, name string) error {
	if err := checkCall(ctx, opDelete, name); err != nil {
		return err
	}
	read := func(res *http.Response) *failure {
		return s.readReceipt(res, res.StatusCode == http.StatusNoContent || fromS3(res))
	}
	err := s.do(ctx, request{op: opDelete, name: name, method: http.MethodDelete, key: s.prefix + name, read: read})
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	return err
}

// readReceipt judges the response to a change. A success has credible headers and no body.
func (s *S3) readReceipt(res *http.Response, credible bool) *failure {
	body, err := io.ReadAll(io.LimitReader(res.Body, maxErrorBody))
	if err != nil {
		return s.broken(err)
	}
	empty := len(bytes.TrimSpace(body)) == 0
	if res.StatusCode/100 == 2 && credible && empty {
		return nil
	}
	return s.explain(res, body)
}

func etagIs(res *http.Response, sum [md5.Size]byte) bool {
	return strings.Contains(strings.ToLower(res.Header.Get("Etag")), hex.EncodeToString(sum[:]))
}
