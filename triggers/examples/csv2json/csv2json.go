// Converts CSV files that arrive in the folder In to JSON files in Out, keeping the folder
// structure. If a file is malformed or ambiguous, NAME.json.error explains why until the file is
// fixed.
//
//wake:on arrive,folder ${In}/**/*.{csv,CSV} !temporary
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:budget cpu=30s wall=120s memory=64MiB read=1GiB write=4GiB ops=100000
package csv2json

import (
	"errors"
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
)

// Handle converts the file that arrived.
func Handle(c *wake.Context, e wake.Event) error {
	out := path.Join(Out, strings.TrimPrefix(strings.TrimSuffix(e.Path, path.Ext(e.Path))+".json", In))
	rows, err := c.CSVToJSON(e.Path, out)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the file was removed after the event
	}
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
