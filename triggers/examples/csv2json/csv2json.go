// Converts CSV files that arrive in the folder In to JSON files in Out, keeping the folder
// structure. If a file is malformed or ambiguous, NAME.json.error explains why until the file is
// fixed.
//
//wake:on ready ${In}/**/*.{csv,CSV}
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:budget cpu=30s wall=120s memory=64MiB read=1GiB write=4GiB ops=100000
package csv2json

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
	In = "/inbox"
	// Where the JSON files go.
	//
	//wake:param folder
	Out = "/outbox"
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
)

// Handle converts the file that arrived.
func Handle(c *wake.Context, e wake.Event) error {
	out := path.Join(Out, strings.TrimPrefix(strings.TrimSuffix(e.Path, path.Ext(e.Path))+".json", In))
	options := wake.TableOptions{Separator: Separator, HeaderLine: HeaderLine, NoHeader: NoHeader, FooterRows: FooterRows}
	rows, err := c.TableToJSON(e.Path, out, options)
	if errors.Is(err, wake.ErrFormat) {
		// A retry would not help. Leave the reason where the sender expects the result.
		return errors.Join(c.Remove(out), c.WriteFileFrom(out+".error", []byte(err.Error()+"\n"), e.Path))
	}
	if err != nil {
		return err
	}
	c.Logf("%s: %d rows", out, rows)
	return c.RemoveAll(out + ".error")
}
