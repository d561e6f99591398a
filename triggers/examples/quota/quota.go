// Reports the disk usage of the folders directly below In. report.csv in Out lists each folder's
// files, bytes and limit. It is private until you open it to others. The limits are not enforced.
//
// Set limits in limits.csv in Out with lines of the form FOLDER,BYTES, such as /home/ada,10GiB. The
// folder * sets the default. Semicolons or tabs may replace the commas, as spreadsheets write them,
// and further columns are ignored. The report says so if a limit cannot be read. A folder is
// measured a few seconds after a file in it arrives, moves or is removed. All folders are measured
// each hour, and when the limits are saved. A file counts with its size, and with several hard
// links once, as for du --apparent-size.
//
//wake:every @hourly
//wake:on arrive,remove,rename ${In}/*/** ${Out}/limits.csv !${Out}/report.csv
//wake:allow read ${In}
//wake:allow write ${Out}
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
	"math"
	"path"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// The folder whose subfolders are measured.
	//
	//wake:param folder
	In = "/home"
	// Where limits.csv is read, and report.csv is written.
	//
	//wake:param folder
	Out = "/quota"
	// The encoding of limits.csv, such as windows-1252, unless it has a byte order mark.
	//
	//wake:param encoding
	Encoding = "utf-8"
)

// The files in Out.
const (
	report = "report.csv"
	limits = "limits.csv"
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
	todo, saved := map[string]bool{}, false
	for _, e := range events {
		if e.Type != wake.Every && e.Path != path.Join(Out, limits) {
			for _, p := range []string{e.Path, e.OldPath} {
				if below, inside := strings.CutPrefix(p, strings.TrimSuffix(In, "/")+"/"); inside {
					name, _, _ := strings.Cut(below, "/")
					todo[path.Join(In, name)] = true
				}
			}
			continue
		}

		saved = saved || e.Type != wake.Every
		clear(rows) // some of their folders may be gone
		folders, err := c.ReadDir(In)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, folder := range folders {
			todo[path.Join(In, folder.Name())] = true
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
	for folder, limit := range allowed {
		// A header or a title has no slash.
		if saved && rows[folder] == nil && strings.Contains(folder+limit, "/") {
			c.Logf("%s has the limit %q for %q, which is no folder in %s", limits, limit, folder, In)
		}
	}
	return save(c, rows)
}

// measure returns the report row for a folder, or nil if the folder no longer exists.
func measure(c *wake.Context, folder string, allowed map[string]string) ([]string, error) {
	files, size, linked := int64(0), int64(0), map[uint64]bool{}
	err := c.Walk(folder, func(_ string, info wake.FileInfo) error {
		if info.Mode().IsRegular() && !linked[info.Ino()] {
			files++
			size += info.Size()
		}
		if info.Mode().IsRegular() && info.Nlink() > 1 {
			linked[info.Ino()] = true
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

var (
	sized   = regexp.MustCompile(`^([\d.,' \x{a0}\x{202f}]+?)\s*([KMGT]iB)?$`)
	grouped = regexp.MustCompile(`^[1-9]\d{0,2}(\D\d{3})+$`) // 2,000 or 2.000 or 2 000
	digits  = regexp.MustCompile(`\d+`)
)

// parseSize parses a number of bytes with an optional unit: KiB, MiB, GiB or TiB. A number with a
// unit may have a decimal point or comma. It rejects 1,500 GiB, which countries read differently.
func parseSize(s string) (int64, error) {
	m := sized.FindStringSubmatch(s)
	switch {
	case m == nil, m[2] != "" && grouped.MatchString(m[1]):
		return 0, strconv.ErrSyntax
	case grouped.MatchString(m[1]):
		return strconv.ParseInt(strings.Join(digits.FindAllString(m[1], -1), ""), 10, 64)
	case m[2] == "":
		return strconv.ParseInt(m[1], 10, 64)
	}
	n, err := strconv.ParseFloat(strings.Replace(m[1], ",", ".", 1), 64)
	n = math.Ldexp(n, 10*(1+strings.Index("KMGT", m[2][:1])))
	if n >= math.MaxInt64 {
		return 0, strconv.ErrRange
	}
	return int64(n), err
}

// readLimits returns the limits by folder, as they are written.
func readLimits(c *wake.Context) (map[string]string, error) {
	if err := c.SetEncoding(Encoding); err != nil {
		return nil, err
	}
	allowed := map[string]string{}
	err := c.EachLine(path.Join(Out, limits), func(line string) error {
		if folder, limit, ok := parseLimit(line); ok {
			allowed[strings.TrimRight(folder, "/ ")] = limit
		}
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return allowed, errors.Join(err, c.SetEncoding("utf-8")) // that of the report
}

var (
	// columns match a folder, a separator and the other columns. They are tried in turn. The
	// second is for a name with a comma, which needs no quotes where the separator is another.
	columns = []*regexp.Regexp{
		regexp.MustCompile(`^\s*"(.*?)"\s*([,;\t])(.*)`),
		regexp.MustCompile(`^([^,;\t]*(?:,[^\d",;\t]+)*)([;\t])(\s*"?\d.*)`),
		regexp.MustCompile(`^(.*?)([,;\t])(.*)`),
	}
	// split matches a number that an unquoted comma has cut in two, as in 2,000 or 1,5 GiB.
	split = regexp.MustCompile(`^\d{1,3},\d[^,]*`)
)

// parseLimit splits a line of the limits.
func parseLimit(line string) (folder, limit string, ok bool) {
	for _, pattern := range columns {
		m := pattern.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		rest := strings.TrimLeft(m[3], " ")
		if quoted, ok := strings.CutPrefix(rest, `"`); ok {
			limit, _, _ = strings.Cut(quoted, `"`)
		} else if grouped := split.FindString(rest); grouped != "" && m[2] == "," {
			limit = grouped
		} else {
			limit, _, _ = strings.Cut(rest, m[2])
		}
		return m[1], strings.TrimSpace(limit), true
	}
	return "", "", false
}

// readReport returns the rows of the report by folder.
func readReport(c *wake.Context) (map[string][]string, error) {
	rows := map[string][]string{}
	err := c.EachCSV(path.Join(Out, report), func(fields map[string]string) error {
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

	name := path.Join(Out, report)
	if c.Exists(name) {
		return c.WriteFile(name, out.Bytes())
	}

	// It tells of private folders.
	return errors.Join(c.WriteFile(name, out.Bytes()), c.Chmod(name, 0o600))
}
