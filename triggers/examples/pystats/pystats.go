// Runs a Python script on each CSV file below In: a.csv gives a.csv.json in Out. The script,
// pystats.py, lies next to this file, and is part of the function's version.
//
// It needs a node with Python, or with a virtual environment that has your packages:
//
//	wakefs up --allow-run python3
//	wakefs up --allow-run python3=/opt/venv/bin/python --run-path /opt/venv
//
//wake:on arrive,folder ${In}/**/*.csv !temporary
//wake:files pystats.py
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:allow run python3
package pystats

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
	In = "/measurements"
	// Where their summaries go.
	//
	//wake:param folder
	Out = "/statistics"
)

// Handle runs the script on one file.
func Handle(c *wake.Context, e wake.Event) error {
	if _, err := c.Stat(e.Path); errors.Is(err, fs.ErrNotExist) {
		return nil // it was removed in the meantime
	}
	out := path.Join(Out, strings.TrimPrefix(e.Path, In)+".json")
	cmd := c.Command("python3", c.File("pystats.py"), e.Path, out)
	cmd.From = []string{e.Path} // whoever cannot read the table cannot read the result
	return cmd.Run()
}
