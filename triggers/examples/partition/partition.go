// Converts JSON Lines to CSV tables partitioned by day. Each line of NAME.jsonl below In goes to
// date=YYYY-MM-DD/NAME.csv in Out, according to its time. The columns are all the fields that occur
// in the file. Lines that are not JSON objects go to rejected/NAME.jsonl in Out. A file that
// arrives again replaces its earlier output, which stays when the file is removed or moved.
//
//wake:on ready ${In}/**/*.{jsonl,JSONL} !${Out}/rejected/**
//wake:on attrib ${In}/**
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:budget cpu=120s wall=300s memory=512MiB read=256MiB write=1GiB ops=1000000
package partition

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the JSON Lines files arrive.
	//
	//wake:param folder
	In = "/events"
	// Where the tables go.
	//
	//wake:param folder
	Out = "/tables"
	// The field that holds a line's time, which begins with YYYY-MM-DD.
	//
	//wake:param
	Field = "time"
	// The encoding of files without a byte order mark, such as windows-1252 or shift_jis.
	//
	//wake:param encoding
	Encoding = "utf-8"
)

// Handle writes the tables for the file that arrived.
func Handle(c *wake.Context, e wake.Event) error {
	if err := c.SetEncoding(Encoding); err != nil {
		return err
	}
	if e.Type != wake.Arrive {
		return c.Follow(e, wake.Results{In: In, Out: Out, Of: func(source string) ([]string, error) { return resultsOf(c, source) }})
	}

	// Usually the first lines have all columns, and one pass is enough.
	t := &tables{c: c, source: e.Path, name: nameOf(e.Path)}
	for {
		err := t.convert()
		if errors.Is(err, wake.ErrFormat) {
			c.Log(err)
			return errors.Join(dropOld(c, t.name), c.Reject(e, wake.ReasonOf(err)))
		}
		if err != nil {
			return err
		}
		if !t.isOutdated {
			break
		}
	}

	c.Logf("%s: %d days, %d lines rejected", e.Path, len(t.days), t.rejected)
	if t.rejected == 0 || len(t.days) > 0 {
		return nil
	}
	return c.Reject(e, "none of its lines is a JSON object in UTF-8")
}

const (
	// A block ends with this many lines, or bytes.
	blockLines = 256
	blockBytes = 256 << 10
	// maxPending is how many bytes of lines are converted before their results are written.
	maxPending = 2 << 20
)

// tables converts one file. Its memory does not grow with the number of lines.
//
// A script pays most for its calls, and least for loops without maps, which run as bytecode. So
// each step takes a whole block of lines.
type tables struct {
	c            *wake.Context
	source, name string
	columns      []string // sorted

	days       map[string]*output
	others     *output // the rejected lines
	rejected   int
	pending    int  // bytes
	isOutdated bool // a column has appeared after the first rows, so the pass only collects columns
}

// convert makes one pass over the file, and replaces all earlier results.
func (t *tables) convert() error {
	t.days, t.others = map[string]*output{}, newOutput(path.Join(Out, "rejected", t.name+".jsonl"))
	t.rejected, t.pending, t.isOutdated = 0, 0, false
	if err := dropOld(t.c, t.name); err != nil {
		return err
	}

	b := &block{}
	err := t.c.EachLine(t.source, func(line string) error {
		b.lines = append(b.lines, line)
		b.size += len(line)
		if len(b.lines) < blockLines && b.size < blockBytes {
			return nil
		}
		return t.take(b)
	})
	if err != nil {
		return err
	}
	if err := t.take(b); err != nil || t.isOutdated {
		return err
	}
	return t.flush()
}

// take converts a block, and empties it.
func (t *tables) take(b *block) error {
	defer b.reset()
	b.check()
	b.split()
	b.unescape()
	if !b.findColumns(t.columns) {
		t.columns = b.withNewColumns(t.columns)
		b.findColumns(t.columns)
		t.isOutdated = len(t.days) > 0
	}
	if t.isOutdated {
		return nil
	}

	for _, line := range b.others {
		t.others.next.WriteString(line + "\n")
	}
	t.rejected += len(b.others)

	width := len(t.columns)
	cells, timestamps := b.cells(width)
	for row, timestamp := range timestamps {
		table := t.days[timestamp[:min(len(timestamp), len("2006-01-02"))]]
		if table == nil {
			table = t.tableOf(day(timestamp))
		}
		_ = table.rows.Write(cells[row*width : (row+1)*width]) // a bytes.Buffer does not fail
	}

	t.pending += b.size + len(cells)
	if t.pending < maxPending {
		return nil
	}
	return t.flush()
}

func (t *tables) tableOf(day string) *output {
	if t.days[day] == nil {
		table := newOutput(path.Join(Out, "date="+day, t.name+".csv"))
		_ = table.rows.Write(t.columns)
		t.days[strings.Clone(day)] = table
	}
	return t.days[day]
}

func (t *tables) flush() error {
	t.pending = 0
	for _, table := range t.days {
		if err := table.flush(t.c, t.source); err != nil {
			return err
		}
	}
	return t.others.flush(t.c, t.source)
}

// An output is a result and its next bytes. It is open only while they are written, because a call
// may have few open files.
type output struct {
	file      string
	next      *bytes.Buffer
	rows      *csv.Writer // writes to next
	isCreated bool
}

func newOutput(file string) *output {
	next := new(bytes.Buffer)
	return &output{file: file, next: next, rows: csv.NewWriter(next)}
}

func (o *output) flush(c *wake.Context, source string) error {
	o.rows.Flush()
	data := o.next.Bytes()
	if len(data) == 0 {
		return nil
	}
	*o.next = bytes.Buffer{} // Reset would keep the memory
	if !o.isCreated {
		o.isCreated = true
		return c.WriteFileFrom(o.file, data, source)
	}

	f, err := c.Append(o.file)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// A block is some lines of the file, and their fields.
type block struct {
	lines   []string
	size    int      // bytes
	objects []string // the lines that are JSON objects
	others  []string // the other lines, unless they are blank
	fields  []field  // of all objects
	escaped []int    // the fields that have a backslash
}

// A field is a member of an object. Strings have lost their quotes, and nested values remain JSON.
type field struct {
	name, value string
	isString    bool
	row, column int
}

func (b *block) reset() {
	*b = block{lines: b.lines[:0], objects: b.objects[:0], fields: b.fields[:0], escaped: b.escaped[:0]}
}

// check sorts the lines into objects and others.
func (b *block) check() {
	for _, line := range b.lines {
		text := strings.TrimSpace(line)
		switch {
		case text == "":
		case text[0] == '{' && json.Valid([]byte(line)):
			b.objects = append(b.objects, text)
		default:
			b.others = append(b.others, line)
		}
	}
}

// split finds the fields of the objects, which are valid JSON.
func (b *block) split() {
	for row, line := range b.objects {
		hasEscapes := strings.IndexByte(line, '\\') >= 0
		for start := strings.IndexByte(line, '"'); start >= 0; start = strings.IndexByte(line, '"') {
			end := endOfString(line, start)
			f := field{name: line[start+1 : end], row: row}

			start = end + 1
			for line[start] <= ' ' || line[start] == ':' {
				start++
			}
			if line[start] == '"' {
				end = endOfString(line, start)
				f.value, f.isString = line[start+1:end], true
			} else {
				end = endOfValue(line, start)
				if line[start] != 'n' { // null
					f.value = line[start : end+1]
				}
			}

			if hasEscapes && strings.IndexByte(line[:end], '\\') >= 0 {
				b.escaped = append(b.escaped, len(b.fields))
			}
			b.fields = append(b.fields, f)
			line = line[end+1:]
		}
	}
}

// endOfString returns the index of the quote that ends a string.
func endOfString(line string, start int) int {
	for i := start + 1; ; i++ {
		i += strings.IndexByte(line[i:], '"')
		backslashes := 0
		for line[i-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return i
		}
	}
}

// endOfValue returns the index of the last byte of a field's value.
func endOfValue(line string, start int) int {
	depth := 0
	for i := start; ; i++ {
		switch c := line[i]; {
		case depth == 0 && (c == ',' || c == '}' || c <= ' '):
			return i - 1
		case c == '"':
			i = endOfString(line, i)
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		}
	}
}

// unescape resolves the backslashes in names and strings.
func (b *block) unescape() {
	for _, i := range b.escaped {
		f := &b.fields[i]
		if strings.IndexByte(f.name, '\\') >= 0 {
			_ = json.Unmarshal([]byte(`"`+f.name+`"`), &f.name) // the line is valid
		}
		if f.isString {
			_ = json.Unmarshal([]byte(`"`+f.value+`"`), &f.value)
		}
	}
}

// findColumns reports whether each field has one of the sorted columns.
func (b *block) findColumns(columns []string) bool {
	for i := range b.fields {
		f := &b.fields[i]
		low, high := 0, len(columns)
		for f.column = -1; f.column < 0; {
			if low == high {
				return false
			}
			middle := (low + high) / 2
			switch order := strings.Compare(columns[middle], f.name); {
			case order < 0:
				low = middle + 1
			case order > 0:
				high = middle
			default:
				f.column = middle
			}
		}
	}
	return true
}

// withNewColumns returns the sorted columns with the names of all fields.
func (b *block) withNewColumns(columns []string) []string {
	for _, f := range b.fields {
		columns = append(columns, strings.Clone(f.name))
	}
	sort.Strings(columns)
	return slices.Compact(columns)
}

// cells returns the values by row and column, and each row's value of Field.
func (b *block) cells(width int) (cells, timestamps []string) {
	cells, timestamps = make([]string, len(b.objects)*width), make([]string, len(b.objects))
	for i := range b.fields {
		f := &b.fields[i]
		cells[f.row*width+f.column] = f.value
		if f.name == Field {
			timestamps[f.row] = f.value
		}
	}
	return cells, timestamps
}

// resultsOf returns the paths that a file's results may have.
func resultsOf(c *wake.Context, source string) ([]string, error) {
	if !strings.EqualFold(path.Ext(source), ".jsonl") {
		return nil, nil
	}

	results := []string{path.Join(Out, "rejected", nameOf(source)+".jsonl")}
	days, err := c.ReadDir(Out)
	for _, day := range days {
		if strings.HasPrefix(day.Name(), "date=") {
			results = append(results, path.Join(Out, day.Name(), nameOf(source)+".csv"))
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return results, err
}

func nameOf(source string) string {
	return strings.TrimSuffix(strings.TrimPrefix(source, strings.TrimSuffix(In, "/")+"/"), path.Ext(source))
}

// day returns the date at the start of a timestamp, or "unknown".
func day(s string) string {
	if len(s) < 10 {
		return "unknown"
	}
	if _, err := time.Parse("2006-01-02", s[:10]); err != nil {
		return "unknown"
	}
	return s[:10]
}

// dropOld removes the output of an earlier version of the file.
func dropOld(c *wake.Context, name string) error {
	parts, err := c.ReadDir(Out)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	old := []string{path.Join(Out, "rejected", name+".jsonl")}
	for _, part := range parts {
		if part.IsDir() && strings.HasPrefix(part.Name(), "date=") { // Out may hold other files too
			old = append(old, path.Join(Out, part.Name(), name+".csv"))
		}
	}
	for _, file := range old {
		if err := c.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
