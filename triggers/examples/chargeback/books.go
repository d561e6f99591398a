package chargeback

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A key begins a row of a CSV file.
type key struct{ period, owner, folder string }

// A sheet has the figures of one hour.
type sheet map[key][]int64

// A day is the file with the figures of one day. Only the hours that a call needs are parsed.
type day struct {
	name, text string
	hours      map[string]sheet
}

// rowsOf returns the stored text of an hour.
func (d *day) rowsOf(hour string) string {
	first, last := strings.Index(d.text, "\n"+hour+","), strings.LastIndex(d.text, "\n"+hour+",")
	if first < 0 {
		return ""
	}
	line, _, _ := strings.Cut(d.text[last+1:], "\n")
	return d.text[first+1:last+1] + line + "\n"
}

// books holds the days that one call changes. It keeps the first error, which fails the call.
type books struct {
	c       *wake.Context
	metrics []metric
	days    map[string]*day // by date
	err     error
}

func (b *books) check(name string, err error) {
	if b.err == nil && err != nil {
		b.err = fmt.Errorf("%s: %w", name, err)
	}
}

// row returns the figures of an account in the hour that contains a time, for modification.
func (b *books) row(at time.Time, owner uint32, folder string) []int64 {
	date, hour := at.UTC().Format(time.DateOnly), at.UTC().Format("15")
	if b.days[date] == nil {
		b.days[date] = b.loadDay(date)
	}

	s, k := b.sheetOf(b.days[date], hour), key{hour, fmt.Sprint(owner), printable(folder)}
	if s[k] == nil {
		s[k] = make([]int64, len(b.metrics))
	}
	return s[k]
}

// printable replaces what could break a line or, in some countries, begin a cell with a formula.
func printable(folder string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || r == ';' {
			return '?'
		}
		return r
	}, folder)
}

// measure bills the last measurement up to now, and takes a new one. The file has the time of the
// measurement, and then lines of the form BYTES OWNER,FOLDER.
func (b *books) measure(now time.Time) {
	name := path.Join(Out, "state/stored")
	lines := strings.Split(strings.TrimSuffix(string(b.read(name)), "\n"), "\n")
	since := now
	if lines[0] != "" {
		var err error
		since, err = time.Parse(time.RFC3339, lines[0])
		b.check(name, err)
	}

	for hour := since.Truncate(time.Hour); b.err == nil && hour.Before(now); hour = hour.Add(time.Hour) {
		seconds := min(hour.Unix()+3600, now.Unix()) - max(hour.Unix(), since.Unix())
		for _, line := range lines[1:] {
			var size int64
			var owner uint32
			numbers, folder, _ := strings.Cut(line, ",")
			_, err := fmt.Sscan(numbers, &size, &owner)
			b.check(name, err)
			b.row(hour, owner, folder)[byteSeconds] += size * max(seconds, 0)
		}
	}
	// An hour's usage is complete only a few seconds after its end.
	for hour := since.Truncate(time.Hour).Add(-time.Hour); b.err == nil && hour.Before(now); hour = hour.Add(time.Hour) {
		b.copyUsage(hour)
	}

	stored, err := b.c.Stored()
	b.check(In, err)
	var text bytes.Buffer
	fmt.Fprintln(&text, time.Unix(max(now.Unix(), since.Unix()), 0).UTC().Format(time.RFC3339))
	for _, u := range stored {
		fmt.Fprintf(&text, "%d %d,%s\n", u.Stored, u.Owner, printable(u.Folder))
	}
	b.write(name, text.Bytes())
}

// copyUsage brings an hour's figures up to the cluster's totals, which only grow.
func (b *books) copyUsage(hour time.Time) {
	used, err := b.c.Usage(hour)
	b.check(In, err)

	totals := sheet{}
	for _, u := range used {
		k := key{"", fmt.Sprint(u.Owner), printable(u.Folder)}
		if totals[k] == nil {
			totals[k] = make([]int64, len(b.metrics))
		}

		row := b.row(hour, u.Owner, u.Folder)
		for i, m := range b.metrics {
			if m.of != nil {
				totals[k][i] += m.of(u)
				row[i] = max(row[i], totals[k][i])
			}
		}
	}
}

func (b *books) loadDay(date string) *day {
	name := path.Join(Out, date+".csv")
	return &day{name: name, text: string(b.read(name)), hours: map[string]sheet{}}
}

func (b *books) sheetOf(d *day, hour string) sheet {
	if d.hours[hour] != nil {
		return d.hours[hour]
	}

	s := sheet{}
	for _, record := range b.parse(d.name, d.rowsOf(hour)) {
		figures := make([]int64, len(b.metrics))
		for i := 0; i < len(figures) && 3+i < len(record); i++ {
			var err error
			figures[i], err = strconv.ParseInt(record[3+i], 10, 64)
			b.check(d.name, err)
		}
		s[key{record[0], record[1], record[2]}] = figures
	}
	d.hours[hour] = s
	return s
}

func (b *books) saveDays() {
	header := "hour,owner,folder"
	for _, m := range b.metrics {
		header += "," + m.raw
	}
	header += "\n"

	for _, d := range b.days {
		text := []byte(header)
		for i := range 24 {
			hour := fmt.Sprintf("%02d", i)
			if d.hours[hour] == nil && strings.HasPrefix(d.text, header) {
				text = append(text, d.rowsOf(hour)...)
				continue
			}

			var records [][]string
			for k, figures := range b.sheetOf(d, hour) {
				record := []string{k.period, k.owner, k.folder}
				for _, n := range figures {
					record = append(record, strconv.FormatInt(n, 10))
				}
				records = append(records, record)
			}
			text = append(text, format(records)...)
		}
		b.write(d.name, text)
	}
}

// removeOldNotes removes a part of the notes that earlier versions have kept for each file.
func (b *books) removeOldNotes() {
	notes := path.Join(Out, "state/files")
	folders, _ := b.c.ReadDir(notes) // there are usually none
	for _, folder := range folders[:min(len(folders), 5)] {
		b.check(notes, b.c.RemoveAll(path.Join(notes, folder.Name())))
	}
}

// parse returns the records in a part of a file. Each begins with a key.
func (b *books) parse(name, text string) [][]string {
	records, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err == nil && len(records) > 0 && len(records[0]) < 4 {
		err = errors.New("it has lost its columns; restore it from history")
	}
	b.check(name, err)
	if err != nil {
		return nil
	}
	return records
}

// format returns records as lines, sorted by their keys.
func format(records [][]string) string {
	slices.SortFunc(records, func(x, y []string) int { return slices.Compare(x[:3], y[:3]) })
	var text strings.Builder
	_ = csv.NewWriter(&text).WriteAll(records) // writing to memory cannot fail
	return text.String()
}

func (b *books) read(name string) []byte {
	data, err := b.c.ReadFile(name)
	if !errors.Is(err, fs.ErrNotExist) {
		b.check(name, err)
	}
	return data
}

// write replaces a file's content. A new file is private, since it tells of everybody's folders.
func (b *books) write(name string, data []byte) {
	isNew := !b.c.Exists(name)
	b.check(name, b.c.WriteFile(name, data))
	if isNew {
		b.check(name, b.c.Chmod(name, 0o600))
	}
}
