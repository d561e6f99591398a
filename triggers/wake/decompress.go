package wake

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"io"
	"io/fs"
)

const gzipMagic = "\x1f\x8b"

// unpacked returns what is in a file: what gzip has packed, and of a log that was truncated while its program wrote on where
// it was, what is behind the zeros.
func unpacked(r *bufio.Reader) (io.Reader, error) {
	head, _ := r.Peek(2) // an error comes again with what is read
	switch string(head) {
	case gzipMagic:
		z, err := gzip.NewReader(r)
		return gzipReader{z}, gzipError(err)
	case "\x00\x00":
		for zeros := -1; zeros != 0; {
			head, _ = r.Peek(max(1, r.Buffered()))
			zeros = len(head) - len(bytes.TrimLeft(head, "\x00"))
			r.Discard(zeros) //nolint:errcheck // they were peeked
		}
	}
	return r, nil
}

// gzipReader tells what is wrong with a packed file from what is wrong with reading it.
type gzipReader struct{ *gzip.Reader }

func (r gzipReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	return n, gzipError(err)
}

func gzipError(err error) error {
	if _, ok := err.(*fs.PathError); ok || err == nil || err == io.EOF {
		return err
	}
	return &badRecord{err}
}
