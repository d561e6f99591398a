// Counts the lines, warnings and errors of the log files below In by hour, in UTC.
// YYYY-MM-DD/HH.csv in Out has one row for each log.
//
// A rotated log has several parts, each with its own row. A part is identified by its first line,
// so it is counted only once as it grows, is renamed to app.log.1 or app-2026-01-02.log, is copied,
// or is compressed to app.log.2.gz. Only users who can read all logs of an hour can read its table.
// The rows of a log stay when it is removed, and follow it when it or its folder is renamed.
//
// The rule has arrive instead of ready, because the log of a program that was killed counts too.
// A longer log replaces its row, and the directive overwrite spares the runs that would check that.
//
//wake:on arrive,folder ${In}/**/*.log{,.[0-9]*,-[0-9]*,.gz} !${In}/**/*.{bz2,xz,zst} !temporary
//wake:on attrib ${In}/**
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:overwrite ${Out}
//wake:budget cpu=300s wall=600s memory=64MiB read=4GiB write=64MiB ops=100000
//wake:concurrency 4
package logrollup

import (
	"bytes"
	"crypto/sha256"
	"encoding/csv"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the log files arrive.
	//
	//wake:param folder
	In = "/logs"
	// Where the hourly tables go.
	//
	//wake:param folder
	Out = "/rollup"
	// The encoding of logs without a byte order mark, such as windows-1252 or shift_jis.
	//
	//wake:param encoding
	Encoding = "utf-8"
)

var header = []string{"log", "lines", "warnings", "errors", "part"}

// count holds the totals of one part of a log for one hour.
type count struct{ lines, warnings, errors int }

// Handle counts the lines of the log that arrived.
func Handle(c *wake.Context, e wake.Event) error {
	if err := c.SetEncoding(Encoding); err != nil {
		return err
	}
	if e.Type == wake.Attrib {
		return c.Follow(e, wake.Results{In: In, Out: Out, Of: func(source string) ([]string, error) { return tablesOf(c, source) }})
	}

	hours, first, err := countLines(c, e.Path)
	if errors.Is(err, wake.ErrFormat) {
		return c.Reject(e, "it is not counted, because it cannot be unpacked or decoded: "+wake.ReasonOf(err))
	}
	if err != nil {
		return err
	}
	log := logOf(e.Path)
	// A folder may have been moved several times since its logs were counted.
	isSame := func(other string) bool {
		return other == log || e.OldPath != "" && (other == logOf(e.OldPath) || !c.Exists(path.Join(In, path.Dir(other))))
	}
	part := fmt.Sprintf("%x", sha256.Sum256([]byte(first)))[:12]
	for hour, n := range hours {
		row := []string{log, strconv.Itoa(n.lines), strconv.Itoa(n.warnings), strconv.Itoa(n.errors), part}
		if err := replace(c, path.Join(Out, hour+".csv"), row, e.Path, isSame); err != nil {
			return err
		}
	}
	c.Logf("%s: %d hours", e.Path, len(hours))
	return nil
}

// tablesOf returns the tables of the hours that a log has now.
func tablesOf(c *wake.Context, source string) (tables []string, err error) {
	if !logName.MatchString(source) || unreadable.MatchString(source) {
		return nil, nil
	}

	hours, _, err := countLines(c, source)
	if errors.Is(err, wake.ErrFormat) {
		return nil, nil
	}
	for hour := range hours {
		tables = append(tables, path.Join(Out, hour+".csv"))
	}
	return tables, err
}

// These repeat the rule, for the files in a folder that has been made private.
var (
	logName    = regexp.MustCompile(`\.log(\.gz|[.-]\d[^/]*)?$`)
	unreadable = regexp.MustCompile(`\.(bz2|xz|zst)$`)
)

// countLines returns the totals of a log by YYYY-MM-DD/HH, and the line that identifies its part.
func countLines(c *wake.Context, file string) (hours map[string]*count, first string, err error) {
	hours = map[string]*count{}
	err = c.EachLogBlock(file, func(block []wake.LogLine) error {
		first = countBlock(countOf(hours, block[0].Time), first, block)
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, wake.ErrFormat) {
		c.Log("not counted:", err) // it was removed, or is not valid gzip or text
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, "", nil
	}
	return hours, first, err
}

// countBlock adds lines to the totals, and returns the line that identifies the part so far. The
// loop calls nothing, so a script runs it as bytecode.
func countBlock(n *count, first string, block []wake.LogLine) string {
	n.lines += len(block)
	for i := range block {
		if first == "" || block[i].First {
			first = block[i].Text
		}
		switch block[i].Level {
		case "error":
			n.errors++
		case "warning":
			n.warnings++
		}
	}
	return first
}

// countOf returns the totals of a time's hour, and adds the hour if it is new.
func countOf(hours map[string]*count, t time.Time) *count {
	hour := "unknown/00"
	if !t.IsZero() {
		hour = t.Format("2006-01-02/15")
	}
	if hours[hour] == nil {
		hours[hour] = &count{}
	}
	return hours[hour]
}

// rotation matches what rotation adds to a log's name: a date, a number, or .gz.
var rotation = regexp.MustCompile(`[-_.]\d{4}-?\d\d-?\d\d([-_.T]\d+)*\b|(\.\d+)?(\.gz)?$`)

// logOf returns the name of the log that a file is a part of.
func logOf(file string) string {
	return rotation.ReplaceAllString(strings.TrimPrefix(file, strings.TrimSuffix(In, "/")+"/"), "")
}

// replace adds or replaces the row for one part of a log in an hour's table. isSame reports whether
// a log with the same part is that one.
func replace(c *wake.Context, table string, row []string, source string, isSame func(log string) bool) error {
	data, err := c.ReadFile(table)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	old, err := csv.NewReader(bytes.NewReader(data)).ReadAll()
	if err != nil {
		return fmt.Errorf("%s: %w", table, err)
	}

	rows := old[min(len(old), 1):]
	for i := range rows {
		if len(rows[i]) != len(header) { // tables from the first release have no part column
			rows[i] = append(rows[i], "")[:len(header)]
		}
	}
	rows = withRow(rows, row, isSame)

	var out bytes.Buffer
	w := csv.NewWriter(&out)
	if err := errors.Join(w.Write(header), w.WriteAll(rows)); err != nil {
		return err
	}
	return c.WriteFileFrom(table, out.Bytes(), table, source)
}

// withRow puts a row in its place among the sorted rows, and drops those that it replaces. The loop
// calls nothing for the rows of other parts, so a script runs it as bytecode.
func withRow(rows [][]string, row []string, isSame func(log string) bool) [][]string {
	log, part := row[0], row[4]
	kept, place := rows[:0], 0
	for _, other := range rows {
		if other[0] == log && other[4] == "" {
			continue
		}
		if other[4] == part && isSame(other[0]) {
			continue
		}
		kept = append(kept, other)
		if other[0] < log || other[0] == log && other[4] < part {
			place = len(kept)
		}
	}
	return slices.Insert(kept, place, row)
}
