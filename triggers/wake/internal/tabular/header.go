package tabular

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// A verdict says what the first row of a table is.
type verdict uint8

const (
	isUnknown verdict = iota // as in a table of texts; it is taken for a header
	isHeader                 // it has a text above numbers
	isSeries                 // its numbers name the columns, as years do
	isData
)

// firstRow compares each value of the first row with the values below it.
func firstRow(table []Row) verdict {
	head, below := table[0], body(table)
	var names, mayName, numbers, alike, leads bool
	for column := range head.Fields {
		own, common := head.kind(column), commonKind(below, column)
		switch {
		case own == date && common == date:
			return isData
		case own == text && (common == number || common == date), own == date && common == number:
			names, mayName = names || hasFewTexts(below, column), true
		case (common == own || common == missing) && (own == number || own == date):
			numbers, leads = true, leads || column == 0
		case own == text:
			alike = alike || resembles(table, column)
		}
	}

	switch {
	case names && !leads:
		return isHeader
	case numbers && namesSeries(table):
		return isSeries
	case numbers, alike && !mayName:
		return isData
	case mayName:
		return isHeader
	}
	return isUnknown
}

// body returns the rows below the first, up to a sparse one that may begin a footer.
func body(table []Row) []Row {
	for i := 2; i < len(table); i++ {
		if table[i].Gap && Filled(table[i].Fields) < Filled(table[0].Fields) {
			return table[1:i]
		}
	}
	return table[1:]
}

// hasFewTexts reports whether the texts in a column are exceptions, such as its unit or a total.
func hasFewTexts(rows []Row, column int) bool {
	texts := 0
	for i, r := range rows {
		if r.kind(column) == text && i > 0 && i < len(rows)-1 {
			texts++
		}
	}
	return 10*texts <= len(rows)
}

// hasUnits reports whether the second row has no number, although the rows below it have.
func hasUnits(table []Row) bool {
	if len(table) < 3 || slices.ContainsFunc(table[1].Fields, isValue) {
		return false
	}
	for column, f := range table[1].Fields {
		if strings.TrimSpace(f) != "" && commonKind(table[2:], column) == number && hasFewTexts(table[1:], column) {
			return true
		}
	}
	return false
}

// resembles reports whether the first text of a column is like many below it: the same word, a code
// of the same pattern, or an address.
func resembles(table []Row, column int) bool {
	own := table[0].Fields[column]
	shape, n := pattern(own), 0
	for _, r := range table[1:] {
		repeatsHeader := slices.Equal(r.Fields, table[0].Fields)
		if column < len(r.Fields) && !repeatsHeader && pattern(r.Fields[column]) == shape {
			n++
		}
	}
	return n > 0 && 4*n >= len(table)-1 && (n > 1 || shape != own)
}

// pattern returns what the texts of one column often share.
func pattern(field string) string {
	if _, domain, ok := strings.Cut(field, "@"); ok && strings.Contains(domain, ".") {
		return "@."
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) {
			return '#'
		}
		return r
	}, field)
}

// namesSeries reports whether the numbers of the first row, unlike those of any other, are years or
// the steps of a scale.
func namesSeries(table []Row) bool {
	own := numbersOf(table[0])
	inAnyOther := func(like func([]float64) bool) bool {
		return slices.ContainsFunc(table[1:], func(r Row) bool { return like(numbersOf(r)) })
	}
	labeled := table[0].kind(0) != number
	if areYears(own) && (labeled || len(own) > 1) {
		return !inAnyOther(areYears)
	}
	return isScale(own) && (labeled || own[0] == 0) && !inAnyOther(isScale)
}

func numbersOf(r Row) (list []float64) {
	for _, f := range r.Fields {
		if n, err := strconv.ParseFloat(strings.Replace(strings.TrimSpace(f), ",", ".", 1), 64); err == nil {
			list = append(list, n)
		}
	}
	return list
}

// areYears reports whether numbers are distinct years. One number alone must be a recent year.
func areYears(list []float64) bool {
	for i, n := range list {
		if n != float64(int(n)) || n < 1900 || n > 2100 || i > 0 && n == list[i-1] {
			return false
		}
	}
	return len(list) > 1 || len(list) == 1 && list[0] > 2000 && list[0] < 2050
}

// isScale reports whether numbers ascend too regularly for chance.
func isScale(list []float64) bool {
	even := true
	for i := 1; i < len(list); i++ {
		if list[i] <= list[i-1] {
			return false
		}
		even = even && list[i]-list[i-1] == list[1]-list[0]
	}
	return len(list) > 4 || len(list) > 2 && even
}

// areNames reports whether a record could be a header: it has several values and all are texts.
func areNames(fields []string) bool {
	return Filled(fields) > 1 && !slices.ContainsFunc(fields, isValue)
}

func isValue(field string) bool { return kindOf(field) == number || kindOf(field) == date }

// hasNumbersBelow reports whether some named column contains mostly numbers or dates.
func hasNumbersBelow(table []Row) bool {
	for column, name := range table[0].Fields {
		if k := commonKind(table[1:], column); name != "" && (k == number || k == date) {
			return true
		}
	}
	return false
}

// A kind classifies a value.
type kind uint8

const (
	missing kind = iota
	text
	number
	date // or a time
	kinds
)

func (r Row) kind(column int) kind {
	if column >= len(r.Fields) {
		return missing
	}
	return kindOf(r.Fields[column])
}

// commonKind returns the most frequent kind in a column. A tie goes against text, which may be a
// unit or a remark.
func commonKind(rows []Row, column int) kind {
	var counts [kinds]int
	for _, r := range rows {
		counts[r.kind(column)]++
	}

	common, most := missing, 1
	for k := text; k < kinds; k++ {
		if counts[k] >= most {
			common, most = k, counts[k]
		}
	}
	return common
}

func kindOf(field string) kind {
	field = strings.TrimSpace(field)
	switch field {
	case "", "-", "NA", "N/A", "n/a", "#N/A", "NaN", "nan", "NULL", "null":
		return missing
	}
	if !strings.ContainsAny(field, digits) {
		return text
	}

	inner := strings.Trim(field, "+-−()%€$£¥ \u00a0")
	dots := strings.Split(inner, ".")
	_, err := strconv.ParseFloat(strings.Replace(inner, ",", ".", 1), 64)
	switch {
	case len(dots) == 3 && len(dots[1]) < 3 && strings.Trim(inner, digits+". :") == "":
		return date
	case err == nil, strings.Trim(inner, digits+".,'’ \u00a0\u202f") == "":
		return number
	case strings.IndexAny(inner, digits) == 0 && strings.ContainsAny(inner, ":-/") &&
		strings.Trim(inner, digits+".,:-/+ TZAPM") == "":
		return date
	}
	return text
}

const digits = "0123456789"
