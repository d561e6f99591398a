package image

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

const (
	// maxStream bounds the decompressed bytes of the archive, and those of all its layers: the
	// contents, and the headers and padding of each entry.
	maxStream = MaxBytes + MaxEntries*(4<<10)

	// maxPadding bounds what follows the end of a tar file.
	maxPadding = 16 << 20

	// maxWindow bounds the memory of a zstd decoder. Level 19 needs 8 MiB.
	maxWindow = 32 << 20
)

// A source is the caller's reader. Its errors are not faults of the archive.
type source struct {
	s *scanner
	r io.Reader
}

func (r source) Read(p []byte) (int, error) {
	if err := r.s.check(); err != nil {
		return 0, err
	}

	n, err := r.r.Read(p)
	if err != nil && err != io.EOF {
		err = r.s.stop(err)
	}
	return n, err
}

// A meter counts decompressed bytes, and stops the scan beyond maxStream.
type meter struct {
	s     *scanner
	r     io.Reader
	total *int64
	ended bool // without an error
}

func (m *meter) Read(p []byte) (int, error) {
	if err := m.s.check(); err != nil {
		return 0, err
	}

	n, err := m.r.Read(p)
	m.ended = err == io.EOF
	*m.total += int64(n)
	if *m.total > maxStream {
		return 0, m.s.stop(errTooManyBytes)
	}
	return n, err
}

// A decompressor reads one stream after another with the same memory.
type decompressor struct {
	gzip gzip.Reader
	zstd *zstd.Decoder // has no goroutines, so it needs no Close
}

// open returns the decompressed stream. The first bytes decide, since Docker's archives do not
// declare a layer's compression.
func (d *decompressor) open(r *bufio.Reader) (io.Reader, error) {
	head, err := r.Peek(10)
	if err != nil && err != io.EOF {
		return nil, err
	}

	has := func(offset int, magic string) bool {
		return len(head) >= offset && bytes.HasPrefix(head[offset:], []byte(magic))
	}
	skippableFrame := has(1, "\x2a\x4d\x18") && head[0]&0xf0 == 0x50 // as pzstd begins
	switch {
	case has(0, "\x1f\x8b\x08"):
		return &d.gzip, d.gzip.Reset(r)
	case has(0, "\x28\xb5\x2f\xfd"), skippableFrame:
		if d.zstd == nil {
			d.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1),
				zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindow))
			if err != nil {
				return nil, err
			}
		}
		return d.zstd, d.zstd.Reset(r)
	case has(0, "BZh") && has(4, "1AY&SY"):
		return bzip2.NewReader(r), nil
	case has(0, "\xfd7zXZ\x00"):
		return nil, fault("the image is compressed with xz, which wakefs does not read; " +
			"decompress it with `xz -d`, or compress it with gzip or zstd")
	}
	return r, nil
}

// skipPadding reads what follows the end of a tar file, which digests and checksums cover.
func skipPadding(r io.Reader) error {
	_, err := io.CopyN(io.Discard, r, maxPadding)
	switch err {
	case nil:
		return damaged("more than 16 MiB follow the end of a tar file")
	case io.EOF:
		return nil
	}
	return err
}

// explain turns an error of a decoder into a fault. what names the stream.
func explain(what string, err error) error {
	switch {
	case errors.Is(err, ErrInvalid):
		return err
	case errors.Is(err, zstd.ErrWindowSizeExceeded), errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return fault("the image is compressed with a zstd window of more than 32 MiB; " +
			"compress it without --long and --ultra")
	}
	return damaged("%s is unreadable (%v)", what, err)
}
