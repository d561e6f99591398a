package wake

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// SetEncoding names the encoding of the files that have no byte order mark, such as "windows-1252",
// "iso-8859-2", "shift_jis" or "utf-16le". It applies to all helpers for text, tables and JSON,
// until the call ends. The name "" stands for UTF-8, which is the default.
//
// A file in UTF-8 then needs its mark, unless it is plain ASCII. Without the mark it is ErrFormat,
// because its "é" could also be the "Ã©" of the named encoding. So is a damaged or mixed file, in
// which half of the words outside ASCII are UTF-8. The 64 KiB from the first such word are checked.
//
// The names are those of the WHATWG Encoding Standard and of IANA, such as "cp850", and "cp932",
// "latin-1" and "utf-8-sig", in any case. Another name is a [Permanent] error that matches
// fs.ErrInvalid.
func (c *Context) SetEncoding(name string) error {
	if encodingOf(name) == nil {
		text := fmt.Sprintf("%.40q is not a known encoding; name one such as utf-8, windows-1252 or shift_jis", name)
		return Permanent(&contextError{text, fs.ErrInvalid})
	}

	c.charset.Store(&name) // scripts must meet no type of x/text, not even in a private field
	return nil
}

// encodingName returns the name that SetEncoding has accepted, or "".
func (c *Context) encodingName() string { return *cmp.Or(c.charset.Load(), new("")) }

// standardNames translates the usual names that the standards lack.
var standardNames = map[string]string{"": "utf-8", "utf-8-sig": "utf-8", "latin-1": "latin1", "cp932": "shift_jis"}

// encodingOf returns the encoding of a name, or nil.
func encodingOf(name string) encoding.Encoding {
	name = cmp.Or(standardNames[strings.ToLower(name)], name)
	named, err := htmlindex.Get(name)
	if err != nil || named == encoding.Replacement {
		named, _ = ianaindex.IANA.Encoding(name) // nil if it is unknown, or has no decoder
	}
	return named
}

// sampleSize is how much of a text is examined for its encoding, line ends and table, in bytes.
const sampleSize = 64 << 10

// zeroFree is the length of the start of a text in which a zero byte is an error, in bytes. UTF-16
// without a mark is often valid UTF-8 otherwise. Later zeros stay, as a crash leaves them in a log.
const zeroFree = 256

// newText returns a reader of r as UTF-8, with buffers of size bytes. Every line ending contains
// \n. Reading fails with a badRecord at the first byte that the encoding does not have. In a log,
// such bytes stay, or become U+FFFD. unmarked is "", or a name that SetEncoding has accepted.
func newText(r io.Reader, size int, unmarked string, isLog bool) *bufio.Reader {
	t := &text{encoding: unmarked}
	var fallback, check transform.Transformer = transform.Nop, encoding.UTF8Validator
	if named := encodingOf(unmarked); named != unicode.UTF8 {
		fallback = named.NewDecoder()
		r = refuseUTF8(bufio.NewReaderSize(r, min(size, sampleSize)), unmarked)
	}
	if isLog {
		check = transform.Nop
	} else if fallback != transform.Nop {
		fallback = exactDecoder{fallback}
	}
	decoded := transform.NewReader(r, transform.Chain(unicode.BOMOverride(fallback), check))

	src := bufio.NewReaderSize(decoded, min(size, sampleSize))
	head, _ := src.Peek(src.Size()) // the next read returns any error again
	t.src = src
	t.endsCR = endsLinesInCR(head)
	if before, _, found := bytes.Cut(head[:min(len(head), zeroFree)], []byte{0}); found {
		t.lines = bytes.Count(before, []byte("\n"))
		t.err = notText(t.lines+1, unmarked, ", because it has a zero byte")
	}
	return bufio.NewReaderSize(t, size)
}

// refuseUTF8 returns a reader of a text that is said to be in another encoding than UTF-8. If the
// text is unmarked UTF-8 too, reading fails before the first character on which the two differ.
func refuseUTF8(r *bufio.Reader, name string) io.Reader {
	if mark, _ := r.Peek(3); string(mark) == "\ufeff" { // the next read returns any error again
		return r
	}
	letter, _ := encodingOf(name).NewDecoder().String("a") // an error leaves another text
	return &utf8Guard{r: r, name: name, sharesASCII: letter == "a"}
}

// A utf8Guard passes on ASCII, and examines the text at the first other byte.
type utf8Guard struct {
	r           *bufio.Reader
	name        string // of the encoding
	sharesASCII bool   // as UTF-16 does not
	passed      bool   // the text is not UTF-8
}

// Read implements io.Reader.
func (g *utf8Guard) Read(p []byte) (int, error) {
	if g.passed {
		return g.r.Read(p)
	}
	next, err := g.r.Peek(min(len(p), g.r.Size()))
	if len(next) == 0 {
		return 0, err
	}
	differs := func(b byte) bool { return b >= utf8.RuneSelf || !g.sharesASCII }
	if i := slices.IndexFunc(next, differs); i > 0 {
		return g.r.Read(p[:i])
	} else if i < 0 {
		return g.r.Read(p[:len(next)])
	}

	sample, err := g.r.Peek(min(sampleSize, g.r.Size()))
	if err != nil && err != io.EOF {
		return 0, err
	}
	isUTF16 := !g.sharesASCII && slices.Contains(sample, 0)
	if !isUTF16 && isHalfUTF8(sample) {
		return 0, &badRecord{fmt.Errorf("it reads as UTF-8, and would get other letters as %s; %s", g.name, markAdvice)}
	}
	g.passed = true
	return g.r.Read(p)
}

// isHalfUTF8 reports whether at least half of the runs of bytes outside ASCII are UTF-8. Other
// encodings have single such runs by chance. A long run may have a stray byte, or be cut off.
func isHalfUTF8(text []byte) bool {
	runs, valid := 0, 0
	for run := range bytes.FieldsFuncSeq(text, func(r rune) bool { return r < utf8.RuneSelf }) {
		runs++
		if 4*len(bytes.ToValidUTF8(run, nil)) > 3*len(run) {
			valid++
		}
	}
	return 2*valid >= runs
}

const markAdvice = "save the file as UTF-8 with a byte order mark (BOM), or correct the function's Encoding"

// exactDecoder fails where its decoder would write a replacement character.
type exactDecoder struct{ transform.Transformer }

func (d exactDecoder) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = d.Transformer.Transform(dst, src, atEOF)
	if i := bytes.Index(dst[:nDst], []byte("\ufffd")); i >= 0 {
		return i, nSrc, encoding.ErrInvalidUTF8
	}
	return nDst, nSrc, err
}

// endsLinesInCR reports whether a text has \n only within quoted cells, where a spreadsheet whose
// lines end in \r writes it. A quote that does not begin a cell, as in 5" pipe, is no such cell.
func endsLinesInCR(text []byte) bool {
	quoted, hasCR := false, false
	for i, b := range text {
		switch {
		case b == '"':
			quoted = !quoted && (i == 0 || strings.IndexByte(",;\t| \r\"", text[i-1]) >= 0)
		case b == '\n' && !quoted:
			return false
		case b == '\r' && !quoted:
			hasCR = true
		}
	}
	return hasCR || !slices.Contains(text, '\n')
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
		t.err = notText(t.lines+1, t.encoding, "")
		return n, t.err
	}
	return n, err
}

// notText returns the error for a line that has bytes which its encoding lacks.
func notText(line int, name, why string) error {
	advice := markAdvice
	if encodingOf(name) == unicode.UTF8 {
		name, advice = "UTF-8", "save the file as UTF-8, or set the function's Encoding (Context.SetEncoding)"
	}
	return &badRecord{fmt.Errorf("line %d is not %s text%s; %s", line, name, why, advice)}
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
