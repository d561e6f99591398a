package wake

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/wakefs/wakefs/triggers/wake/internal/xlsx"
)

// A table reads a CSV file or a worksheet that has a header. If the first records are ambiguous,
// opening it fails with an error that says how to fix the file.
type table struct {
	read    func() (record []string, line int, err error) // the next record, and its line number
	columns []string                                      // unique names

	bad    error // the error of the first skipped record
	badNum int   // number of skipped records
}

// maxBad is the number of malformed records after which reading stops.
const maxBad = 100

// table opens a CSV file, or the first sheet of a workbook, and calls read with it.
func (c *Context) table(name string, read func(*table) error) error {
	return c.decode(name, func(f source, r *bufio.Reader) error {
		use := func(t *table, err error) error {
			if err != nil {
				return err
			}
			return read(t)
		}
		if m := magic(r); m == zipMagic || m == oleMagic {
			return use(sheetTable(f, r, ""))
		}
		return readText(r, true, func(r *bufio.Reader) error { return use(csvTable(r)) })
	})
}

// csvTable reads a CSV file through its header. It detects the separator.
func csvTable(r *bufio.Reader) (*table, error) {
	sample, err := r.Peek(bufferSize / 4)
	comma, header, ambiguity := findHeader(sample, err != nil)
	if ambiguity != nil {
		return nil, &badRecord{ambiguity}
	}
	rows := &csvRows{lines: &lineReader{r: r}}
	rows.in = csv.NewReader(rows.lines)
	rows.in.Comma, rows.in.FieldsPerRecord, rows.in.ReuseRecord = comma, -1, true
	rows.in.TrimLeadingSpace = spaced(sample, comma)
	t := &table{read: rows.read}
	return t, t.readHeader(header)
}

// readHeader reads through the header, which is in the given line. If there is none, the table has
// no columns.
func (t *table) readHeader(header int) error {
	for {
		record, line, err := t.read()
		switch {
		case err == io.EOF:
			return nil
		case isMalformed(err):
			return &badRecord{err}
		case err != nil:
			return err
		case line >= header:
			t.columns = columnNames(record)
			return nil
		}
	}
}

// each calls f for every row.
func (t *table) each(f func(row map[string]string) error) error {
	for {
		record, err := t.next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		row := make(map[string]string, len(record))
		for i, v := range record {
			row[t.columns[i]] = v
		}
		if err := f(row); err != nil {
			return err
		}
	}
}

// next returns the values of the next row, or io.EOF. They are valid until the next call. Empty
// rows and malformed records are skipped; the latter are reported in place of io.EOF.
func (t *table) next() ([]string, error) {
	for len(t.columns) > 0 {
		record, line, err := t.read()
		if err == io.EOF && t.bad != nil {
			return nil, t.skipped("")
		}
		if err == nil {
			if max(len(record), len(t.columns)) > 1 && filled(record) == 0 {
				continue
			}
			if fits(record, len(t.columns)) {
				return record[:len(t.columns)], nil
			}
			err = &csv.ParseError{StartLine: line, Line: line, Column: 1, Err: csv.ErrFieldCount}
		}
		if !isMalformed(err) {
			return nil, err
		}
		t.badNum++
		if t.bad == nil {
			t.bad = err
		}
		if t.badNum == maxBad {
			return nil, t.skipped(", and the rest of the file")
		}
	}
	return nil, io.EOF
}

// csvRows reads the records of a CSV file.
type csvRows struct {
	in    *csv.Reader
	lines *lineReader // the source of in
}

func (t *csvRows) read() (record []string, line int, err error) {
	record, err = t.in.Read()
	if bareQuote(err) {
		record = splitLine(t.lines.line, t.in.Comma, t.in.TrimLeadingSpace)
		if record != nil {
			return record, err.(*csv.ParseError).Line, nil
		}
	}
	if err == nil {
		line, _ = t.in.FieldPos(0)
	}
	return record, line, err
}

// bareQuote reports whether err is about a quote inside an unquoted value of a single-line record.
// splitLine can parse such a record.
func bareQuote(err error) bool {
	parse, ok := err.(*csv.ParseError)
	return ok && parse.Err == csv.ErrBareQuote && parse.StartLine == parse.Line
}

func (t *table) skipped(more string) error {
	if t.badNum == 1 {
		return &badRecord{t.bad}
	}
	return &badRecord{fmt.Errorf("%w (the first of %d skipped records%s)", t.bad, t.badNum, more)}
}

// lineReader returns at most one line per Read, so that the line in which package csv finds an
// error is available.
type lineReader struct {
	r    *bufio.Reader
	line []byte // the current line, as far as it has been read
	rest []byte // the part not yet returned by Read
}

// Read implements io.Reader.
func (l *lineReader) Read(p []byte) (int, error) {
	if len(l.rest) == 0 {
		if bytes.HasSuffix(l.line, []byte("\n")) {
			l.line = l.line[:0]
		}
		piece, err := l.r.ReadSlice('\n')
		if len(piece) == 0 {
			return 0, err
		}
		l.line = append(l.line, piece...)
		l.rest = piece
	}
	n := copy(p, l.rest)
	l.rest = l.rest[n:]
	return n, nil
}

// splitLine splits a line that has quotes inside unquoted values, as in 5" pipe,2. It returns nil
// if the line is malformed in another way.
func splitLine(text []byte, comma rune, trim bool) (fields []string) {
	for rest, more := strings.TrimRight(string(text), "\r\n"), true; more; {
		if trim {
			rest = strings.TrimLeft(rest, " \t")
		}
		value := ""
		if quoted, ok := strings.CutPrefix(rest, `"`); ok {
			end := 0
			for end < len(quoted) && (quoted[end] != '"' || strings.HasPrefix(quoted[end:], `""`)) {
				if quoted[end] == '"' {
					end++
				}
				end++
			}
			if end == len(quoted) {
				return nil
			}
			value, rest = strings.ReplaceAll(quoted[:end], `""`, `"`), quoted[end+1:]
			if rest != "" && !strings.HasPrefix(rest, string(comma)) {
				return nil
			}
			_, rest, more = strings.Cut(rest, string(comma))
		} else {
			value, rest, more = strings.Cut(rest, string(comma))
		}
		fields = append(fields, value)
	}
	return fields
}

// isMalformed reports whether err concerns only one record.
func isMalformed(err error) bool {
	switch err.(type) {
	case *csv.ParseError, *xlsx.CellError:
		return true
	}
	return false
}

// columnNames names unnamed columns by their position, and adds a numeric suffix to repeated names.
func columnNames(header []string) []string {
	names := make([]string, len(header))
	taken := map[string]bool{}
	for i, name := range header {
		names[i] = strings.TrimSpace(name)
		taken[names[i]] = true
	}
	seen := map[string]bool{}
	for i, name := range names {
		if name == "" {
			name = "column" + strconv.Itoa(i+1)
		}
		unique := name
		for n := 2; seen[unique] || unique != names[i] && taken[unique]; n++ {
			unique = name + "_" + strconv.Itoa(n)
		}
		seen[unique] = true
		names[i] = unique
	}
	return names
}

// separators lists the candidate separators, most common first.
const separators = ",;\t|"

// findHeader detects the separator and the header's line number in a sample from the start of a
// file. whole is set if the sample is the entire file. The error describes an ambiguity.
func findHeader(sample []byte, whole bool) (comma rune, line int, ambiguity error) {
	candidates := separators
	first, _, _ := bytes.Cut(sample, []byte("\n"))
	first = bytes.Trim(first, "\"\r")
	given := len(first) > 4 && strings.EqualFold(string(first[:4]), "sep=")
	if given {
		candidates = string(first[4:])
		if r, size := utf8.DecodeRune(first[4:]); size != len(first)-4 || r == '"' {
			return 0, 0, fmt.Errorf("line 1: %q is not a valid separator", candidates)
		}
	}
	best := layout{comma: ',', line: 1}
	var rival *layout
	for _, comma := range candidates {
		l := layOut(sample, comma, whole, given)
		switch {
		case l.sure > best.sure || l.sure == best.sure && l.sure == irregular && l.width > best.width:
			best, rival = l, nil
		case l.sure == best.sure && l.sure > irregular && !spaced(sample, best.comma):
			rival = &l
		case l.sure == best.sure && l.sure > irregular:
			best, rival = l, nil
		}
	}
	if rival != nil {
		return 0, 0, fmt.Errorf("line %d: %.80q could be separated by %q or by %q; add a line such as sep=%c above it",
			best.line, first, best.comma, rival.comma, rival.comma)
	}
	if given && best.comma == ',' {
		best.comma, _ = utf8.DecodeRuneInString(candidates)
	}
	return best.comma, best.line, best.ambiguity
}

// spaced reports whether every separator is followed by a space. In that case it is either
// punctuation in prose, or the space is part of the separator.
func spaced(sample []byte, comma rune) bool {
	return comma != '\t' && bytes.Count(sample, []byte(string(comma))) == bytes.Count(sample, []byte(string(comma)+" "))
}

// A layout describes how a sample parses with one separator.
type layout struct {
	comma     rune
	sure      certainty
	width     int   // number of fields in the first record
	line      int   // line number of the header
	ambiguity error // set if another line could be the header
}

type certainty uint8

const (
	single    certainty = iota // every row has one field
	irregular                  // rows differ in their number of fields
	titled                     // all rows below a title have the same number of fields
	regular                    // all rows have the same number of fields
)

// row is a non-empty record of the sample.
type row struct {
	fields []string
	line   int
	gap    bool // an empty line or record precedes it
}

// layOut parses the sample with comma as the separator and finds the header.
func layOut(sample []byte, comma rune, whole, given bool) layout {
	rows := sampleRows(sample, comma, whole)
	if given && len(rows) > 0 {
		rows = rows[1:] // skip the sep= line
	}
	return layOutRows(rows, comma)
}

// layOutRows finds the header: the first row, or the first below a title.
func layOutRows(rows []row, comma rune) layout {
	l := layout{comma: comma, line: 1}
	if len(rows) == 0 {
		return l
	}
	l.line, l.width = rows[0].line, len(rows[0].fields)
	start := 0
	for start < len(rows) && !sameWidth(rows[start:]) {
		start++
	}
	header := start
	for i := start + 1; i < min(len(rows), start+10); i++ {
		if filled(rows[i].fields) > filled(rows[header].fields) {
			header = i
		}
	}
	switch {
	case header > 0 && len(rows)-header > 1 && len(rows[header].fields) > 1 && areNames(rows[header].fields) &&
		isTitle(rows[:header], rows[header:]):
		l.sure, l.line = titled, rows[header].line
	case start == 0 && l.width > 1:
		l.sure = regular
		if filled(rows[0].fields)+1 < filled(rows[header].fields) && areNames(rows[header].fields) &&
			hasNumbersBelow(rows[header:]) {
			l.ambiguity = fmt.Errorf("line %d: %.80q lacks column names, but line %d has them; "+
				"remove one of the two lines",
				l.line, strings.Join(rows[0].fields, string(comma)), rows[header].line)
		}
	case start == 0:
		l.sure = single
	default:
		l.sure = irregular
		if start < 10 && len(rows)-start > 1 && len(rows[start].fields) > 1 && areNames(rows[start].fields) {
			l.ambiguity = fmt.Errorf("line %d: %.80q could be a title or an incomplete header, "+
				"because line %d has %d fields; put an empty line below a title, or name all columns",
				l.line, strings.Join(rows[0].fields, string(comma)), rows[start].line, len(rows[start].fields))
		}
	}
	return l
}

// sampledRows is how many rows are examined to find the header.
const sampledRows = 100

// sampleRows reads the first records of a sample, stopping at a malformed one.
func sampleRows(sample []byte, comma rune, whole bool) []row {
	in := csv.NewReader(bytes.NewReader(sample))
	in.Comma, in.FieldsPerRecord, in.TrimLeadingSpace = comma, -1, spaced(sample, comma)
	var rows []row
	gap := false
	for len(rows) < sampledRows {
		if rest := bytes.TrimPrefix(sample[in.InputOffset():], []byte("\r")); bytes.HasPrefix(rest, []byte("\n")) {
			gap = true
		}
		start := in.InputOffset()
		fields, err := in.Read()
		line := 0
		if bareQuote(err) {
			fields = splitLine(bytes.TrimLeft(sample[start:in.InputOffset()], "\r\n"), comma,
				in.TrimLeadingSpace)
			if fields != nil {
				line, err = err.(*csv.ParseError).Line, nil
			}
		} else if err == nil {
			line, _ = in.FieldPos(0)
		}
		// the last record may be truncated
		if err != nil || !whole && in.InputOffset() == int64(len(sample)) {
			break
		}
		if len(fields) > 1 && filled(fields) == 0 {
			gap = true
			continue
		}
		rows = append(rows, row{fields, line, gap})
		gap = false
	}
	return rows
}

// fits reports whether a record has the given number of columns. Extra empty fields are allowed.
func fits(record []string, columns int) bool {
	return len(record) >= columns && filled(record[columns:]) == 0
}

func sameWidth(rows []row) bool {
	for _, r := range rows {
		if !fits(r.fields, len(rows[0].fields)) {
			return false
		}
	}
	return true
}

// filled counts the non-empty fields.
func filled(fields []string) (n int) {
	for _, f := range fields {
		if strings.TrimSpace(f) != "" {
			n++
		}
	}
	return n
}

// areNames reports whether a record could be a header: it has several values and none is a number.
func areNames(fields []string) bool {
	for _, f := range fields {
		if isNumber(f) {
			return false
		}
	}
	return filled(fields) > 1
}

func isNumber(field string) bool {
	return strings.ContainsAny(field, "0123456789") && strings.Trim(field, "0123456789.,:-/+% €$") == ""
}

// isTitle reports whether the rows above a possible header are clearly a title: an empty line
// follows them, or each has a single value that does not look like a column name.
func isTitle(above, table []row) bool {
	if table[0].gap {
		return true
	}
	words := false
	for _, r := range above {
		if filled(r.fields) != 1 {
			return false
		}
		words = words || strings.Contains(strings.TrimSpace(strings.Join(r.fields, "")), " ")
	}
	return words || len(above[0].fields) > 2 || hasNumbersBelow(table)
}

// hasNumbersBelow reports whether some named column contains only numbers.
func hasNumbersBelow(table []row) bool {
	for column, name := range table[0].fields {
		numbers := name != ""
		for _, r := range table[1:] {
			numbers = numbers && column < len(r.fields) && isNumber(r.fields[column])
		}
		if numbers {
			return true
		}
	}
	return false
}
