// Runs a Python script on each CSV file in /measurements: /measurements/a.csv gives
// /statistics/a.csv.json. The script lies next to this file and has its name: copy both pystats.go
// and pystats.py to /triggers. It is not part of the function's versions, so a rollback leaves it.
//
// It needs a node with Python, or with a virtual environment that has your packages:
//
//	wakefs up --allow-run python3
//	wakefs up --allow-run python3=/opt/venv/bin/python --run-path /opt/venv
//
//wake:on arrive,folder /measurements/**/*.csv !temporary
//wake:allow run python3
package pystats

import (
	"errors"
	"io/fs"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Handle runs the script on one file.
func Handle(c *wake.Context, e wake.Event) error {
	if _, err := c.Stat(e.Path); errors.Is(err, fs.ErrNotExist) {
		return nil // it was removed in the meantime
	}
	// The function lab.stats is /triggers/lab/stats.go.
	script := "/triggers/" + strings.ReplaceAll(c.Trigger(), ".", "/") + ".py"
	out := "/statistics/" + strings.TrimPrefix(e.Path, "/measurements/") + ".json"
	cmd := c.Command("python3", script, e.Path, out)
	cmd.From = []string{e.Path} // whoever cannot read the table cannot read the result
	return cmd.Run()
}
