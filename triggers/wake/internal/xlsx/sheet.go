package xlsx

import (
	"encoding/xml"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// A Sheet reads the rows of a worksheet.
type Sheet struct {
	in       *part
	shared   sharedStrings
	formats  []format // by style
	from1904 bool
	number   int // of the last row
}

// Sheet begins to read one of b.Sheets.
func (b *Book) Sheet(of Info) (s *Sheet, err error) {
	s = &Sheet{from1904: b.from1904}
	if b.parts[b.shared] != nil {
		if s.shared, err = b.readShared(); err != nil {
			return nil, err
		}
	}
	if b.parts[b.styles] != nil {
		if s.formats, err = b.readFormats(); err != nil {
			return nil, err
		}
	}
	s.in, err = b.open(of.part)
	return s, err
}

// A CellError reports a cell that has no usable value. The following rows can still be read.
type CellError struct {
	Row, Column int // from 1
	Problem     string
}

func (e *CellError) Error() string {
	name := ""
	for c := e.Column; c > 0; c = (c - 1) / 26 {
		name = string(rune('A'+(c-1)%26)) + name
	}
	return fmt.Sprintf("cell %s%d %s", name, e.Row, e.Problem)
}

// Next returns the next row that has a value, from column A to its last value, and its number. At
// the end it returns io.EOF.
func (s *Sheet) Next() (cells []string, number int, err error) {
	var bad error
	for column, size := 0, 0; ; {
		t, err := s.in.token()
		if err != nil {
			return nil, 0, err
		}
		if end, ok := t.(xml.EndElement); ok && end.Name.Local == "row" && (len(cells) > 0 || bad != nil) {
			return cells, s.number, bad
		}
		e, ok := t.(xml.StartElement)
		if ok && e.Name.Local == "row" {
			if n, err := strconv.Atoi(attr(&e, "r")); err == nil {
				s.number = n
			} else {
				s.number++
			}
			column = 0
		}
		if !ok || e.Name.Local != "c" {
			continue
		}
		column = columnOf(attr(&e, "r"), column+1)
		text, formula, err := s.in.text()
		if err != nil {
			return nil, 0, err
		}
		text, problem := s.value(&e, text, formula)
		size += len(text)
		if size > maxRow || column > maxColumns {
			return nil, 0, fmt.Errorf("row %d has more than %d MiB or %d columns", s.number, maxRow>>20, maxColumns)
		}
		if problem != "" && bad == nil {
			bad = &CellError{s.number, column, problem}
		}
		if text != "" {
			cells = append(cells, make([]string, max(0, column-len(cells)))...)
			cells[column-1] = text
		}
	}
}

// columnOf returns the column of a reference such as AB12, from 1, or next if it names none.
func columnOf(reference string, next int) int {
	column := 0
	for _, c := range []byte(reference) {
		c &^= 'a' - 'A'
		if c < 'A' || c > 'Z' || column > maxColumns {
			break
		}
		column = column*26 + int(c-'A') + 1
	}
	if column == 0 {
		return next
	}
	return column
}

// value converts the stored text of a cell, or says why it cannot.
func (s *Sheet) value(cell *xml.StartElement, stored string, formula bool) (text, problem string) {
	switch kind := attr(cell, "t"); {
	case kind == "str" || kind == "inlineStr":
		return unescape(stored), ""
	case stored == "" && formula:
		return "", "has a formula that was never calculated; save the file with a spreadsheet program"
	case stored == "" || kind == "e" || kind == "d": // an error such as #N/A, or a date in ISO 8601
		return stored, ""
	case kind == "b":
		return strings.ToUpper(strconv.FormatBool(isTrue(stored))), ""
	case kind == "s":
		i, err := strconv.Atoi(strings.TrimSpace(stored))
		if err != nil || i < 0 || i >= s.shared.count {
			return "", "refers to a text that the workbook lacks"
		}
		return s.shared.at(i), ""
	}
	var f format
	if style, _ := strconv.Atoi(attr(cell, "s")); style >= 0 && style < len(s.formats) { // 0 if absent
		f = s.formats[style]
	}
	return f.apply(strings.TrimSpace(stored), s.from1904), ""
}

// sharedStrings is the table of the texts that cells refer to. It is kept in blocks, so that
// growing it copies little.
type sharedStrings struct {
	blocks []*block
	count  int
}

const blockStrings = 256

type block struct {
	text string
	ends [blockStrings + 1]uint32 // string i is text[ends[i]:ends[i+1]]
}

func (t *sharedStrings) at(i int) string {
	b, k := t.blocks[i/blockStrings], i%blockStrings
	return b.text[b.ends[k]:b.ends[k+1]]
}

func (b *Book) readShared() (table sharedStrings, err error) {
	p, err := b.open(b.shared)
	if err != nil {
		return table, err
	}
	var pending []byte
	last := &block{}
	for size := 0; ; {
		t, err := p.token()
		if err == io.EOF {
			last.text = string(pending)
			return table, nil
		}
		if err != nil {
			return table, err
		}
		if e, ok := t.(xml.StartElement); !ok || e.Name.Local != "si" {
			continue
		}
		text, _, err := p.text()
		if err != nil {
			return table, err
		}
		size += len(text) + 4
		if size > maxShared {
			return table, fmt.Errorf("the workbook has more than %d MiB of distinct texts; save the sheet as CSV", maxShared>>20)
		}
		if table.count%blockStrings == 0 {
			last.text, pending = string(pending), pending[:0]
			last = &block{}
			table.blocks = append(table.blocks, last)
		}
		pending = append(pending, unescape(text)...)
		last.ends[table.count%blockStrings+1] = uint32(len(pending))
		table.count++
	}
}

// unescape decodes _xHHHH_, which stands for a character that XML cannot hold.
func unescape(s string) string {
	if !strings.Contains(s, "_x") {
		return s
	}
	const size = len("_xHHHH_")
	var out strings.Builder
	for ; s != ""; s = s[1:] {
		if len(s) >= size && s[:2] == "_x" && s[size-1] == '_' {
			if r, err := strconv.ParseUint(s[2:size-1], 16, 16); err == nil {
				out.WriteRune(rune(r))
				s = s[size-1:]
				continue
			}
		}
		out.WriteByte(s[0])
	}
	return out.String()
}
