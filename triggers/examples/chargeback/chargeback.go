// Bills the use of the folders directly below In, for each owner and folder. All times are in UTC.
// These files in Out are for root alone, until you open them to others:
//
//	YYYY-MM.csv       the month's quantities, and their amount at the prices below
//	YYYY-MM-days.csv  the same for each day
//	YYYY-MM-DD.csv    the raw figures of each hour; 3600 byte-seconds are one byte-hour
//
// Each hour the files are measured as du does, and that size is billed until the next measurement.
// To begin at once, or to bring the month up to date, run `wakefs function run chargeback`.
//
// Holes in sparse files, parity and what only history keeps are free. A file with several hard
// links is billed once, for its first path in the order of names. Copies that share their data are
// billed in full. Storage is billed to the owner of a file, traffic and requests to the user of the
// key, login or link, or to the owner of a public bucket, and CPU time to the owner of the
// function. Reads on mounts are not counted.
//
//wake:every @hourly
//wake:on close,remove,rename,folder ${In}/** !${Out}/????-??*.csv !${Out}/state/**
//wake:allow usage ${In}
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:batch 1000 1s
//wake:budget cpu=10m wall=1h memory=256MiB read=4GiB write=4GiB ops=100000
//wake:concurrency 1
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

var (
	// The folder whose use is billed.
	//
	//wake:param folder
	In = "/"
	// Where the bills and the last measurement are kept.
	//
	//wake:param folder
	Out = "/chargeback"
	// The price of storing 1 GB (10^9 bytes) for a month of 730 hours.
	//
	//wake:param
	StoragePrice = 0.02
	// The price of 1 GB that is downloaded by S3, the console or a link.
	//
	//wake:param
	DownloadPrice = 0.01
	// The price of 1 GB that is uploaded in those ways.
	//
	//wake:param
	UploadPrice = 0.0
	// The price of 1,000 requests.
	//
	//wake:param
	RequestPrice = 0.005
	// The price of an hour of CPU time of functions.
	//
	//wake:param
	CPUPrice = 0.04
)

// A metric is a column of the bills.
type metric struct {
	raw    string                   // its name in the figures of an hour
	of     func(u wake.Usage) int64 // nil if it does not come from c.Usage
	billed string                   // its name in the bills
	unit   float64                  // how much of the raw figure is one of those
	price  float64                  // of one
}

// metrics returns the columns. Add further ones at the end.
func metrics() []metric {
	return []metric{
		{"changes", nil, "changes", 1, 0},
		{"written", func(u wake.Usage) int64 { return u.Written }, "written_bytes", 1, 0},
		{"byte_seconds", nil, "byte_hours", 3600, StoragePrice / 1e9 / 730},
		{"downloaded", func(u wake.Usage) int64 { return u.Sent }, "downloaded_bytes", 1, DownloadPrice / 1e9},
		{"uploaded", func(u wake.Usage) int64 { return u.Received }, "uploaded_bytes", 1, UploadPrice / 1e9},
		{"requests", requests, "requests", 1, RequestPrice / 1000},
		{"cpu_microseconds", func(u wake.Usage) int64 { return u.CPU.Microseconds() }, "cpu_seconds", 1e6, CPUPrice / 3600},
	}
}

func requests(u wake.Usage) int64 {
	if u.Service == wake.ServiceFunctions {
		return 0
	}
	return u.Requests
}

// The positions of the metrics that do not come from c.Usage.
const changes, byteSeconds = 0, 2

// HandleBatch counts the changes. On its schedule, it also measures, and writes the bills.
func HandleBatch(c *wake.Context, events []wake.Event) error {
	b := &books{c: c, metrics: metrics(), days: map[string]*day{}}
	now, scheduled := c.Now().UTC().Truncate(time.Second), false
	for _, e := range events {
		if e.Type == wake.Every {
			scheduled = true
			continue
		}
		if e.Type == wake.Rename && !isBilled(e.Path) {
			e.Path = e.OldPath
		}
		b.row(e.Time, e.UID, topFolder(e.Path))[changes]++
	}

	if scheduled {
		b.measure(now)
	}
	b.copyUsage(now)
	b.saveDays()
	if scheduled {
		b.writeBills()
		b.removeOldNotes()
	}
	return b.err
}

func isBilled(p string) bool { return strings.HasPrefix(p, strings.TrimSuffix(In, "/")+"/") }

// topFolder returns the folder directly below In that a path lies in, or else In.
func topFolder(p string) string {
	first, _, below := strings.Cut(strings.TrimPrefix(p, strings.TrimSuffix(In, "/")+"/"), "/")
	if !below {
		return In
	}
	return path.Join(In, first)
}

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

// writeBills updates the months of which a day has changed since they were written.
func (b *books) writeBills() {
	entries, err := b.c.ReadDir(Out)
	b.check(Out, err)
	written := map[string]time.Time{}
	for _, e := range entries {
		written[e.Name()] = e.ChangeTime()
	}

	changed := map[string][]string{} // dates by month
	for name, at := range written {
		date := strings.TrimSuffix(name, ".csv")
		if _, err := time.Parse(time.DateOnly, date); err != nil || date == name {
			continue
		}
		if month := date[:7]; b.days[date] != nil || at.After(written[month+"-days.csv"]) {
			changed[month] = append(changed[month], date)
		}
	}
	for month, dates := range changed {
		b.writeMonth(month, dates)
	}
}

// writeMonth replaces some days in the bills of a month.
func (b *books) writeMonth(month string, changed []string) {
	name := path.Join(Out, month+"-days.csv")
	days := map[key][]float64{}
	add := func(bill map[key][]float64, k key, i int, quantity float64) {
		if bill[k] == nil {
			bill[k] = make([]float64, len(b.metrics))
		}
		bill[k][i] += quantity
	}

	_, rows, _ := strings.Cut(string(b.read(name)), "\n")
	for _, record := range b.parse(name, rows) {
		for i := 0; i < len(b.metrics) && 4+i < len(record) && !slices.Contains(changed, record[0]); i++ {
			quantity, err := strconv.ParseFloat(record[4+i], 64)
			b.check(name, err)
			add(days, key{record[0], record[1], record[2]}, i, quantity)
		}
	}
	for _, date := range changed {
		d := b.loadDay(date)
		for hour := range 24 {
			for k, figures := range b.sheetOf(d, fmt.Sprintf("%02d", hour)) {
				k = key{date, k.owner, printable(k.folder)}
				for i, m := range b.metrics {
					add(days, k, i, float64(figures[i])/m.unit)
				}
			}
		}
	}

	total := map[key][]float64{}
	for k, quantities := range days {
		for i, quantity := range quantities {
			add(total, key{month, k.owner, k.folder}, i, quantity)
		}
	}
	b.writeBill(name, "day", days)
	b.writeBill(path.Join(Out, month+".csv"), "month", total)
}

func (b *books) writeBill(name, period string, bill map[key][]float64) {
	header := []string{period, "owner", "folder", "amount"}
	for _, m := range b.metrics {
		header = append(header, m.billed)
	}

	var records [][]string
	for k, quantities := range bill {
		record, amount := []string{k.period, k.owner, k.folder, ""}, 0.0
		for i, quantity := range quantities {
			amount += quantity * b.metrics[i].price
			// Where decimals follow a comma, a spreadsheet takes three after a point for thousands.
			record = append(record, strings.TrimSuffix(strconv.FormatFloat(quantity, 'f', 4, 64), ".0000"))
		}
		record[3] = strconv.FormatFloat(amount, 'f', 4, 64)
		records = append(records, record)
	}

	text := strings.Join(header, ",") + "\n" + format(records)
	if strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }) {
		text = "\ufeff" + text // without this mark, Excel does not take it for UTF-8
	}
	b.write(name, []byte(text))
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
