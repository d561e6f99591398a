package tabular

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode"
)

// A Body describes the rows of a table so far, against which its last lines are judged.
//
// Three marks set a line apart from the rows: it begins with a label, it holds the sum of a column,
// or it lacks values and follows an empty row. A line without a mark is a row, however sparse. A
// marked line near the end may begin a footer, which is skipped only if it cannot be rows.
type Body struct {
	Rows    int
	columns []column
	filled  tally
	spaced  bool // some rows have empty lines between them
}

type column struct {
	filled  int  // cells
	worded  bool // one of them is a word
	addends int  // those that are numbers other than 0
	sum     amount
}

// NewBody returns the body of a table without rows.
func NewBody(width int) *Body { return &Body{columns: make([]column, width), filled: tally{}} }

// Add adds a row that fits the table.
func (b *Body) Add(row Row) {
	b.filled[Filled(row.Fields)]++
	b.spaced = b.spaced || row.Gap && b.Rows > 0
	b.Rows++
	for i := range b.columns {
		c, value := &b.columns[i], strings.TrimSpace(row.Fields[i])
		if value == "" {
			continue
		}
		c.filled++
		c.worded = c.worded || isWord(value)
		if n := amountOf(value); n != (amount{}) {
			c.addends++
			c.sum = amount{c.sum[0] + n[0], c.sum[1] + n[1]}
		}
	}
}

const (
	// maxFooter is the number of lines that a skipped footer may have.
	maxFooter = 10
	// maxDoubted is the number of last lines in which a footer is noticed.
	maxDoubted = 100
	// minEvidence is the number of rows that show a sum, or what a row must look like.
	minEvidence = 3
)

// MayBeFooter reports whether the next n lines would be a footer if the file ended with them.
func (b *Body) MayBeFooter(first, last Row, n int) bool {
	switch marks := b.marks(first); {
	case marks == 0, n > maxDoubted, !first.Gap && n > max(b.Rows, minEvidence):
		return false
	case n == 1, marks > 1 && n <= maxFooter:
		return true
	}
	isNote := n <= maxFooter && Filled(last.Fields) <= 2 && !slices.ContainsFunc(last.Fields, isValue)
	return isNote || b.lacksValues(last) || b.marks(last) > 0
}

// IsFooter reports whether the last lines of a file cannot be rows. They follow the table's only
// empty row and have fewer values than most rows. Each is too short, or has a label or a sum.
func (b *Body) IsFooter(lines []Row) bool {
	width := len(b.columns)
	mayBeRow := func(r Row) bool {
		isSparse := Filled(r.Fields) < cmp.Or(b.filled.usual(), width)
		if !Fits(r.Fields, width) {
			return !(isSparse && isRemark(r.Fields, width)) && !IsComment(r.Fields)
		}
		return !isSparse || b.Rows < minEvidence || !b.hasLabel(r) && !b.hasSum(r)
	}
	mayBeList := width == 2 && len(lines) >= b.Rows || b.Rows == 0 && len(lines) > 1
	return lines[0].Gap && !b.spaced && !mayBeList && len(lines) <= maxFooter && !slices.ContainsFunc(lines, mayBeRow)
}

func (b *Body) marks(line Row) (n int) {
	isApart := line.Gap && b.lacksValues(line)
	fits := Fits(line.Fields, len(b.columns))
	for _, mark := range []bool{isApart, fits && b.hasLabel(line), fits && b.hasSum(line)} {
		if mark {
			n++
		}
	}
	return n
}

// lacksValues reports whether a line has fewer values than most rows, or none where all have one.
func (b *Body) lacksValues(line Row) bool {
	switch width := len(b.columns); {
	case !Fits(line.Fields, width):
		return len(line.Fields) < width || IsComment(line.Fields)
	case b.Rows == 0:
		return Filled(line.Fields) < min(width, 2) && StartsWithText(line.Fields)
	}
	for i, c := range b.columns {
		if c.filled == b.Rows && strings.TrimSpace(line.Fields[i]) == "" {
			return true
		}
	}
	return Filled(line.Fields) < b.filled.usual()
}

// hasLabel reports whether a line begins with a word for a total, or with any word below numbers or
// dates. A code such as A17 in a full row is no label.
func (b *Body) hasLabel(line Row) bool {
	i := slices.IndexFunc(line.Fields, func(f string) bool { return strings.TrimSpace(f) != "" })
	if i < 0 || b.Rows == 0 {
		return false
	}
	value := strings.Trim(line.Fields[i], " :")
	if c := b.columns[i]; c.filled > 0 && !c.worded && isWord(value) {
		return !strings.ContainsAny(value, digits) || line.Gap || b.lacksValues(line)
	}
	return slices.ContainsFunc(totals, func(word string) bool { return strings.EqualFold(word, value) })
}

var totals = []string{"total", "totals", "grand total", "sum", "summe", "gesamt", "totale", "totaal", "somme"}

// hasSum reports whether a value is the sum of its column. Whole numbers below 100 are that too
// often by chance.
func (b *Body) hasSum(line Row) bool {
	for i, c := range b.columns {
		if c.addends < minEvidence {
			continue
		}
		for reading, n := range amountOf(line.Fields[i]) {
			if math.Abs(n-c.sum[reading]) <= 1e-11*math.Abs(n) && (math.Abs(n) >= 100 || n != math.Trunc(n)) {
				return true
			}
		}
	}
	return false
}

func isWord(value string) bool {
	return strings.ContainsFunc(value, unicode.IsLetter) && kindOf(value) == text
}

// An amount is a number as read with a decimal point, and with a decimal comma.
type amount [2]float64

// amountOf returns zeros unless a field is a number. It ignores spaces and signs such as €.
func amountOf(field string) amount {
	n, sign := 0.0, 1.0
	var scale amount // 0 until the decimal mark
	for _, c := range field {
		switch {
		case '0' <= c && c <= '9':
			n, scale = 10*n+float64(c-'0'), amount{10 * scale[0], 10 * scale[1]}
		case c == '.':
			scale[0] = 1
		case c == ',':
			scale[1] = 1
		case n == 0 && (c == '-' || c == '−' || c == '('):
			sign = -1
		case c == '-', c == '/', c == ':', unicode.IsLetter(c):
			return amount{}
		}
	}
	return amount{sign * n / max(scale[0], 1), sign * n / max(scale[1], 1)}
}
