// Converts CSV files that arrive in the folder In to JSON files in Out, keeping the folder
// structure. A malformed or ambiguous file is rejected, and NAME.json.error explains why until the
// file is fixed. It also converts Excel workbooks: NAME.xlsx becomes NAME.xlsx.json. It rejects
// those in the formats XLS and ODS. A result stays when its table is removed or moved, so that you
// can empty In.
//
//wake:on ready ${In}/**/*.{csv,CSV,xlsx,XLSX}
//wake:on ready ${In}/**/*.{xls,XLS,ods,ODS}
//wake:on attrib ${In}/**
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:budget cpu=2m wall=10m memory=64MiB read=1GiB write=4GiB ops=100000
package csv2json

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the CSV files arrive.
	//
	//wake:param folder
	In = "/inbox"
	// Where the JSON files go.
	//
	//wake:param folder
	Out = "/outbox"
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
	// The sheet to convert in workbooks that have several.
	//
	//wake:param
	Sheet = ""
)

// Handle converts the file that arrived.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type != wake.Arrive {
		return c.Follow(e, wake.Results{In: In, Out: Out, Of: resultsOf})
	}
	if err := c.SetEncoding(Encoding); err != nil {
		return err
	}

	if ext := strings.ToLower(path.Ext(e.Name)); ext == ".xls" || ext == ".ods" {
		return c.Reject(e, "tables in the format "+ext+" are not converted; save it as .xlsx or .csv")
	}

	out := resultOf(e.Path)
	rows, err := convert(c, e.Path, out)
	if errors.Is(err, wake.ErrFormat) {
		// A retry would not help. Leave the reason where the sender expects the result.
		stale := c.Remove(out)
		if errors.Is(stale, fs.ErrNotExist) {
			stale = nil
		}
		return errors.Join(stale, c.WriteFileFrom(out+".error", []byte(err.Error()+"\n"), e.Path),
			c.Reject(e, wake.ReasonOf(err)))
	}
	if err != nil {
		return err
	}
	c.Logf("%s: %d rows", out, rows)
	return c.RemoveAll(out + ".error")
}

func resultsOf(source string) ([]string, error) {
	if !isWorkbook(source) && !strings.EqualFold(path.Ext(source), ".csv") {
		return nil, nil
	}
	return []string{resultOf(source), resultOf(source) + ".error"}, nil
}

func resultOf(table string) string {
	stem := strings.TrimSuffix(table, path.Ext(table))
	if isWorkbook(table) {
		stem = table // it often lies beside a CSV file of the same name
	}
	return path.Join(Out, strings.TrimPrefix(stem+".json", In))
}

func isWorkbook(name string) bool { return strings.EqualFold(path.Ext(name), ".xlsx") }

func convert(c *wake.Context, name, out string) (rows int, err error) {
	options := wake.TableOptions{
		Separator: Separator, HeaderLine: HeaderLine, NoHeader: NoHeader, FooterRows: FooterRows, NoFooter: NoFooter,
		OmitEmptyColumns: !NoHeader, // without a header, a column may be empty in this file only
	}
	if isWorkbook(name) {
		options.Sheet, err = sheetOf(c, name)
		if err != nil {
			return 0, err
		}
	}
	return c.TableToJSON(name, out, options)
}

// sheetOf returns the sheet to convert: the one named Sheet, or the only one that is not empty.
func sheetOf(c *wake.Context, name string) (string, error) {
	sheets, err := c.Sheets(name)
	if err != nil || len(sheets) == 1 {
		return "", err
	}
	if Sheet != "" {
		return Sheet, nil
	}

	var filled []string
	for _, sheet := range sheets {
		columns, err := c.TableColumns(name, wake.TableOptions{Sheet: sheet})
		if err != nil && !errors.Is(err, wake.ErrFormat) {
			return "", err
		}
		if err != nil || len(columns) > 0 {
			filled = append(filled, sheet)
		}
	}

	switch len(filled) {
	case 0:
		return "", nil
	case 1:
		return filled[0], nil
	}
	return "", fmt.Errorf("%w: %s has the sheets %q; set the function's parameter Sheet to one", wake.ErrFormat, name, filled)
}
