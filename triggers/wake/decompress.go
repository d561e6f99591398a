package wake

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"io"
)

const gzipMagic = "\x1f\x8b"

// decompress returns a reader for the contents of r. It decompresses gzip, and skips the leading
// zeros of a log that was truncated while its writer kept its offset.
func decompress(r *bufio.Reader) (io.Reader, error) {
	head, _ := r.Peek(2) // the next read returns any error again
	switch string(head) {
	case gzipMagic:
		z, err := gzip.NewReader(r)
		return gzipReader{z}, formatError(err)
	case "\x00\x00":
		for zeros := -1; zeros != 0; {
			head, _ = r.Peek(max(1, r.Buffered()))
			zeros = len(head) - len(bytes.TrimLeft(head, "\x00"))
			r.Discard(zeros) // cannot fail after Peek
		}
	}
	return r, nil
}

// gzipReader wraps gzip format errors in a badRecord to distinguish them from I/O errors.
type gzipReader struct{ *gzip.Reader }

func (r gzipReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	return n, formatError(err)
}
