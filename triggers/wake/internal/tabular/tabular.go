// Package tabular finds the table among the first rows of a CSV file or a worksheet: its separator,
// the title above it, and whether it has a header. A [Body] judges the last lines.
//
// [FindCSV] and [Find] return a [Layout]. Where two readings are plausible, they return an error
// that names the line, the cause and the option that decides it. They skip only rows that are
// clearly not data, and [Layout.Notes] say when they have.
package tabular

import (
	"fmt"
	"strings"
)

// SampledRows is how many rows are examined.
const SampledRows = 100

// A Row is a record of a file.
type Row struct {
	Fields []string
	Line   int
	Gap    bool // an empty line or record precedes it
}

// Hints are what the caller knows about a file. A zero field is detected.
type Hints struct {
	Separator rune
	Line      int  // where the table begins
	NoHeader  bool // its first row is data

	spaced bool // see Layout.Spaced; FindCSV sets it for each separator
}

// A Layout says how to read a table.
type Layout struct {
	Separator rune
	Spaced    bool     // spaces after a separator are not part of the value
	Line      int      // of the header, or of the first row if there is none
	Width     int      // the number of columns; 0 if the sample has no row
	Notes     []string // the decisions that the user should learn of
}

// Set completes an error with the advice to set an option. The samples have parameters with the
// names of the options.
func Set(option string, args ...any) string {
	return "set " + fmt.Sprintf(option, args...) + WhereToSet
}

// WhereToSet ends the text of Set.
const WhereToSet = " (in wake.TableOptions, or as the function's parameter)"

// Find returns the layout of a worksheet, given its first rows that are not empty, from h.Line on.
func Find(rows []Row, h Hints) (Layout, error) {
	r := read(rows, ',', h)
	return r.Layout, r.doubt
}

// A reading is how a sample parses with one separator.
type reading struct {
	Layout
	table []Row // from the header on
	sure  certainty
	doubt error // set if another row could be the header, or none
}

type certainty uint8

const (
	single    certainty = iota // every row has one field
	irregular                  // rows differ in their number of fields
	titled                     // all rows below a title have the same number of fields
	regular                    // all rows have the same number of fields
)

// read finds the table in rows.
func read(rows []Row, separator rune, h Hints) reading {
	r := reading{Layout: Layout{Separator: separator, Spaced: h.spaced, Line: max(1, h.Line)}}
	if len(rows) == 0 {
		return r
	}

	start := 0
	if h.Line == 0 {
		start, r.doubt = belowTitle(rows, h)
	}
	r.table = rows[start:]
	r.Line, r.Width = r.table[0].Line, width(r.table)
	if start > 0 {
		r.notef("the table begins in line %d; the lines above it are skipped", r.Line)
	}

	switch {
	case misfits(r.table) > 0, footerStart(r.table) < len(r.table), r.mayBeProse():
		r.sure = irregular
	case r.Width == 1:
		r.sure = single
	case start > 0:
		r.sure = titled
	default:
		r.sure = regular
	}

	switch {
	case h.Line > 0 && r.Line != h.Line:
		r.doubt = fmt.Errorf("line %d is empty, but HeaderLine says that the table begins there", h.Line)
	case h.Line == 0 && !h.NoHeader && r.doubt == nil:
		r.doubt = r.checkHeader()
	}
	return r
}

// checkHeader returns an error if the first row of the table may not be its header.
func (r *reading) checkHeader() error {
	text := strings.Join(r.table[0].Fields, string(r.Separator))
	if other := fullerHeader(r.table); other != nil {
		return fmt.Errorf("line %d: %.80q lacks column names, but line %d has them; remove one of the two lines, or %s",
			r.Line, text, other.Line, Set("HeaderLine=%d", other.Line))
	}

	if hasColon(r.table[0]) {
		return fmt.Errorf("line %d: %.80q looks like a label, not like column names; remove the labels, or %s",
			r.Line, text, Set("HeaderLine"))
	}

	switch firstRow(r.table) {
	case isData:
		return fmt.Errorf("line %d: %.80q looks like data, not like column names; add a header, or %s",
			r.Line, text, Set("NoHeader=true, or HeaderLine=%d if it is the header", r.Line))
	case isSeries:
		r.notef("the numbers in line %d are taken for column names", r.Line)
	}
	if hasUnits(r.table) {
		r.notef("line %d looks like units or a second header, but is read as a row", r.table[1].Line)
	}
	return nil
}

func (r *reading) notef(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// width returns the number of columns. Separators that end only the header add none.
func width(table []Row) int {
	head := table[0].Fields
	if len(table) > 1 {
		if n := len(table[1].Fields); n < len(head) && n > 1 && Fits(head, n) {
			return n
		}
	}
	return len(head)
}

// misfits counts the rows that have another width than the table, apart from comments and a footer.
func misfits(table []Row) (n int) {
	columns := width(table)
	for _, r := range table[:footerStart(table)] {
		if !Fits(r.Fields, columns) && !IsComment(r.Fields) {
			n++
		}
	}
	return n
}

// footerStart returns the index of the footer of a table, or its length if it has none.
func footerStart(table []Row) int {
	columns := width(table)
	for i := max(1, len(table)-maxFooter); i < len(table); i++ {
		if isFooter(table[i:], columns) {
			return i
		}
	}
	return len(table)
}

// isFooter reports whether rows are a few remarks, set apart from a table of that many columns.
func isFooter(rows []Row, columns int) bool {
	for _, r := range rows {
		if !isRemark(r.Fields, columns) {
			return false
		}
	}
	return rows[0].Gap && len(rows) <= maxFooter
}

// isRemark reports whether a record is a text, or a label with one value, that is too short for a
// table of that many columns. It is none if it may be a row with another separator.
func isRemark(record []string, columns int) bool {
	return len(record) < columns && Filled(record) <= 2 && StartsWithText(record) && !hasSeparator(record, 0)
}

// StartsWithText reports whether the first value of a record is neither a number nor a date.
func StartsWithText(record []string) bool {
	for _, f := range record {
		if k := kindOf(f); k != missing {
			return k == text
		}
	}
	return false
}

// IsComment reports whether a record begins like a comment. A value such as #1001 does not.
func IsComment(record []string) bool {
	if len(record) == 0 {
		return false
	}
	rest, ok := strings.CutPrefix(record[0], "#")
	return ok && (rest == "" || rest[0] == ' ' || rest[0] == '#')
}

// Fits reports whether a record has the given number of columns. Extra empty fields are allowed.
func Fits(record []string, columns int) bool {
	return len(record) >= columns && Filled(record[columns:]) == 0
}

// Filled counts the non-empty fields.
func Filled(fields []string) (n int) {
	for _, f := range fields {
		if strings.TrimSpace(f) != "" {
			n++
		}
	}
	return n
}

// A tally counts rows by their number of filled cells.
type tally map[int]int

// usual returns how many filled cells most rows have: the larger number in a tie, or 0 for none.
func (t tally) usual() (usual int) {
	for filled, rows := range t {
		if rows > t[usual] || rows == t[usual] && filled > usual {
			usual = filled
		}
	}
	return usual
}
