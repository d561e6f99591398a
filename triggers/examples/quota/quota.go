// Reports the disk usage of the folders in /home. /quota/report.csv lists each folder's files,
// bytes and limit. The limits are not enforced.
//
// Set limits in /quota/limits.csv with lines of the form FOLDER,BYTES, such as /home/ada,10GiB. The
// folder * sets the default. Semicolons or tabs may replace the commas, as spreadsheets write them.
// A folder is measured a few seconds after a file in it arrives or is removed, and all folders are
// measured when the limits are saved.
//
//wake:on arrive,remove /home/*/** /quota/limits.csv
//wake:batch 1000 5s
//wake:order trigger
//wake:budget cpu=60s wall=300s memory=128MiB read=64MiB write=16MiB ops=1000000
package quota

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io/fs"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

const (
	report = "/quota/report.csv"
	limits = "/quota/limits.csv"
)

var header = []string{"folder", "files", "bytes", "limit", "percent", "state", "measured"}

// HandleBatch measures each affected folder once, or all folders if the limits changed.
func HandleBatch(c *wake.Context, events []wake.Event) error {
	allowed, err := readLimits(c)
	if err != nil {
		return err
	}
	rows, err := readReport(c)
	if err != nil {
		return err
	}
	todo := map[string]bool{}
	for _, e := range events {
		if e.Path != limits {
			todo["/home/"+strings.Split(e.Path, "/")[2]] = true
			continue
		}
		folders, err := c.Glob("/home/*")
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, folder := range folders {
			todo[folder] = true
		}
	}
	for folder := range todo {
		row, err := measure(c, folder, allowed)
		if err != nil {
			return err
		}
		name := strings.ToValidUTF8(folder, "?")
		delete(rows, name)
		if row != nil {
			row[0] = name
			rows[name] = row
		}
	}
	return save(c, rows)
}

// measure returns the report row for a folder, or nil if the folder no longer exists.
func measure(c *wake.Context, folder string, allowed map[string]string) ([]string, error) {
	files, size := int64(0), int64(0)
	err := c.Walk(folder, func(_ string, info wake.FileInfo) error {
		if info.Mode().IsRegular() {
			files++
			size += info.Size()
		}
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	limit, percent, state := allowed[folder], "", "ok"
	if limit == "" {
		limit = allowed["*"]
	}
	maxBytes, err := parseSize(limit)
	switch {
	case limit == "":
		state = "no limit"
	case err != nil:
		state = "the limit is no size such as 10GiB"
	default:
		limit = fmt.Sprint(maxBytes)
		percent = fmt.Sprintf("%.1f", 100*float64(size)/float64(maxBytes))
		if size > maxBytes {
			state = "OVER"
			c.Logf("%s is over its limit: %d of %d bytes", folder, size, maxBytes)
		}
	}
	return []string{
		folder, fmt.Sprint(files), fmt.Sprint(size), limit, percent, state, c.Now().UTC().Format(time.RFC3339),
	}, nil
}

// parseSize parses a number of bytes with an optional unit: KiB, MiB, GiB or TiB.
func parseSize(s string) (int64, error) {
	factor := int64(1)
	for _, unit := range []string{"KiB", "MiB", "GiB", "TiB"} {
		factor *= 1024
		if digits, ok := strings.CutSuffix(s, unit); ok {
			n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
			return n * factor, err
		}
	}
	return strconv.ParseInt(s, 10, 64)
}

// readLimits returns the limits by folder.
func readLimits(c *wake.Context) (map[string]string, error) {
	allowed := map[string]string{}
	err := c.EachLine(limits, func(line string) error {
		line = strings.ReplaceAll(line, `"`, "")
		if i := strings.LastIndexAny(line, ",;\t"); i >= 0 {
			allowed[strings.TrimRight(line[:i], "/ ")] = strings.TrimSpace(line[i+1:])
		}
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return allowed, err
}

// readReport returns the rows of the report by folder.
func readReport(c *wake.Context) (map[string][]string, error) {
	rows := map[string][]string{}
	err := c.EachCSV(report, func(fields map[string]string) error {
		row := make([]string, len(header))
		for i, column := range header {
			row[i] = fields[column]
		}
		rows[row[0]] = row
		return nil
	})
	// missing or mangled: start a new report
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, wake.ErrFormat) {
		err = nil
	}
	return rows, err
}

func save(c *wake.Context, rows map[string][]string) error {
	list := make([][]string, 0, len(rows))
	for _, row := range rows {
		list = append(list, row)
	}
	sort.Slice(list, func(i, j int) bool { return list[i][0] < list[j][0] })
	var out bytes.Buffer
	w := csv.NewWriter(&out)
	if err := errors.Join(w.Write(header), w.WriteAll(list)); err != nil {
		return err
	}
	return c.WriteFile(report, out.Bytes())
}
