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
	"path"
	"strings"
	"time"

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
