package preview

import (
	"encoding/csv"
	"errors"
	"html"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

const (
	maxRows    = 100
	maxColumns = 50
	maxWeight  = 36 << 10 // bytes of HTML
	cellWeight = len(`<td class="n">`)
)

// A Table is the beginning of a CSV or TSV file. Its cells are as the file has them.
type Table struct {
	Header  []string
	Rows    [][]string // each as long as Header
	Numeric []bool     // by column
	// The file has more.
	MoreRows, MoreColumns bool

	weight int // of the rows, in bytes of HTML
}

// Text decodes the start of a file as functions do, and reports whether it is text. Unless that is
// the whole file, it ends with a whole line.
func Text(head []byte, whole bool) (string, bool) {
	text, err := wake.DecodeText(head)
	for cut := 1; err != nil && !whole && cut < min(4, len(head)); cut++ { // half a character
		text, err = wake.DecodeText(head[:len(head)-cut])
	}
	if err != nil {
		text = string(head)
	}
	if end := strings.LastIndexByte(text, '\n'); !whole && end > 0 {
		text = text[:end]
	}
	return text, IsText([]byte(text))
}

// ParseTable returns the table in a text as a function reads it, or nil if it has only one column.
// The error is the reason why a function without options would refuse the text.
func ParseTable(text string, whole bool) (*Table, error) {
	c := wake.NewContext(oneFile{text: text}, wake.Invocation{})
	columns, err := c.TableColumns("/table", wake.TableOptions{})
	if err != nil {
		return nil, errors.New(wake.ReasonOf(err))
	}
	if len(columns) < 2 {
		return nil, nil
	}

	t := &Table{Header: columns[:min(len(columns), maxColumns)], MoreRows: !whole, MoreColumns: len(columns) > maxColumns}
	t.Numeric = slices.Repeat([]bool{true}, len(t.Header))
	err = c.EachCSV("/table", t.add)
	if err != nil && (whole || !endsWithinQuotes(text, err)) {
		return nil, errors.New(wake.ReasonOf(err))
	}
	return t, nil
}

// oneFile is a host on which every path has the same text. The readers ask it for nothing else.
type oneFile struct {
	wake.Host
	text string
}

func (f oneFile) ReadWhole(string) ([]byte, bool, error) { return []byte(f.text), true, nil }

// endsWithinQuotes reports whether the only malformed record is the last, which lacks a quote.
func endsWithinQuotes(text string, err error) bool {
	bad, ok := errors.AsType[*csv.ParseError](err)
	return ok && bad.Err == csv.ErrQuote && bad.Line > strings.Count(strings.TrimRight(text, "\n"), "\n")
}

var number = regexp.MustCompile(`^[-+−(]?[$€£]?[\d.,' \x{a0}]*(e[-+]?\d+)?[%$€£)]?$`)

func (t *Table) add(values map[string]string) error {
	if len(t.Rows) == maxRows || t.weight > maxWeight {
		t.MoreRows = true
		return nil // a later row may be malformed
	}
	row := make([]string, len(t.Header))
	for i, column := range t.Header {
		row[i] = values[column]
		t.weight += cellWeight + len(html.EscapeString(row[i]))
		t.Numeric[i] = t.Numeric[i] && number.MatchString(row[i])
	}
	t.Rows = append(t.Rows, row)
	return nil
}
