package wake

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// All helpers that read text go through decompress and newText. newText converts UTF-8 and UTF-16,
// with or without a byte order mark, and Windows-1252 (Western Europe) to UTF-8. It streams: only
// one chunk of the file is in memory at a time.

// text reads a file as UTF-8 in which every line ending contains \n.
type text struct {
	src    *bufio.Reader
	strict bool // fail on an ambiguous encoding instead of passing the bytes through

	in      encoding
	sawUTF8 bool // non-ASCII characters were seen, all of them valid UTF-8
	macEnds bool // lines end in a bare \r
	line    int  // line number of the next byte, starting at 1

	out  []byte // decoded but not yet read
	used int    // number of bytes of src that out was decoded from
	own  []byte // backs out when it does not alias src's buffer
	err  error  // the encoding error; sticky, because bufio.Reader returns an error only once
}

type encoding uint8

const (
	inUTF8        encoding = iota // or ASCII, until other bytes appear
	inWindows1252                 // one byte per character
	passThrough                   // unknown encoding: bytes are passed through
)

// newText returns a reader that decodes r, using buffers of size bytes. If strict is set, reads
// fail with a badRecord when the encoding cannot be determined.
func newText(r io.Reader, size int, strict bool) *bufio.Reader {
	src := bufio.NewReaderSize(r, size)
	head, _ := src.Peek(4096) // the next read returns any error again
	if order, ok := utf16Order(head); ok {
		src = bufio.NewReaderSize(unicode.UTF16(order, unicode.UseBOM).NewDecoder().Reader(src), size)
	} else if bytes.HasPrefix(head, []byte("\xef\xbb\xbf")) {
		src.Discard(3) // cannot fail after Peek
	}
	head, _ = src.Peek(bufferSize / 4)
	t := &text{src: src, strict: strict, line: 1}
	t.macEnds = bytes.IndexByte(head, '\n') < 0 && bytes.IndexByte(head, '\r') >= 0
	return bufio.NewReaderSize(t, size)
}

// utf16Order detects UTF-16 from the start of a file: by the byte order mark, or because every
// other byte of Western text is zero.
func utf16Order(head []byte) (order unicode.Endianness, ok bool) {
	switch {
	case bytes.HasPrefix(head, []byte("\xff\xfe")):
		return unicode.LittleEndian, true
	case bytes.HasPrefix(head, []byte("\xfe\xff")):
		return unicode.BigEndian, true
	}
	var zeros [2]int
	for i, b := range head {
		if b == 0 {
			zeros[i%2]++
		}
	}
	if many := len(head) / 4; many > 0 && max(zeros[0], zeros[1]) > many && min(zeros[0], zeros[1]) == 0 {
		return unicode.Endianness(zeros[1] > 0), true
	}
	return unicode.BigEndian, false
}

// Read implements io.Reader.
func (t *text) Read(p []byte) (int, error) {
	if t.err != nil {
		return 0, t.err
	}
	if len(t.out) == 0 {
		if err := t.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, t.out)
	t.out = t.out[n:]
	return n, nil
}

// fill decodes the next chunk.
func (t *text) fill() error {
	t.src.Discard(t.used) // cannot fail after Peek
	t.used = 0
	_, end := t.src.Peek(utf8.UTFMax)
	piece, _ := t.src.Peek(t.src.Buffered())
	if len(piece) == 0 {
		return end
	}
	if t.in == inUTF8 {
		if end == nil {
			piece = wholeRunes(piece)
		}
		if !utf8.Valid(piece) {
			t.err = t.detect(piece)
			if t.err != nil {
				return t.err
			}
		}
		t.sawUTF8 = t.sawUTF8 || utf8.RuneCount(piece) < len(piece)
	}
	t.used = len(piece)
	t.line += bytes.Count(piece, []byte("\n"))
	t.out = piece
	if t.in == inWindows1252 {
		t.own = t.own[:0]
		for _, b := range piece {
			t.own = utf8.AppendRune(t.own, charmap.Windows1252.DecodeByte(b))
		}
		t.out = t.own
	}
	if t.macEnds {
		t.own = append(t.own[:0], t.out...)
		t.out = t.own
		for i, b := range t.out {
			if b == '\r' {
				t.out[i] = '\n'
			}
		}
	}
	return nil
}

// wholeRunes trims an incomplete UTF-8 sequence from the end of b.
func wholeRunes(b []byte) []byte {
	for n := 1; n < utf8.UTFMax && n < len(b); n++ {
		if last := b[len(b)-n:]; utf8.RuneStart(last[0]) {
			if !utf8.FullRune(last) {
				return b[:len(b)-n]
			}
			break
		}
	}
	return b
}

// detect chooses the encoding, given the first chunk that is not valid UTF-8.
func (t *text) detect(piece []byte) error {
	first, good, bad := -1, 0, 0
	for i := 0; i < len(piece); {
		r, size := utf8.DecodeRune(piece[i:])
		if r == utf8.RuneError && size == 1 {
			bad++
			if first < 0 {
				first = i
			}
		} else if size > 1 {
			good++
		}
		i += size
	}
	why := "is not UTF-8, unlike the rest of the file"
	if !t.sawUTF8 && bad >= good {
		odd := oddIn1252(piece)
		if odd < 0 {
			odd = signOfMacRoman(piece, t.macEnds)
		}
		if odd < 0 {
			odd = signOfShiftJIS(piece)
		}
		if odd < 0 {
			t.in = inWindows1252
			return nil
		}
		first, why = odd, "is neither UTF-8 nor Windows-1252"
	}
	t.in = passThrough
	if !t.strict {
		return nil
	}
	line := t.line + bytes.Count(piece[:first], []byte("\n"))
	word := around(piece, first)
	if len(word) == 0 {
		return &badRecord{fmt.Errorf("line %d has bytes that are no text; check the kind of the file, or save it as UTF-8", line)}
	}
	return &badRecord{fmt.Errorf("line %d: %q %s; save the file as UTF-8", line, word, why)}
}

// around returns the word that contains b[i], for an error message.
func around(b []byte, i int) []byte {
	stop := func(r rune) bool { return r < '0' && r != '-' || r == ';' }
	from := bytes.LastIndexFunc(b[max(0, i-20):i], stop) + 1 + max(0, i-20)
	to := bytes.IndexFunc(b[i:min(len(b), i+20)], stop)
	if to < 0 {
		to = min(len(b), i+20) - i
	}
	return b[from : i+to]
}

// oddIn1252 returns the offset of the first sign that b is not Windows-1252 text, or -1. The signs
// are:
//   - a control character;
//   - a symbol inside a word, or one such as ¾ next to an accented letter: these bytes are letters
//     in other code pages;
//   - words made only of accented letters, which indicate Cyrillic, Greek or Asian text.
func oddIn1252(b []byte) int {
	letter := func(c byte) bool { return c >= 'a' && c <= 'z' || c >= 0xc0 && c != 0xd7 && c != 0xf7 }
	first, accented, paired := -1, 0, 0
	for i, c := range b {
		between := i > 0 && i+1 < len(b) && letter(b[i-1]) && letter(b[i+1])
		beside := i > 0 && b[i-1] >= 0xc0 || i+1 < len(b) && b[i+1] >= 0xc0
		switch {
		case c < ' ' && (c < '\t' || c > '\r') && c != 0x1b && c != 0x1a,
			c == 0x81 || c == 0x8d || c == 0x8f || c == 0x90 || c == 0x9d,
			between && c >= 0x80 && c < 0xc0 && bytes.IndexByte(inWords, c) < 0,
			beside && bytes.IndexByte(apart, c) >= 0:
			return i
		case c >= 0xc0:
			accented++
			if first < 0 {
				first = i
			}
			if beside {
				paired++
			}
		}
	}
	if accented >= 4 && paired > accented/2 {
		return first
	}
	return -1
}

// signOfMacRoman returns the offset of the first sign that b is Mac Roman, or -1. That code page
// has its accented letters from 0x80 to 0x9f. The signs are such a byte:
//   - next to a letter, if it is ƒ ‡ ˆ or ˜ in Windows-1252, or if lines end as on a classic Mac;
//   - inside a lowercase word, if it is one of the capitals Š Œ Ž Ÿ: "JosŽ", "MŸnchen".
func signOfMacRoman(b []byte, macEnds bool) int {
	lower := func(c byte) bool { return c >= 'a' && c <= 'z' }
	for i, c := range b {
		if c < 0x80 || c > 0x9f {
			continue
		}
		before, after := b[max(i-1, 0)], b[min(i+1, len(b)-1)]
		if (isLetter(before) || isLetter(after)) && (macEnds || strings.IndexByte("\x83\x87\x88\x98", c) >= 0) ||
			(lower(before) || isLetter(before) && lower(after)) && strings.IndexByte("\x8a\x8c\x8e\x9f", c) >= 0 {
			return i
		}
	}
	return -1
}

// signOfShiftJIS returns the offset of the first Japanese word in b, or -1 if it has none or is not
// valid Shift-JIS. A word is a run of two-byte characters with no Latin letter beside it, of which
// at least two begin with a byte that is mostly punctuation in Windows-1252. Kana and the common
// kanji all do.
func signOfShiftJIS(b []byte) int {
	lead := func(c byte) bool { return c >= 0x81 && c <= 0x9f || c >= 0xe0 && c <= 0xfc }
	first := -1
	for i := 0; i < len(b); i++ {
		start, common := i, 0
		for ; i+1 < len(b) && lead(b[i]); i += 2 {
			if trail := b[i+1]; trail < 0x40 || trail == 0x7f || trail > 0xfc {
				return -1
			}
			if b[i] <= 0x9f {
				common++
			}
		}
		if first < 0 && common >= 2 && (start == 0 || !isLetter(b[start-1])) && (i == len(b) || !isLetter(b[i])) {
			first = start
		}
	}
	return first
}

// inWords lists the Windows-1252 characters from 0x80 to 0xbf that can occur between two letters: Š
// Œ Ž š œ ž Ÿ, quotes, dashes, …, ™, ©, ®, ·, ´, the no-break space and the soft hyphen.
var inWords = []byte("\x8a\x8c\x8e\x9a\x9c\x9e\x9f\x91\x92\x93\x94\x96\x97\x85\x99\xa9\xae\xb7\xb4\xa0\xad")

// apart lists the symbols that never occur next to an accented letter: ¢ £ ¤ ¥ ¦ § ¬ ¯ ± ² ³ µ ¶ ¸
// ¹ ¼ ½ ¾.
var apart = []byte("\xa2\xa3\xa4\xa5\xa6\xa7\xac\xaf\xb1\xb2\xb3\xb5\xb6\xb8\xb9\xbc\xbd\xbe")
