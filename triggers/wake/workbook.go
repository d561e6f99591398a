package wake

import (
	"bufio"
	"errors"
	"fmt"

	"github.com/wakefs/wakefs/triggers/wake/internal/tabular"
	"github.com/wakefs/wakefs/triggers/wake/internal/xlsx"
)

// Sheets returns the names of the worksheets of an Excel workbook (.xlsx), in the order of their
// tabs and including hidden ones.
func (c *Context) Sheets(name string) (sheets []string, err error) {
	err = c.decode(name, func(f source, r *bufio.Reader) error {
		book, err := openBook(f, r)
		if err != nil {
			return err
		}
		sheets = sheetNames(book.Sheets)
		return nil
	})
	return sheets, err
}

// EachSheetRow calls each for every row of a worksheet in an Excel workbook (.xlsx). The sheet ""
// is the first one that is not hidden. The header, the rows and errors are as in [Context.EachCSV].
//
// A date is "2026-01-31", a time "14:30:00", both "2026-01-31T14:30:00", and a duration "36:00:00".
// They are exact to the millisecond, and keep what the cell's format hides, such as the time of a
// date. Other numbers are not formatted: 15 % is "0.15". A formula has the value that was saved
// with it, and a row in which it has none counts as malformed. A merged cell has its value at the
// top left.
//
// EachSheetRow streams the rows, but keeps the workbook's distinct texts in memory. It returns
// ErrFormat if they exceed 32 MiB.
//
// Numbers have 15 significant digits, and a code that is shown as 01234 is "1234" unless it is
// text. Truth values and errors are "TRUE" and "#DIV/0!". Files of openpyxl have no saved values of
// formulas. Empty rows are skipped, and hidden ones are read. The first 100 rows decide the number
// of columns. Files in .xls or .ods format and workbooks with a password are refused; LibreOffice
// converts the first two.
func (c *Context) EachSheetRow(name, sheet string, each func(row map[string]string) error) error {
	return c.table(name, TableOptions{Sheet: sheet}, true, func(t *table) error { return t.each(each) })
}

// The first bytes of an .xlsx file, and of an .xls file or a workbook with a password.
const (
	zipMagic = "PK\x03\x04"
	oleMagic = "\xd0\xcf\x11\xe0"
)

// magic returns the first four bytes of a file.
func magic(r *bufio.Reader) string {
	head, _ := r.Peek(4) // the next read returns any error again
	return string(head)
}

// openBook opens the workbook f, whose start is in r.
func openBook(f source, r *bufio.Reader) (*xlsx.Book, error) {
	if magic(r) == oleMagic {
		return nil, &badRecord{errors.New("it is an .xls file, or has a password; save it as .xlsx or CSV, without one")}
	}
	book, err := xlsx.Open(f, f.Size())
	return book, formatError(err)
}

func sheetNames(sheets []xlsx.Info) (names []string) {
	for _, s := range sheets {
		names = append(names, s.Name)
	}
	return names
}

// openWorkbook finds the table in a worksheet, and returns a reader of the sheet's rows.
func openWorkbook(f source, r *bufio.Reader, sheet string, h tabular.Hints) (_ rowReader, l tabular.Layout, err error) {
	book, err := openBook(f, r)
	if err != nil {
		return nil, l, err
	}

	var matching []xlsx.Info
	for _, s := range book.Sheets {
		if s.Name == sheet || sheet == "" && !s.Hidden {
			matching = append(matching, s)
		}
	}
	if len(matching) == 0 {
		return nil, l, &badRecord{fmt.Errorf("it has no sheet %q, only %q", sheet, sheetNames(book.Sheets))}
	}

	rows := &sheetRows{}
	if rows.sheet, err = book.Sheet(matching[0]); err == nil {
		l, err = tabular.Find(rows.sample(h.Line), h)
	}
	if len(matching) > 1 { // the first may be a cover sheet
		note := fmt.Sprintf("this is the sheet %q; to read one of %q, %s",
			matching[0].Name, sheetNames(matching[1:]), tabular.Set("Sheet"))
		l.Notes = append(l.Notes, note)
		if err != nil {
			err = fmt.Errorf("%w; %s", err, note)
		}
	}
	return rows.read, l, formatError(err)
}

// sheetRows gives the rows of a worksheet the same width, as saving it as CSV would. That is the
// width of the widest among the first rows.
type sheetRows struct {
	sheet *xlsx.Sheet
	ahead []record // read for the sample
	width int
	last  int // the number of the last row that the sheet has returned
}

func (s *sheetRows) next() record {
	cells, number, err := s.sheet.Next()
	row := tabular.Row{Fields: cells, Line: number, Gap: number > s.last+1}
	s.last = number
	return record{row, err}
}

// sample reads ahead, and returns the first rows. It discards those above the row first.
func (s *sheetRows) sample(first int) (rows []tabular.Row) {
	for size := 0; len(s.ahead) < tabular.SampledRows && (size < bufferSize || len(rows) < 2); {
		r := s.next()
		if r.Line < first && (r.err == nil || isMalformed(r.err)) {
			continue
		}
		s.ahead = append(s.ahead, r)
		if r.err != nil && !isMalformed(r.err) {
			break
		}
		rows = append(rows, r.Row)
		s.width = max(s.width, len(r.Fields))
		for _, c := range r.Fields {
			size += len(c) + 1
		}
	}
	for i := range rows {
		rows[i].Fields = s.widen(rows[i].Fields)
	}
	return rows
}

func (s *sheetRows) widen(cells []string) []string {
	return append(cells, make([]string, max(0, s.width-len(cells)))...)
}

func (s *sheetRows) read() (tabular.Row, error) {
	if len(s.ahead) == 0 {
		s.ahead = append(s.ahead, s.next())
	}
	r := s.ahead[0]
	s.ahead = s.ahead[1:]
	r.Fields = s.widen(r.Fields)
	if r.err == nil && !tabular.Fits(r.Fields, s.width) {
		r.err = &xlsx.CellError{Row: r.Line, Column: len(r.Fields), Problem: "is in a column without a name; give it one in the header"}
	}
	return r.Row, formatError(r.err)
}
