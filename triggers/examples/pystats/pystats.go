// Runs a Python script on each CSV file below In: a.csv gives a.csv.json in Out. The script,
// pystats.py, lies next to this file, and is part of the function's version. It gets the rows as
// JSON, so it need not know how the table was saved. A result stays when its table is removed or
// moved.
//
// It needs a node with Python. For a virtual environment, change the last directive to "allow run
// python3=/opt/venv/bin/python", and add "allow path /opt/venv".
//
//	wakefs function allow pystats
//
//wake:on ready ${In}/**/*.csv
//wake:on attrib ${In}/**
//wake:files pystats.py
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:allow run python3
//wake:budget cpu=5m wall=10m
package pystats

import (
	"errors"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the CSV files arrive.
	//
	//wake:param folder
	In = "/measurements"
	// Where their summaries go.
	//
	//wake:param folder
	Out = "/statistics"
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
	// The decimal mark of the numbers, for files in which 1.234 or 1,234 could mean either.
	//
	//wake:param oneof=detect,point,comma
	Decimal = "detect"
)

// badTable is the exit code with which pystats.py says that it has printed what is wrong with a
// table.
const badTable = 65

// Handle runs the script on one file.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type != wake.Arrive {
		return c.Follow(e, wake.Results{In: In, Out: Out, Of: resultsOf})
	}
	if err := c.SetEncoding(Encoding); err != nil {
		return err
	}

	out := path.Join(Out, strings.TrimPrefix(e.Path, In)+".json")
	rows := out + ".rows" // never visible, because this call removes it again
	options := wake.TableOptions{
		Separator: Separator, HeaderLine: HeaderLine, NoHeader: NoHeader, FooterRows: FooterRows, NoFooter: NoFooter,
		OmitEmptyColumns: !NoHeader, // without a header, a column may be empty in this file only
	}
	_, err := c.TableToJSON(e.Path, rows, options)
	switch {
	case errors.Is(err, wake.ErrFormat):
		c.Log(err)
		return errors.Join(c.RemoveAll(rows), c.RemoveAll(out), c.Reject(e, wake.ReasonOf(err)))
	case err != nil:
		return err
	}

	cmd := c.Command("python3", c.File("pystats.py"), e.Path, rows, out, Decimal)
	cmd.From = []string{e.Path} // whoever cannot read the table cannot read the result
	notes, err := cmd.Output()
	var exit *wake.ExitError
	if errors.As(err, &exit) && exit.Code == badTable {
		return errors.Join(c.Remove(rows), c.RemoveAll(out), c.Reject(e, string(notes)))
	}
	if err != nil {
		return err
	}
	for note := range strings.Lines(string(notes)) {
		c.Log(strings.TrimSpace(note))
	}
	return c.Remove(rows)
}

func resultsOf(source string) ([]string, error) {
	return []string{path.Join(Out, strings.TrimPrefix(source, In)+".json")}, nil
}
