package wake

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/csv"
	"io"

	"github.com/wakefs/wakefs/triggers/wake/internal/tabular"
)

// csvRows reads the records of a CSV file.
type csvRows struct {
	in    *csv.Reader
	lines *lineReader // the source of in
}

// openCSV finds the table in a CSV file, and returns a reader of its rows.
func openCSV(r *bufio.Reader, h tabular.Hints) (rowReader, tabular.Layout, error) {
	lines := &lineReader{r: r}
	layout, err := lines.findTable(h)
	if err != nil {
		return nil, layout, err
	}

	rows := &csvRows{in: csv.NewReader(lines), lines: lines}
	rows.in.Comma, rows.in.TrimLeadingSpace = layout.Separator, layout.Spaced
	rows.in.FieldsPerRecord, rows.in.ReuseRecord = -1, true
	return rows.read, layout, nil
}

// findTable skips to the line in which the table begins.
func (l *lineReader) findTable(h tabular.Hints) (layout tabular.Layout, err error) {
	sample, whole, err := l.sample()
	if err != nil {
		return layout, err
	}
	declared, err := tabular.Declared(sample)
	if err != nil && h.Separator == 0 {
		return layout, &badRecord{err}
	}
	h.Separator = cmp.Or(h.Separator, declared)

	first := h.Line
	if declared != 0 {
		first = max(first, 2)
	}
	if first > 1 {
		if err := l.skipTo(first); err != nil {
			return layout, err
		}
		if sample, whole, err = l.sample(); err != nil {
			return layout, err
		}
	}

	layout, err = tabular.FindCSV(sample, whole, l.blank, h)
	if err != nil {
		return layout, &badRecord{err}
	}
	return layout, l.skipTo(layout.Line)
}

// sample returns the next bytes without consuming them, and whether they reach the end of the file.
func (l *lineReader) sample() (head []byte, whole bool, err error) {
	head, err = l.r.Peek(min(sampleSize, l.r.Size())) // more would hide the end of a small file
	if err == io.EOF {
		return head, true, nil
	}
	return head, false, err
}

// skipTo discards the lines above the given one, which need not be valid CSV.
func (l *lineReader) skipTo(line int) error {
	for l.blank < line-1 {
		switch _, err := l.r.ReadSlice('\n'); err {
		case nil:
			l.blank++
		case bufio.ErrBufferFull:
		case io.EOF:
			return nil
		default:
			return err
		}
	}
	return nil
}

func (t *csvRows) read() (row tabular.Row, err error) {
	above := t.lines.count
	row.Fields, err = t.in.Read()
	if err == nil {
		row.Line, _ = t.in.FieldPos(0)
	} else if tabular.BareQuote(err) {
		if fields := tabular.SplitLine(t.lines.line, t.in.Comma, t.in.TrimLeadingSpace); fields != nil {
			row.Fields, row.Line, err = fields, err.(*csv.ParseError).Line, nil
		}
	}
	row.Gap = row.Line > above+1
	return row, err
}

// lineReader returns at most one line per Read, so that the line in which package csv finds an
// error is available.
type lineReader struct {
	r    *bufio.Reader
	line []byte // the current line, as far as it has been read
	rest []byte // the part not yet returned by Read

	blank int // lines that were skipped in r, and are yet to be returned as empty ones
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
