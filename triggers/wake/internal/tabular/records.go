package tabular

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"regexp"
	"strings"
)

// A Reader reads the records of a CSV file.
type Reader struct {
	in    *csv.Reader
	lines *lineReader // the source of in
}

// NewReader returns a reader of a text that begins after skipped lines.
func NewReader(r *bufio.Reader, skipped int, separator rune, spaced bool) *Reader {
	lines := &lineReader{r: r, blank: skipped}
	in := csv.NewReader(lines)
	in.Comma, in.TrimLeadingSpace, in.FieldsPerRecord = separator, spaced, -1
	return &Reader{in, lines}
}

// Read returns the next record, or io.EOF. After a *csv.ParseError, the others can still be read.
func (r *Reader) Read() (row Row, err error) {
	above := r.lines.count
	row.Fields, err = r.in.Read()
	if bad, ok := err.(*csv.ParseError); ok {
		row.Line = bad.StartLine
		hasBareQuote := bad.Err == csv.ErrBareQuote && bad.Line == bad.StartLine
		if fields := splitLine(r.lines.line, r.in.Comma, r.in.TrimLeadingSpace); hasBareQuote && fields != nil {
			row.Fields, err = fields, nil
		}
	} else if err == nil {
		row.Line, _ = r.in.FieldPos(0)
	}
	row.Gap = row.Line > above+1
	return row, err
}

var quotedValue = regexp.MustCompile(`^"((?:[^"]|"")*)"`)

// splitLine splits a line that has quotes inside unquoted values, as in 5" pipe,2. It returns nil
// if the line is malformed in another way.
func splitLine(text []byte, comma rune, trim bool) (fields []string) {
	for rest, more := strings.TrimRight(string(text), "\r\n"), true; more; {
		if trim {
			rest = strings.TrimLeft(rest, " \t")
		}
		quoted, value := quotedValue.FindStringSubmatch(rest), ""
		if quoted != nil {
			rest = rest[len(quoted[0]):]
		}
		value, rest, more = strings.Cut(rest, string(comma))
		switch {
		case quoted != nil && value != "", strings.HasPrefix(value, `"`):
			return nil
		case quoted != nil:
			value = strings.ReplaceAll(quoted[1], `""`, `"`)
		}
		fields = append(fields, value)
	}
	return fields
}

// sampleRows reads the first records of a sample, stopping at a malformed one. skipped is the
// number of lines above the sample.
func sampleRows(sample []byte, comma rune, whole bool, skipped int, spaced bool) (rows []Row) {
	if !whole { // the last line may be truncated
		sample = sample[:bytes.LastIndexByte(sample, '\n')+1]
	}
	in := NewReader(bufio.NewReader(bytes.NewReader(sample)), skipped, comma, spaced)
	for gap := false; len(rows) < SampledRows; {
		row, err := in.Read()
		if err != nil {
			break
		}
		row.Gap = row.Gap || gap
		gap = len(row.Fields) > 1 && Filled(row.Fields) == 0
		if !gap {
			rows = append(rows, row)
		}
	}
	return rows
}

// lineReader returns at most one line per Read, so that the line in which package csv finds an
// error is available.
type lineReader struct {
	r    *bufio.Reader
	line []byte // the current line, as far as it has been read
	rest []byte // the part not yet returned by Read

	blank int // lines above r that are yet to be returned as empty ones
	count int // lines that Read has begun
}

// Read implements io.Reader.
func (l *lineReader) Read(p []byte) (int, error) {
	if l.blank > 0 { // so that package csv counts them
		l.blank--
		l.count++
		return copy(p, "\n"), nil
	}
	if len(l.rest) == 0 {
		if bytes.HasSuffix(l.line, []byte("\n")) {
			l.line = l.line[:0]
		}
		piece, err := l.r.ReadSlice('\n')
		if len(piece) == 0 {
			return 0, err
		}
		if len(l.line) == 0 {
			l.count++
		}
		l.line = append(l.line, piece...)
		l.rest = piece
	}
	n := copy(p, l.rest)
	l.rest = l.rest[n:]
	return n, nil
}
