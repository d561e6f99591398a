// Package zipstream writes a zip archive of any size to a stream, in constant memory.
//
// archive/zip keeps some hundred bytes for each entry until the end. A Writer puts the central
// directory into a Spool instead. Files are not compressed, but framed as deflate, because readers
// that stream cannot find the end of a stored entry whose checksum follows it.
//
// The records are those of the ZIP format, with zip64 fields only where a number needs them.
package zipstream

import (
	"bufio"
	"compress/flate"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"time"
)

// A Header describes an entry.
type Header struct {
	Name     string // relative, with a final slash for a directory
	Mode     uint32 // type and permissions, as in stat(2)
	Modified time.Time
	Size     int64 // bytes
}

// A Spool is an empty temporary file.
type Spool interface {
	io.WriterAt
	io.ReaderAt
	io.Closer
}

const (
	copyBuffer = 1 << 20 // bytes
	// maxPending is how many bytes of the central directory stay in memory.
	maxPending = 1 << 20
)

// A Writer writes one archive. After an error, only Close may be called.
type Writer struct {
	out      counter
	deflater *flate.Writer
	buffer   []byte
	entries  uint64

	// The central directory is what the spool has, and then pending.
	newSpool func() (Spool, error)
	spool    Spool
	spooled  int64
	pending  record
}

type counter struct {
	w *bufio.Writer
	n uint64
}

func (c *counter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += uint64(n)
	return n, err
}

// NewWriter returns a Writer, which calls newSpool once if there are many entries.
func NewWriter(out io.Writer, newSpool func() (Spool, error)) *Writer {
	deflater, _ := flate.NewWriter(nil, flate.NoCompression) // the level is valid
	return &Writer{
		out:      counter{w: bufio.NewWriterSize(out, 256<<10)},
		deflater: deflater, buffer: make([]byte, copyBuffer), newSpool: newSpool,
	}
}

// Add writes an entry. It fails unless content has h.Size bytes.
func (w *Writer) Add(h Header, content io.Reader) error {
	e := &entry{Header: h, offset: w.out.n, framed: true}
	if _, err := w.out.Write(e.localHeader()); err != nil {
		return err
	}
	start, sum := w.out.n, crc32.NewIEEE()
	w.deflater.Reset(&w.out)
	n, err := io.CopyBuffer(io.MultiWriter(w.deflater, sum), content, w.buffer)
	if err = errors.Join(err, w.deflater.Close()); err != nil {
		return err
	}
	if n != h.Size {
		return fmt.Errorf("%s has %d bytes instead of %d", h.Name, n, h.Size)
	}
	e.crc, e.packed = sum.Sum32(), w.out.n-start
	if _, err := w.out.Write(e.descriptor()); err != nil {
		return err
	}
	return w.list(e)
}

// AddText writes an entry with a short content, such as the target of a link, or none. It ignores
// h.Size.
func (w *Writer) AddText(h Header, text string) error {
	h.Size = int64(len(text))
	e := &entry{Header: h, offset: w.out.n, packed: uint64(h.Size)}
	e.crc = crc32.ChecksumIEEE([]byte(text))
	if _, err := w.out.Write(append(e.localHeader(), text...)); err != nil {
		return err
	}
	return w.list(e)
}

// list adds an entry to the central directory.
func (w *Writer) list(e *entry) error {
	w.entries++
	w.pending = e.appendCentralHeader(w.pending)
	if len(w.pending) < maxPending {
		return nil
	}
	if w.spool == nil {
		spool, err := w.newSpool()
		if err != nil {
			return err
		}
		w.spool = spool
	}
	n, err := w.spool.WriteAt(w.pending, w.spooled)
	w.spooled += int64(n)
	w.pending = w.pending[:0]
	return err
}

// Finish writes the central directory, without which the stream is no archive.
func (w *Writer) Finish() error {
	start := w.out.n
	if w.spool != nil {
		if _, err := io.CopyN(&w.out, io.NewSectionReader(w.spool, 0, w.spooled), w.spooled); err != nil {
			return err
		}
	}
	size := uint64(w.spooled) + uint64(len(w.pending))
	if _, err := w.out.Write(appendEnd(w.pending, w.entries, start, size)); err != nil {
		return err
	}
	return w.out.w.Flush()
}

// Close closes the spool. It does not finish the archive.
func (w *Writer) Close() error {
	if w.spool == nil {
		return nil
	}
	return w.spool.Close()
}

// Escapes reports whether a name would lead out of the folder into which an archive is unpacked on
// Windows, where a backslash separates names too.
func Escapes(name string) bool {
	name = strings.ReplaceAll(name, `\`, "/")
	hasDrive := len(name) > 2 && name[1:3] == ":/"
	return hasDrive || strings.HasPrefix(name, "/") || strings.Contains("/"+name+"/", "/../")
}
