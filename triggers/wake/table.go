package wake

import (
	"bufio"
	"encoding/csv"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/wakefs/wakefs/triggers/wake/internal/tabular"
	"github.com/wakefs/wakefs/triggers/wake/internal/xlsx"
)

// TableOptions say what [Context.EachRow] and [Context.TableToJSON] need not detect. With the zero
// value they read a file as [Context.EachCSV] does.
type TableOptions struct {
	// Separator is the character between the values of a CSV file, such as ";". A tab is "\t" or
	// "tab".
	Separator string
	// HeaderLine is the line with the column names, counting from 1 as an editor or a spreadsheet
	// does. The lines above it are skipped. With NoHeader, it is the line of the first row.
	HeaderLine int
	// NoHeader says that the first row is data. The columns are "column1", "column2" and so on.
	NoHeader bool
	// FooterRows is the number of rows to skip at the end, such as totals, up to 1,000. Empty rows
	// do not count.
	FooterRows int
	// NoFooter says that the last lines are rows, even if they look like totals or remarks.
	NoFooter bool
	// Sheet is the worksheet of a workbook. The default is the first one that is not hidden.
	Sheet string
	// OmitEmptyColumns leaves out the columns that have neither a name nor any value, as when a
	// table starts in column B, or each line ends in a separator. The others keep their names. A
	// table that has a column without a name is then read twice, also by TableColumns.
	OmitEmptyColumns bool
}

// maxFooterRows limits TableOptions.FooterRows, because that many rows are kept in memory.
const maxFooterRows = 1000

// hints checks the options.
func (o TableOptions) hints() (tabular.Hints, error) {
	h := tabular.Hints{Line: o.HeaderLine, NoHeader: o.NoHeader}
	invalid := func(format string, args ...any) (tabular.Hints, error) {
		return h, &contextError{fmt.Sprintf(format, args...), fs.ErrInvalid}
	}

	switch r, size := utf8.DecodeRuneInString(o.Separator); {
	case o.Separator == "":
	case o.Separator == "tab" || o.Separator == `\t`:
		h.Separator = '\t'
	case size == len(o.Separator) && tabular.IsSeparator(r):
		h.Separator = r
	default:
		return invalid("Separator is %q, but must be tab, or one character other than a quote or a line break", o.Separator)
	}

	switch {
	case o.HeaderLine < 0:
		return invalid("HeaderLine is %d, but lines count from 1; for a table without a header, set NoHeader", o.HeaderLine)
	case o.FooterRows < 0 || o.FooterRows > maxFooterRows:
		return invalid("FooterRows is %d, but must be 0 to %d", o.FooterRows, maxFooterRows)
	}
	return h, nil
}

// A rowReader returns the next record of a file.
type rowReader func() (tabular.Row, error)

// A record is what a rowReader has returned.
type record struct {
	tabular.Row
	err error
}

// A table reads the rows of a CSV file or a worksheet. Every record below the header that is not
// empty is either delivered, reported as malformed, or named in the log.
type table struct {
	read    rowReader
	options TableOptions
	ahead   []record                         // read, but not yet taken; none is empty
	columns []string                         // unique names of the delivered columns
	width   int                              // of a record, with the omitted columns
	unnamed []int                            // the positions of the columns without a name
	omitted []int                            // those of them that are not delivered
	logf    func(format string, args ...any) // adds to the call's log

	body     *tabular.Body // the delivered rows
	comments []int         // the line of the first comment, and of the last
	bad      error         // the error of the first skipped record
	badNum   int           // number of skipped records
	remedy   string        // for that record, or ""
}

// maxBad is the number of malformed records after which reading stops.
const maxBad = 100

// openTable is table without OmitEmptyColumns. It passes remarks about the file to logf.
func (c *Context) openTable(
	name string, o TableOptions, workbook bool, logf func(string, ...any), read func(*table) error,
) error {
	hints, err := o.hints()
	if err != nil {
		return pathErr("read", name, err)
	}

	use := func(rows rowReader, layout tabular.Layout, err error) error {
		if err != nil {
			return err
		}
		t := &table{read: rows, options: o, logf: logf}
		if err := t.begin(layout, o); err != nil {
			return err
		}
		return read(t)
	}
	return c.decode(name, func(f source, r *bufio.Reader) error {
		if m := magic(r); workbook || m == zipMagic || m == oleMagic {
			return use(openWorkbook(f, r, o.Sheet, hints))
		}
		return c.readText(r, false, func(r *bufio.Reader) error { return use(openCSV(r, hints)) })
	})
}

// begin reads through the header. If the file has no row, the table has no columns.
func (t *table) begin(layout tabular.Layout, o TableOptions) error {
	for _, note := range layout.Notes {
		t.logf("%s", note)
	}

	first, err := t.read()
	for first.Line < layout.Line && (err == nil || isMalformed(err)) {
		first, err = t.read()
	}
	isPastEnd := err == io.EOF || err == nil && layout.Width == 0 && tabular.Filled(first.Fields) == 0
	switch {
	case isPastEnd && o.HeaderLine > 0:
		return &badRecord{fmt.Errorf("it has no line %d, which HeaderLine names, or nothing from there on", o.HeaderLine)}
	case err == io.EOF:
		return nil
	case isMalformed(err):
		return &badRecord{err}
	case err != nil:
		return err
	}

	header := first.Fields
	if o.NoHeader {
		header = make([]string, len(first.Fields))
		first.Gap = false // it does not begin a footer
		t.ahead = []record{{Row: first}}
	} else if layout.Width > 0 && tabular.Fits(first.Fields, layout.Width) {
		header = first.Fields[:layout.Width]
	}
	t.columns = columnNames(header)
	t.width = len(header)
	t.body = tabular.NewBody(t.width)
	t.unnamed = blankPositions(header)
	return nil
}

// each calls f for every row.
func (t *table) each(f func(row map[string]string) error) error {
	return t.eachRecord(func(record []string) error {
		row := make(map[string]string, len(record))
		for i, v := range record {
			row[t.columns[i]] = v
		}
		return f(row)
	})
}

// eachRecord calls f with the values of every row. Empty rows, comments, a footer and malformed
// records are skipped; the latter are reported at the end.
func (t *table) eachRecord(f func(record []string) error) error {
	for t.width > 0 {
		if t.badNum >= maxBad {
			return t.skipped(", and the rest of the file")
		}

		row, err := t.take()
		switch {
		case err == io.EOF:
			return t.end()
		case isMalformed(err):
			t.reject(err, "")
		case err != nil:
			return err
		case !tabular.Fits(row.Fields, t.width):
			t.misfit(row)
		default:
			t.body.Add(row)
			if err := f(without(row.Fields[:t.width], t.omitted)); err != nil {
				return err
			}
		}
	}
	return nil
}

// take returns the next record that is neither empty nor part of a footer. Only the end of the file
// shows what is a footer, so it reads ahead.
func (t *table) take() (tabular.Row, error) {
	footerRows := t.options.FooterRows
	for gap := false; len(t.ahead) <= footerRows || t.mayBeInFooter(); {
		row, err := t.read()
		if err == io.EOF && len(t.ahead) > footerRows && !t.dropFooter() {
			break
		}
		if err != nil && !isMalformed(err) {
			return row, err
		}

		row.Gap = row.Gap || gap
		mayBeEmpty := max(len(row.Fields), t.width) > 1 || footerRows > 0 // otherwise "" is a value
		gap = err == nil && mayBeEmpty && tabular.Filled(row.Fields) == 0
		if !gap {
			t.ahead = append(t.ahead, record{row, err})
		}
	}

	next := t.ahead[0]
	t.ahead = slices.Delete(t.ahead, 0, 1)
	return next.Row, next.err
}

func (t *table) mayBeInFooter() bool {
	first, last := t.ahead[0], t.ahead[len(t.ahead)-1]
	isStated := t.options.FooterRows > 0 || t.options.NoFooter
	return !isStated && last.err == nil && t.body.MayBeFooter(first.Row, last.Row, len(t.ahead))
}

// dropFooter reports whether the records that were read ahead, which end the file, are not
// delivered. They are skipped if they cannot be rows, and are otherwise an error.
func (t *table) dropFooter() bool {
	var lines []tabular.Row
	for _, r := range t.ahead {
		lines = append(lines, r.Row)
	}

	switch first := lines[0]; {
	case t.body.IsFooter(lines):
		t.logf("the footer from line %d on is skipped", first.Line)
	case tabular.Fits(first.Fields, t.width):
		t.reject(fmt.Errorf("line %d could be a row or begin a footer", first.Line),
			"remove the footer, or "+tabular.Set("FooterRows=%d, or NoFooter=true if it is a row", len(lines)))
	default: // misfit reports it
		return false
	}
	t.ahead = nil
	return true
}

// misfit takes a record that has another width than the table.
func (t *table) misfit(row tabular.Row) {
	switch {
	case tabular.IsComment(row.Fields):
		t.comments = append(t.comments[:min(len(t.comments), 1)], row.Line)
	case (t.body.Rows > 0 || row.Gap) && len(row.Fields) < t.width && tabular.StartsWithText(row.Fields):
		t.reject(errWidth(row.Line), "if it is a footer, "+tabular.Set("FooterRows"))
	case len(row.Fields) > t.width && (t.body.Rows == 0 || row.Gap || t.width == 1):
		t.reject(errWidth(row.Line), fmt.Sprintf("the header has only %d; if that is a mistake, %s",
			t.width, tabular.Set("Separator, HeaderLine, NoHeader or FooterRows")))
	default:
		t.reject(errWidth(row.Line), "")
	}
}

func errWidth(line int) error {
	return &csv.ParseError{StartLine: line, Line: line, Column: 1, Err: csv.ErrFieldCount}
}

// reject counts a malformed record.
func (t *table) reject(err error, remedy string) {
	t.badNum++
	if t.bad == nil {
		t.bad, t.remedy = err, remedy
	}
}

// end reports what was skipped, and returns nil if no record was malformed.
func (t *table) end() error {
	switch len(t.comments) {
	case 1:
		t.logf("the comment in line %d is skipped", t.comments[0])
	case 2:
		t.logf("comments are skipped, the first in line %d and the last in line %d", t.comments[0], t.comments[1])
	}

	if t.bad != nil {
		return t.skipped("")
	}
	return nil
}

func (t *table) skipped(more string) error {
	err := t.bad
	if t.badNum > 1 {
		err = fmt.Errorf("%w (the first of %d skipped records%s)", err, t.badNum, more)
	}
	if t.remedy != "" {
		err = fmt.Errorf("%w; %s", err, t.remedy)
	}
	return &badRecord{err}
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
