// Converts CSV files that arrive in the folder In to Parquet files in Out, keeping the folder
// structure. A column has integers or floats only if one way of printing them gives back each of
// its cells, so 007, 1,5 and long IDs stay text. Empty cells become null. A malformed or ambiguous
// file is rejected, and NAME.parquet.error explains why until the file is fixed.
//
// It is compiled: installing it needs Go, and running it `wakefs function allow csv2parquet`.
//
//wake:compiled
//wake:on ready ${In}/**/*.{csv,CSV}
//wake:on attrib ${In}/**
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:budget cpu=5m wall=10m memory=256MiB read=4GiB write=4GiB ops=100000
package csv2parquet

import (
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/parquet-go/parquet-go"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the CSV files arrive.
	//
	//wake:param folder
	In = "/inbox"
	// Where the Parquet files go.
	//
	//wake:param folder
	Out = "/parquet"
	// The encoding of CSV files without a byte order mark, such as windows-1252 or shift_jis.
	//
	//wake:param encoding
	Encoding = "utf-8"
	// The character between the values, such as ; or tab. It is detected if this is empty.
	//
	//wake:param
	Separator = ""
	// The line with the column names, counting from 1. It is detected if this is 0.
	//
	//wake:param
	HeaderLine = 0
	// Whether the files begin with data. Their columns are then column1, column2 and so on.
	//
	//wake:param
	NoHeader = false
	// How many rows to skip at the end of a file, such as totals.
	//
	//wake:param
	FooterRows = 0
	// Whether the last lines are rows, even if they look like totals or remarks.
	//
	//wake:param
	NoFooter = false
)

// These bound the memory: the writer holds one row group, and a page of each column.
const (
	groupBytes = 16 << 20
	pageBytes  = 16 << 10
	maxColumns = 1000
)

// Handle converts the file that arrived.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type != wake.Arrive {
		return c.Follow(e, wake.Results{In: In, Out: Out, Of: resultsOf})
	}
	if err := c.SetEncoding(Encoding); err != nil {
		return err
	}

	out := resultOf(e.Path)
	options := wake.TableOptions{
		Separator: Separator, HeaderLine: HeaderLine, NoHeader: NoHeader, FooterRows: FooterRows, NoFooter: NoFooter,
		OmitEmptyColumns: !NoHeader, // without a header, a column may be empty in this file only
	}
	t := &table{c: c, path: e.Path, options: options}

	err := t.survey()
	if errors.Is(err, wake.ErrFormat) {
		// A retry would not help. Leave the reason where the sender expects the result.
		return errors.Join(c.RemoveAll(out), c.WriteFileFrom(out+".error", []byte(err.Error()+"\n"), e.Path),
			c.Reject(e, wake.ReasonOf(err)))
	}
	if err != nil {
		return err
	}

	w, err := c.CreateFrom(out, e.Path)
	if err != nil {
		return err
	}
	if err := errors.Join(t.write(w), w.Close()); err != nil {
		return err
	}
	c.Logf("%s: %d rows", out, t.rows)
	return c.RemoveAll(out + ".error")
}

func resultsOf(source string) ([]string, error) {
	if !strings.EqualFold(path.Ext(source), ".csv") {
		return nil, nil
	}
	return []string{resultOf(source), resultOf(source) + ".error"}, nil
}

func resultOf(table string) string {
	return path.Join(Out, strings.TrimPrefix(strings.TrimSuffix(table, path.Ext(table))+".parquet", In))
}

// A table is a CSV file. It is read twice: for the types of its columns, and for their values.
type table struct {
	c       *wake.Context
	path    string
	options wake.TableOptions
	columns []column
	rows    int
}

// survey finds the columns and their types.
func (t *table) survey() error {
	names, err := t.c.TableColumns(t.path, t.options)
	if err != nil {
		return err
	}
	if len(names) == 0 || len(names) > maxColumns {
		return fmt.Errorf("%s: %w: it has %d columns, but must have 1 to %d", t.path, wake.ErrFormat, len(names), maxColumns)
	}
	for _, name := range names {
		t.columns = append(t.columns, column{name: name})
	}

	return t.c.EachRow(t.path, t.options, func(row map[string]string) error {
		for i := range t.columns {
			t.columns[i].see(row[t.columns[i].name])
		}
		t.rows++
		return nil
	})
}

// write writes the rows as a Parquet file.
func (t *table) write(out io.Writer) error {
	w := parquet.NewWriter(out, t.schema(), parquet.Compression(&parquet.Snappy), parquet.PageBufferSize(pageBytes),
		parquet.DataPageStatistics(false)) // they would repeat two cells in each page
	values := make(parquet.Row, len(t.columns))
	held := 0 // bytes in the current row group, before compression

	err := t.c.EachRow(t.path, t.options, func(row map[string]string) error {
		for i, col := range t.columns {
			cell := row[col.name]
			if cell == "" {
				values[i] = parquet.NullValue().Level(0, 0, i)
			} else {
				values[i] = col.value(cell).Level(0, 1, i)
			}
			held += len(cell) + 8
		}
		if _, err := w.WriteRows([]parquet.Row{values}); err != nil || held < groupBytes {
			return err
		}
		held = 0
		return w.Flush()
	})
	if err != nil {
		return err
	}
	return w.Close()
}

func (t *table) schema() *parquet.Schema {
	root := orderedGroup{Group: parquet.Group{}}
	for _, col := range t.columns {
		node := parquet.Optional(col.node())
		root.Group[col.name] = node
		root.fields = append(root.fields, parquet.Group{col.name: node}.Fields()...)
	}
	return parquet.NewSchema("table", root)
}

// An orderedGroup keeps the order of its fields, which a parquet.Group sorts by name.
type orderedGroup struct {
	parquet.Group
	fields []parquet.Field
}

func (g orderedGroup) Fields() []parquet.Field { return g.fields }

// A column knows the formats that give back all of its cells so far.
type column struct {
	name    string
	filled  bool     // some cell is not empty
	formats []format // the best first; none for text
}

// see keeps the formats that give back a cell.
func (c *column) see(cell string) {
	if cell == "" {
		return
	}
	if !c.filled {
		_, decimals, _ := strings.Cut(cell, ".")
		c.filled, c.formats = true, []format{integer, shortest, withPoint, format(len(decimals))}
	}
	c.formats = slices.DeleteFunc(c.formats, func(f format) bool { return !f.givesBack(cell) })
}

func (c *column) node() parquet.Node {
	switch {
	case len(c.formats) == 0:
		return parquet.String()
	case c.formats[0] == integer:
		return parquet.Int(64)
	}
	return parquet.Leaf(parquet.DoubleType)
}

// value converts a cell that the column has seen, so parsing cannot fail.
func (c *column) value(cell string) parquet.Value {
	switch {
	case len(c.formats) == 0:
		return parquet.ByteArrayValue([]byte(cell))
	case c.formats[0] == integer:
		n, _ := strconv.ParseInt(cell, 10, 64)
		return parquet.Int64Value(n)
	}
	x, _ := strconv.ParseFloat(cell, 64)
	return parquet.DoubleValue(x)
}

// A format is a way to print numbers: one of these, or a fixed number of decimals, as in 9.50.
type format int

const (
	integer   format = -1 - iota // 2
	shortest                     // 2 and 2.5
	withPoint                    // 2.0 and 2.5
)

// maxFloat keeps long IDs from becoming floats where they happen to be round.
const maxFloat = 1e15

// givesBack reports whether a cell is a number that prints as that cell.
func (f format) givesBack(cell string) bool {
	if f == integer {
		n, err := strconv.ParseInt(cell, 10, 64)
		return err == nil && strconv.FormatInt(n, 10) == cell
	}

	x, err := strconv.ParseFloat(cell, 64)
	if err != nil || math.IsNaN(x) || math.Abs(x) >= maxFloat {
		return false
	}
	text := strconv.FormatFloat(x, 'f', max(int(f), -1), 64)
	if f == withPoint && !strings.Contains(text, ".") {
		text += ".0"
	}
	return text == cell
}
