package tabular

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// maxLabels is the number of lines above a header that may outnumber the rows of its table.
const maxLabels = 10

// belowTitle returns the index of the row in which the table begins: the last one that stands out
// from a title, labels and comments above it. The error says that those lines could be rows, or
// that the sample holds two tables.
func belowTitle(rows []Row, h Hints) (start int, doubt error) {
	first := belowComments(rows, h.NoHeader)
	start = first
	for i := first + 1; i < len(rows); i++ {
		above, table := rows[first:i], rows[i:]
		if !beginsTable(above, table, h.NoHeader) {
			continue
		}

		last := above[len(above)-1].Fields
		wider := Filled(table[0].Fields) > mostFilled(above)
		isList := len(above) > maxLabels && mostFilled(above) >= usualFilled(rows[first:])
		switch {
		case !holdsTable(above, wider) && (!isList || hasHeader(table)):
			start, doubt = i, nil
			if isList || couldBeRows(above, table, h) {
				doubt = errTwoBeginnings(above, table, h.NoHeader)
			}
		case len(last) == len(table[0].Fields) && !changesKind(above, table): // the table goes on
		case isFooter(table, len(last)) && !hasNumbersBelow(table):
		default:
			return start, fmt.Errorf("line %d begins a second table, below that of line %d; keep one table in a file, or %s",
				table[0].Line, rows[start].Line, Set("HeaderLine to one of the two"))
		}
	}
	return start, doubt
}

func errTwoBeginnings(above, table []Row, noHeader bool) error {
	option := "HeaderLine"
	if !noHeader && firstRow(table) == isData {
		option += ", and NoHeader if it has no header"
	}
	return fmt.Errorf("the table could begin in line %d or in line %d; remove the lines above it, or %s",
		above[0].Line, table[0].Line, Set("%s", option))
}

// couldBeRows reports whether the lines above a table could be its header and its first rows. It
// has the last word on skipping them: the other rules only propose where a table begins.
func couldBeRows(above, table []Row, h Hints) bool {
	table = table[:footerStart(table)]
	most, usual := mostFilled(above), cmp.Or(usualFilled(body(table)), Filled(table[0].Fields))
	// With spaces after them, the separators may be the commas of a single column.
	isShort := !h.spaced && !slices.ContainsFunc(above, func(r Row) bool { return len(r.Fields) >= width(table) })
	switch {
	case most >= usual:
		return true
	case h.NoHeader:
		leading := commonKind(table, 0) // the lines begin with a text
		return !isShort && leading != number && leading != date
	case firstRow(table) == isData:
		return true
	case hasHeader(table):
		return false
	}

	// Only their empty cells tell the lines from a list whose last columns have no names.
	if table[0].Gap && (len(above) == 1 || isShort) {
		return 2*most > usual
	}
	return 2*most >= usual
}

// hasHeader reports whether the first row of a table names the values below it, beyond doubt.
func hasHeader(table []Row) bool {
	verdict := firstRow(table)
	return verdict == isHeader || verdict == isSeries
}

func usualFilled(rows []Row) int {
	t := tally{}
	for _, r := range rows {
		t[Filled(r.Fields)]++
	}
	return t.usual()
}

// belowComments returns the index of the first row that does not begin with #, or of the last one
// that does, if that is the header.
func belowComments(rows []Row, noHeader bool) int {
	i := slices.IndexFunc(rows, func(r Row) bool { return len(r.Fields) == 0 || !strings.HasPrefix(r.Fields[0], "#") })
	if i <= 0 {
		return 0
	}

	// Values such as #1001 or #fff begin rows of data.
	for k, r := range rows[:i] {
		if (k > 0 || noHeader) && !IsComment(r.Fields) && Fits(r.Fields, len(rows[i].Fields)) && firstRow(rows[i:]) != isHeader {
			if noHeader || k < i-1 || !areNames(r.Fields) {
				return 0
			}
		}
	}

	last := rows[i-1].Fields
	switch {
	case noHeader, IsComment(last) && Filled(last) == 1 && rows[i].Gap:
		return i
	case !Fits(last, len(rows[i].Fields)), Filled(last) == 1 && Filled(rows[i].Fields) > 2:
		return i
	case IsComment(last) && !slices.ContainsFunc(rows[i].Fields, isValue) && firstRow(rows[i:]) == isHeader:
		return i
	}
	return i - 1
}

// beginsTable reports whether the first row of table stands out from the rows above it.
func beginsTable(above, table []Row, noHeader bool) bool {
	head, last := table[0], above[len(above)-1]
	values, most := Filled(head.Fields), mostFilled(above)
	sameWidth := Fits(last.Fields, len(head.Fields))
	if !head.Gap && most > 2 || 2*misfits(table) >= len(table) {
		return false
	}
	if values < 2 { // a single column
		isDoubleSpaced := !slices.ContainsFunc(table, func(r Row) bool { return !r.Gap })
		isApart := head.Gap && (len(above) == 1 && !isDoubleSpaced || changesKind(above, table))
		return !noHeader && isApart && len(head.Fields) == 1 && areLabels(above) && StartsWithText(head.Fields)
	}

	if footerStart(table) == 1 { // a statement without entries
		return !noHeader && head.Gap && areNames(head.Fields) && values > 2 && areLabels(above) &&
			len(above) <= maxLabels && !hasNumbersBelow(above) && (len(above) > 1 || most == 1)
	}

	verdict := firstRow(table)
	switch {
	case noHeader || verdict == isData:
		apart := head.Gap || noHeader && !sameWidth || most == 1 && len(head.Fields) > 2
		return apart && values > most && !slices.ContainsFunc(above, startsWithValue)
	case !areNames(head.Fields):
		return verdict != isUnknown && values > most && (head.Gap || most == 1)
	case values > most:
		return head.Gap || most == 1 || isTitle(above, table)
	case !sameWidth:
		return head.Gap
	case head.Gap && (changesKind(above, table) || len(above) == 1 && areMarked(above) && !hasNumbersBelow(table)):
		return true
	}
	return areLabels(above) && (changesKind(above, table) || head.Gap && hasColon(last) && !hasColon(head))
}

// isTitle reports whether the rows directly above a header are clearly no header themselves.
func isTitle(above, table []Row) bool {
	distinct := len(above) > 1 || Filled(table[0].Fields) > 3 || areMarked(above)
	return areLabels(above) && distinct && hasNumbersBelow(table)
}

// changesKind reports whether a column of a narrow table holds numbers or dates, unlike that column
// of the labels above it.
func changesKind(above, table []Row) bool {
	for column := range table[0].Fields {
		k := commonKind(table[1:], column)
		isSame := func(r Row) bool { return r.kind(column) == k }
		if k == missing || k == text || !isSame(table[1]) || !hasFewTexts(table[1:], column) ||
			slices.ContainsFunc(above, isSame) {
			continue
		}
		if column == 0 && (table[0].Gap || areMarked(above)) || table[0].Gap && len(table) > 2 || hasColon(above[0]) {
			return true
		}
	}
	return false
}

// holdsTable reports whether rows have too much data to be a title. Above a wider table, a header
// with one row still counts as labels.
func holdsTable(rows []Row, aboveWider bool) bool {
	limit := 2
	if aboveWider {
		limit = 3
	}

	wide, numbered := 0, 0 // consecutive rows of one width
	for i, r := range rows {
		if i > 0 && len(r.Fields) != len(rows[i-1].Fields) {
			wide, numbered = 0, 0
		}
		wide, numbered = countIf(wide, Filled(r.Fields) > 2), countIf(numbered, startsWithValue(r) && Filled(r.Fields) > 1)
		if wide >= limit || numbered >= limit-1 {
			return true
		}
	}
	return false
}

// countIf extends or ends a run of n.
func countIf(n int, goesOn bool) int {
	if goesOn {
		return n + 1
	}
	return 0
}

// areLabels reports whether each row is a text, or a label with a value beside it.
func areLabels(rows []Row) bool {
	return !slices.ContainsFunc(rows, func(r Row) bool {
		return Filled(r.Fields) > 1 && (startsWithValue(r) || Filled(r.Fields[2:]) > 0)
	})
}

// areMarked reports whether one of the labels has a colon, or a number or date as its value.
func areMarked(labels []Row) bool {
	return slices.ContainsFunc(labels, func(r Row) bool {
		return hasColon(r) || r.kind(1) == number || r.kind(1) == date
	})
}

// hasColon reports whether a row is a label with a colon, and its value.
func hasColon(r Row) bool {
	ends := func(column int) bool { return strings.HasSuffix(strings.TrimSpace(r.Fields[column]), ":") }
	return Filled(r.Fields) == 2 && Filled(r.Fields[:2]) == 2 && ends(0) && !ends(1)
}

func startsWithValue(r Row) bool { return !StartsWithText(r.Fields) }

func mostFilled(rows []Row) (n int) {
	for _, r := range rows {
		n = max(n, Filled(r.Fields))
	}
	return n
}

// fullerHeader returns a row that has the names which the first one lacks, or nil.
func fullerHeader(table []Row) *Row {
	best := 0
	for i := range min(len(table), maxLabels) {
		if Filled(table[i].Fields) > Filled(table[best].Fields) {
			best = i
		}
	}
	lacks := Filled(table[0].Fields)+1 < Filled(table[best].Fields)
	if lacks && misfits(table) == 0 && areNames(table[best].Fields) && hasNumbersBelow(table[best:]) {
		return &table[best]
	}
	return nil
}
