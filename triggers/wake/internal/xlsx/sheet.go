package xlsx

import (
	"encoding/xml"
	"fmt"
	"regexp"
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
		if err != nil || i < 0 || i >= len(s.shared.ends)-1 {
			return "", "refers to a text that the workbook lacks"
		}
		return s.shared.text[s.shared.ends[i]:s.shared.ends[i+1]], ""
	}
	var f format
	if style, _ := strconv.Atoi(attr(cell, "s")); style >= 0 && style < len(s.formats) { // 0 if absent
		f = s.formats[style]
	}
	return f.apply(strings.TrimSpace(stored), s.from1904), ""
}

// sharedStrings is the table of the texts that cells refer to.
type sharedStrings struct {
	text string
	ends []uint32 // string i is text[ends[i]:ends[i+1]]
}

func (b *Book) readShared() (table sharedStrings, err error) {
	var all strings.Builder
	all.Grow(int(min(b.parts[b.shared].UncompressedSize64, maxShared))) // growing later would copy it
	table.ends = []uint32{0}
	err = b.scan(b.shared, func(p *part, e *xml.StartElement) error {
		if e.Name.Local != "si" {
			return nil
		}
		text, _, err := p.text()
		if all.Len()+len(text)+4*len(table.ends) > maxShared {
			return fmt.Errorf("the workbook has more than %d MiB of distinct texts; save the sheet as CSV", maxShared>>20)
		}
		all.WriteString(unescape(text))
		table.ends = append(table.ends, uint32(all.Len()))
		return err
	})
	table.text = all.String()
	return table, err
}

var escaped = regexp.MustCompile(`_x[[:xdigit:]]{4}_`)

// unescape decodes _xHHHH_, which stands for a character that XML cannot hold.
func unescape(s string) string {
	return escaped.ReplaceAllStringFunc(s, func(code string) string {
		r, _ := strconv.ParseUint(code[2:6], 16, 16) // the pattern allows only digits
		return string(rune(r))
	})
}
