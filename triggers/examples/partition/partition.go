// Converts JSON Lines to CSV tables partitioned by day. Each line of NAME.jsonl below In goes to
// date=YYYY-MM-DD/NAME.csv in Out, according to its time. The columns are all the fields that occur
// in the file. Lines that are not JSON objects in UTF-8 go to rejected/NAME.jsonl in Out. A file
// that arrives again replaces its earlier output, which stays when the file is removed or moved.
//
//wake:on ready ${In}/**/*.{jsonl,JSONL} !${Out}/rejected/**
//wake:on attrib ${In}/**
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:budget cpu=120s wall=300s memory=512MiB read=128MiB write=512MiB ops=100000
package partition

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"sort"
	"strings"
	"time"
	"unicode/utf8"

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
)

// Handle writes the tables for the file that arrived.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type != wake.Arrive {
		return c.Follow(e, wake.Results{In: In, Out: Out, Of: func(source string) ([]string, error) { return resultsOf(c, source) }})
	}

	days := map[string][]map[string]string{}
	columns := map[string]bool{}
	var rejected []string
	err := c.EachLine(e.Path, func(line string) error {
		if strings.TrimSpace(line) == "" {
			return nil
		}
		row, ok := parse(line)
		if !ok {
			rejected = append(rejected, line+"\n")
			return nil
		}
		for column := range row {
			columns[column] = true
		}
		day := day(row[Field])
		days[day] = append(days[day], row)
		return nil
	})
	if err != nil {
		return err
	}
	name := nameOf(e.Path)
	if err := dropOld(c, name); err != nil {
		return err
	}
	names := make([]string, 0, len(columns))
	for column := range columns {
		names = append(names, column)
	}
	sort.Strings(names)
	for day, rows := range days {
		if err := write(c, path.Join(Out, "date="+day, name+".csv"), e.Path, names, rows); err != nil {
			return err
		}
	}
	c.Logf("%s: %d days, %d lines rejected", e.Path, len(days), len(rejected))
	if len(rejected) == 0 {
		return nil
	}
	err = c.WriteFileFrom(path.Join(Out, "rejected", name+".jsonl"), []byte(strings.Join(rejected, "")), e.Path)
	if err != nil || len(days) > 0 {
		return err
	}
	return c.Reject(e, "none of its lines is a JSON object in UTF-8")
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

// parse returns the fields of a JSON object as strings. Nested values remain JSON.
func parse(line string) (map[string]string, bool) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte(line), &fields); err != nil || fields == nil || !utf8.ValidString(line) {
		return nil, false
	}
	row := map[string]string{}
	for name, value := range fields {
		text := string(value)
		if strings.HasPrefix(text, `"`) {
			if err := json.Unmarshal(value, &text); err != nil {
				return nil, false
			}
		} else if text == "null" {
			text = ""
		}
		row[name] = text
	}
	return row, true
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

func write(c *wake.Context, file, source string, columns []string, rows []map[string]string) error {
	f, err := c.CreateFrom(file, source)
	if err != nil {
		return err
	}
	out := csv.NewWriter(f)
	err = out.Write(columns)
	for _, row := range rows {
		record := make([]string, len(columns))
		for i, column := range columns {
			record[i] = row[column]
		}
		err = errors.Join(err, out.Write(record))
	}
	out.Flush()
	return errors.Join(err, out.Error(), f.Close())
}
