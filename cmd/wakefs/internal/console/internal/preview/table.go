package preview

import (
	"encoding/csv"
	"html"
	"io"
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
	Titles  []string // lines above the header
	Header  []string
	Rows    [][]string // each as long as Header
	Numeric []bool     // by column
	// The file has more.
	MoreRows, MoreColumns bool
}

// Text decodes the start of a file as functions do, and reports whether it is text. Unless that is
// the whole file, it ends with a whole line.
func Text(head []byte, whole bool) (string, bool) {
	text, err := wake.DecodeText(head)
	for cut := 1; err != nil && !whole && cut < min(4, len(head)); cut++ { // half a character
		text, err = wake.DecodeText(head[:len(head)-cut])
	}
	isUTF16 := slices.Contains(head, 0) && !strings.ContainsFunc(text, isControl)
	if err != nil || !isUTF16 && !IsText(head) {
		text = string(head)
	}
	if end := strings.LastIndexByte(text, '\n'); !whole && end > 0 {
		text = text[:end]
	}
	return text, IsText([]byte(text))
}

func isControl(r rune) bool { return r < '\t' }

// ParseTable returns the table in a text, or nil if no separator makes one of it.
func ParseTable(text string, whole bool) *Table {
	separators := "\t;,|" // of two that fit equally well, the later is more likely part of a value
	first, rest, _ := strings.Cut(text, "\n")
	if named, ok := strings.CutPrefix(strings.Trim(first, `"`), "sep="); ok && len(named) == 1 {
		separators, text = named, rest
	}
	var best [][]string
	var bestWidth, bestCount int
	for _, separator := range separators {
		records := split(text, separator)
		if width, count := usualWidth(records); count > bestCount {
			best, bestWidth, bestCount = records, width, count
		}
	}
	if 3*bestCount <= len(best) {
		return nil
	}
	if !whole && len(best) > 2 {
		best = best[:len(best)-1] // it may end within quotes
	}
	t := &Table{MoreRows: !whole}
	t.fill(t.cutTitles(best, bestWidth))
	return t
}

// split returns the records that are not blank, or nil if the text cannot be read.
func split(text string, separator rune) (records [][]string) {
	r := csv.NewReader(strings.NewReader(text))
	r.Comma = separator
	r.FieldsPerRecord = -1
	r.LazyQuotes = true
	r.TrimLeadingSpace = separator != '\t'
	for {
		record, err := r.Read()
		if err == io.EOF {
			return records
		} else if err != nil {
			return nil
		}
		if filled(record) > 0 {
			records = append(records, record)
		}
	}
}

func filled(record []string) (n int) {
	for _, cell := range record {
		if strings.TrimSpace(cell) != "" {
			n++
		}
	}
	return n
}

// usualWidth returns the most frequent number of cells above 1, and how many records have it.
func usualWidth(records [][]string) (width, count int) {
	counts := map[int]int{}
	for _, record := range records {
		n := len(record)
		counts[n]++
		if n > 1 && counts[n] > count {
			width, count = n, counts[n]
		}
	}
	return width, count
}

// cutTitles takes the first records as titles if they have only their first cell.
func (t *Table) cutTitles(records [][]string, width int) [][]string {
	const maxTitles = 5
	for len(records) > 1 && len(t.Titles) < maxTitles {
		first := records[0]
		isPadded := width > 2 && filled(first[1:]) == 0
		if len(first) > 1 && !isPadded {
			break
		}
		t.Titles = append(t.Titles, first[0])
		records = records[1:]
	}
	return records
}

var number = regexp.MustCompile(`^[-+−(]?[$€£]?[\d.,' \x{a0}]*(e[-+]?\d+)?[%$€£)]?$`)

func (t *Table) fill(records [][]string) {
	width := len(slices.MaxFunc(records, func(a, b []string) int { return len(a) - len(b) }))
	t.MoreColumns = width > maxColumns
	width = min(width, maxColumns)
	t.Header = make([]string, width)
	copy(t.Header, records[0])
	t.Numeric = slices.Repeat([]bool{true}, width)
	weight := 0
	for _, record := range records[1:] {
		if len(t.Rows) == maxRows || weight > maxWeight {
			t.MoreRows = true
			return
		}
		row := make([]string, width)
		copy(row, record)
		for i, cell := range row {
			weight += cellWeight + len(html.EscapeString(cell))
			t.Numeric[i] = t.Numeric[i] && number.MatchString(cell)
		}
		t.Rows = append(t.Rows, row)
	}
}
