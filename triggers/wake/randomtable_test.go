package wake_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"html"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/text/encoding/charmap"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// TestRandomTables writes tables in all forms, with titles, gaps, sparse last rows, totals and
// remarks. Each is read with exactly its rows, or refused with options that then read it exactly. A
// plain table needs none.
func TestRandomTables(t *testing.T) {
	testkit.Slow(t)
	r := testkit.Rand(t)
	const tables = 500
	refused := 0
	for range tables {
		table := newRandomTable(r)
		file := table.save(t)
		w := waketest.New(t, map[string]string{"/f": file})

		var options wake.TableOptions
		got, err := allRows(w.Context, options)
		if err != nil && !strings.Contains(err.Error(), "function's Encoding") {
			refused++
			if table.isPlain {
				t.Fatalf("%q is refused: %v", table.text, err)
			}
		}
		for advice := 0; errors.Is(err, wake.ErrFormat) && advice < 5; advice++ {
			table.follow(t, err.Error(), w.Context, &options)
			got, err = allRows(w.Context, options)
		}
		if err != nil || !slices.EqualFunc(got, table.rows, maps.Equal) {
			t.Fatalf("%q\nwith %+v has %d of %d rows: %v\n%q", table.text, options, len(got), len(table.rows), err, w.Logs())
		}
	}
	t.Logf("%d of %d tables need a TableOption", refused, tables)
}

func allRows(c *wake.Context, options wake.TableOptions) (rows []map[string]string, err error) {
	err = c.EachRow("/f", options, func(row map[string]string) error {
		rows = append(rows, row)
		return nil
	})
	return rows, err
}

// A randomTable is the lines of a file, and what a reader must make of them.
type randomTable struct {
	r     *rand.Rand
	lines [][]string // nil is an empty row
	width int
	text  string // the lines as CSV

	decimalMark string

	isWorkbook bool
	isPadded   bool // all lines have the table's width, as a spreadsheet saves them
	isPlain    bool // no option but the encoding is needed

	rows     []map[string]string
	options  wake.TableOptions // those that describe the file
	encoding string
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func (t *randomTable) oneIn(n int) bool { return t.r.IntN(n) == 0 }

func newRandomTable(r *rand.Rand) *randomTable {
	t := &randomTable{r: r, width: 1 + r.IntN(6), decimalMark: pick(r, ".", ",")}
	t.isWorkbook = t.oneIn(5)
	t.isPadded = t.isWorkbook || t.oneIn(2)
	t.isPlain = t.width > 2
	t.options.Separator = pick(r, ",", ";", "\t", "|")

	kinds := make([]string, t.width)
	for i := range kinds {
		kinds[i] = pick(r, "text", "text", "number", "date")
	}
	header := slices.Clone([]string{"name", "město", "full price", "day", "note", "code"}[:t.width])
	if t.width > 1 && t.oneIn(3) {
		kinds[t.width-1] = "remark"
		t.isPlain = t.width > 3
	}

	// Nothing tells the first row of a table of texts from a header, or a title that is as full as
	// the header and lies directly above it; see docs/KNOWN-LIMITS.md.
	hasNumbers := slices.Contains(kinds, "number") || slices.Contains(kinds, "date")
	t.options.NoHeader = hasNumbers && t.oneIn(10)
	t.isPlain = t.isPlain && !t.options.NoHeader
	if t.options.NoHeader && t.width == 1 {
		t.options.Separator = "," // 1,5 without quotes is two columns
	}
	titleLooksLikeHeader := t.options.NoHeader && (t.width == 1 || kinds[t.width-1] == "remark")
	if t.oneIn(2) && !titleLooksLikeHeader {
		t.addTitle(hasNumbers && !t.options.NoHeader)
	} else if kinds[t.width-1] == "remark" && t.oneIn(2) {
		header[t.width-1] = ""
		t.isPlain = false
	}

	t.options.HeaderLine = len(t.lines) + 1
	if t.options.NoHeader {
		header = make([]string, t.width)
	} else {
		t.lines = append(t.lines, header)
	}
	t.addRows(header, kinds)
	if t.width > 1 && t.oneIn(3) && t.addTotals(kinds) {
		return t
	}
	// A line with as many values as the rows is a row, unless it is too short.
	fullColumns := len(slices.DeleteFunc(kinds, func(kind string) bool { return kind == "remark" }))
	if (fullColumns > 1 || !t.isPadded && t.width > 1) && t.oneIn(3) {
		t.addFooter()
	}
	return t
}

func (t *randomTable) addTitle(hasNumbers bool) {
	t.lines = append(t.lines, []string{pick(t.r, "Report of May", "Members", "Přehled 2026")})
	if t.width > 2 && t.oneIn(3) {
		t.isPlain = t.isPlain && hasNumbers && t.width > 3
		t.lines = append(t.lines, []string{"Account", "CZ00 1234"}, []string{"Period", "May"})
	} else if t.width > 2 && t.oneIn(2) {
		return
	}
	t.lines = append(t.lines, nil)
}

func (t *randomTable) addRows(header, kinds []string) {
	hasGaps, rows := t.oneIn(2), pick(t.r, 3, 4, 8, 20, 45, 130)
	sparse := pick(t.r, 0, 0, 1, 3) // how many of the last rows lack values
	for i := range rows {
		isSparse := rows > 4 && i >= rows-sparse
		if hasGaps && i > 0 && t.oneIn(6) {
			t.lines = append(t.lines, nil)
			t.isPlain = t.isPlain && sparse == 0 && kinds[t.width-1] != "remark"
		}
		line, row := make([]string, t.width), map[string]string{}
		kept := t.r.IntN(max(1, t.width-1)) // never a remark, so that the row has a value
		for column, kind := range kinds {
			if !isSparse || column == kept || t.oneIn(2) {
				line[column] = t.value(kind, i)
			}
			name := header[column]
			if name == "" {
				name = fmt.Sprint("column", column+1)
			}
			row[name] = line[column]
		}
		t.lines, t.rows = append(t.lines, line), append(t.rows, row)
	}
}

func (t *randomTable) value(kind string, row int) string {
	switch {
	case kind == "number":
		return fmt.Sprint(3000+t.r.IntN(9000), pick(t.r, "", t.decimalMark+"5", t.decimalMark+"25"))
	case kind == "date":
		return fmt.Sprintf("2026-%02d-%02d", 1+t.r.IntN(12), 1+t.r.IntN(28))
	case kind == "remark" && row != 2 && !t.oneIn(4): // a workbook has no column without a value
		return ""
	}
	return pick(t.r, "Ada", "Česká pošta", "Vale, Iris", `5" pipe`, "two\nlines", "Ulm") + " " + string(rune('a'+row%26))
}

// addTotals adds a footer of the table's width, unless that would have none of the marks of one.
func (t *randomTable) addTotals(kinds []string) bool {
	line := make([]string, t.width)
	line[0] = pick(t.r, "Total", "Celkem", "Closing balance")
	isMarked := line[0] == "Total" || kinds[0] != "text"
	hasGap, hasSums := t.oneIn(2), t.oneIn(2)
	for column := 1; column < t.width; column++ {
		switch kind := kinds[column]; {
		case kind == "number" && hasSums:
			line[column] = t.sumOf(column)
			isMarked = true
		case t.oneIn(2):
			line[column] = t.value(kind, 2)
		case hasGap && kind != "remark" && !slices.ContainsFunc(t.body(), func(l []string) bool { return l != nil && l[column] == "" }):
			isMarked = true
		}
	}
	if !isMarked {
		return false
	}

	if hasGap {
		t.lines = append(t.lines, nil)
	}
	t.lines = append(t.lines, line)
	t.isPlain = false
	t.options.FooterRows = 1
	if t.oneIn(3) {
		t.lines = append(t.lines, []string{"Printed today"})
		t.options.FooterRows++
	}
	return true
}

// body returns the lines below the header.
func (t *randomTable) body() [][]string {
	if t.options.NoHeader {
		return t.lines[t.options.HeaderLine-1:]
	}
	return t.lines[t.options.HeaderLine:]
}

func (t *randomTable) sumOf(column int) string {
	sum := 0.0
	for _, line := range t.body() {
		if line != nil {
			n, _ := strconv.ParseFloat(strings.Replace(line[column], ",", ".", 1), 64) // 0 for ""
			sum += n
		}
	}
	return strings.Replace(strconv.FormatFloat(sum, 'f', 2, 64), ".", t.decimalMark, 1)
}

func (t *randomTable) addFooter() {
	hasGaps := slices.ContainsFunc(t.body(), func(l []string) bool { return l == nil })
	t.isPlain = t.isPlain && !hasGaps && !t.isPadded
	t.lines = append(t.lines, nil, []string{pick(t.r, "End of the list", "Printed today")})
	t.options.FooterRows = 1
	if t.width > 2 && t.oneIn(2) {
		t.lines = append(t.lines, []string{"Checked by", "Ada"})
		t.options.FooterRows++
	}
}

// follow sets the options that an error names, as the owner of the file would.
func (t *randomTable) follow(test *testing.T, advice string, c *wake.Context, o *wake.TableOptions) {
	if strings.Contains(advice, "function's Encoding") {
		if err := c.SetEncoding(t.encoding); err != nil {
			test.Fatal(err)
		}
	}
	if strings.Contains(advice, "Separator") {
		o.Separator = t.options.Separator
	}
	if strings.Contains(advice, "HeaderLine") {
		o.HeaderLine = t.options.HeaderLine
	}
	if strings.Contains(advice, "NoHeader") {
		o.NoHeader = t.options.NoHeader
	}
	if strings.Contains(advice, "FooterRows") {
		o.FooterRows = t.options.FooterRows
	}
	if strings.Contains(advice, "NoFooter") {
		o.NoFooter = t.options.FooterRows == 0
	}
}

func (t *randomTable) save(test *testing.T) string {
	t.text = t.asCSV()
	if t.isWorkbook {
		return t.asWorkbook(test)
	}

	text := t.text
	switch t.r.IntN(6) {
	case 0:
		return "\ufeff" + text
	case 1:
		return inUTF16("\ufeff"+text, t.oneIn(2))
	case 2:
		t.encoding = "utf-16le"
		return inUTF16(text, true)
	case 3:
		t.encoding = "windows-1250"
		text, _ = charmap.Windows1250.NewEncoder().String(text) // it has all the letters
	case 4:
		var packed bytes.Buffer
		z, _ := gzip.NewWriterLevel(&packed, gzip.NoCompression) // the level is valid
		z.Write([]byte(text))
		z.Close()
		return packed.String()
	}
	return text
}

func (t *randomTable) asCSV() string {
	end, quotesAll := pick(t.r, "\n", "\r\n", "\r"), t.oneIn(4)
	var lines []string
	for _, line := range t.lines {
		cells := slices.Clone(line)
		if t.isPadded {
			cells = append(cells, make([]string, t.width-len(cells))...)
		}
		for i, cell := range cells {
			if quotesAll && line != nil || strings.ContainsAny(cell, "\"\n"+t.options.Separator) {
				cells[i] = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
			}
		}
		lines = append(lines, strings.Join(cells, t.options.Separator))
	}
	return strings.Join(lines, end) + pick(t.r, "", end, end+end)
}

func (t *randomTable) asWorkbook(test *testing.T) string {
	var rows strings.Builder
	for _, line := range t.lines {
		rows.WriteString("<row>")
		for _, cell := range line {
			fmt.Fprintf(&rows, `<c t="str"><v>%s</v></c>`, html.EscapeString(cell))
		}
		rows.WriteString("</row>")
	}
	return workbookOf(test, rows.String(), "", "")
}
