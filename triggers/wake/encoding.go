package wake

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"io/fs"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// SetEncoding names the encoding of the files that have no byte order mark, such as "windows-1252",
// "iso-8859-2", "shift_jis" or "utf-16le". It applies to all helpers for text, tables and JSON,
// until the call ends. The name "" stands for UTF-8, which is the default.
//
// A file in UTF-8 then needs its mark, or "é" arrives as "Ã©". The names are those of the WHATWG
// Encoding Standard, in any case. Another name is a [Permanent] error that matches fs.ErrInvalid.
func (c *Context) SetEncoding(name string) error {
	named, err := htmlindex.Get(cmp.Or(name, "utf-8"))
	if err != nil || named == encoding.Replacement {
		text := fmt.Sprintf("%.40q is not a known encoding; name one such as utf-8, windows-1252 or shift_jis", name)
		return Permanent(&contextError{text, fs.ErrInvalid})
	}

	c.charset.Store(&name)
	return nil
}

// zeroFree is the length of the start of a text in which a zero byte is an error, in bytes. UTF-16
// without a mark is often valid UTF-8 otherwise. Later zeros stay, as a crash leaves them in a log.
const zeroFree = 256

// newText returns a reader of r as UTF-8, with buffers of size bytes. Every line ending contains
// \n. Reading fails with a badRecord at the first byte that the encoding does not have. unmarked is
// nil, or a name that SetEncoding has accepted. In a log, such bytes stay, or become U+FFFD.
func newText(r io.Reader, size int, unmarked *string, isLog bool) *bufio.Reader {
	t := &text{encoding: "UTF-8"}
	var fallback, check transform.Transformer = transform.Nop, encoding.UTF8Validator
	if named, err := htmlindex.Get(*cmp.Or(unmarked, &t.encoding)); err == nil && named != unicode.UTF8 {
		t.encoding, fallback = *unmarked, named.NewDecoder()
	}
	if isLog {
		check = transform.Nop
	} else if fallback != transform.Nop {
		fallback = exactDecoder{fallback}
	}
	decoded := transform.NewReader(r, transform.Chain(unicode.BOMOverride(fallback), check))

	src := bufio.NewReaderSize(decoded, min(size, bufferSize/4))
	head, _ := src.Peek(src.Size()) // the next read returns any error again
	t.src = src
	t.endsCR = !hasLineFeed(head)
	if before, _, found := bytes.Cut(head[:min(len(head), zeroFree)], []byte{0}); found {
		t.lines = bytes.Count(before, []byte("\n"))
		t.fail(", because it has a zero byte")
	}
	return bufio.NewReaderSize(t, size)
}

// exactDecoder fails where its decoder would write a replacement character.
type exactDecoder struct{ transform.Transformer }

func (d exactDecoder) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = d.Transformer.Transform(dst, src, atEOF)
	if i := bytes.Index(dst[:nDst], []byte("\ufffd")); i >= 0 {
		return i, nSrc, encoding.ErrInvalidUTF8
	}
	return nDst, nSrc, err
}

// hasLineFeed reports whether a text has a \n outside quotes. A spreadsheet whose lines end in \r
// writes \n within its cells.
func hasLineFeed(text []byte) bool {
	quoted := false
	for _, b := range text {
		if b == '\n' && !quoted {
			return true
		}
		quoted = quoted != (b == '"')
	}
	return false
}

// text counts the lines of decoded text, for the error about its encoding.
type text struct {
	src      io.Reader
	encoding string // its name
	endsCR   bool   // lines end in \r, which becomes \n

	afterCR bool  // the last byte of src was \r
	lines   int   // whole ones, so far
	err     error // sticky, because bufio.Reader returns an error only once
}

// Read implements io.Reader.
func (t *text) Read(p []byte) (n int, err error) {
	if t.err != nil {
		return 0, t.err
	}
	n, err = t.src.Read(p)
	if t.endsCR {
		n = t.convertEnds(p[:n])
	}
	t.lines += bytes.Count(p[:n], []byte("\n"))
	if err == encoding.ErrInvalidUTF8 {
		t.fail("")
		return n, t.err
	}
	return n, err
}

func (t *text) fail(why string) {
	advice := "save the file as UTF-8, or set the function's Encoding (Context.SetEncoding)"
	if t.encoding != "UTF-8" {
		advice = "save the file as UTF-8 with a byte order mark (BOM), or correct the function's Encoding"
	}
	t.err = &badRecord{fmt.Errorf("line %d is not %s text%s; %s", t.lines+1, t.encoding, why, advice)}
}

// convertEnds turns each \r and \r\n in p into \n, and returns the new length.
func (t *text) convertEnds(p []byte) (n int) {
	for _, b := range p {
		completesCR := b == '\n' && t.afterCR
		t.afterCR = b == '\r'
		if t.afterCR {
			b = '\n'
		}
		if !completesCR {
			p[n] = b
			n++
		}
	}
	return n
}
