// Package inline decides when inline data leaves the metadata. The leader keeps a Ledger of the
// extents and before-images that hold any. It reads them from what each Tx has written, so the
// writer does not matter, and from one scan in each term. The leader's janitor asks for the records
// that are due, copies them into a stripe, and commits an fs.Move.
//
// All records of a file are due, however busy the file is,
//
//   - when they take fileLimit bytes together, or
//   - when one of them is maxAge old. A record that the scan finds is as old as the term.
//
// The records of all files are due when the metadata's disk is short of space, or when there are
// crowdRecords of them or they take crowdBytes.
//
// The ledger is only a hint. Each record is read before it is copied, and fs.Move checks it again.
// What a full ledger has left out is found by another scan.
//
// Ledger.mu is a leaf lock, and is not held during I/O.
package inline

import (
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

const (
	fileLimit = 1 << 20
	// maxAge is counted in whole minutes, so a trickle of small files makes one stripe a minute.
	maxAge       minute = 10
	crowdRecords        = 100_000
	crowdBytes          = 256 << 20
	// maxRecords limits the ledger's memory, at up to 130 bytes for each record.
	maxRecords = 150_000
	// recordCost is about what a record takes besides its data, in bytes. It makes a file of very
	// short appends due in time.
	recordCost = 48
)

// Host is the metadata node.
type Host interface {
	// Read runs f on the applied state, which does not change meanwhile. It fails unless the node
	// leads.
	Read(f func(kv.Reader) error) error
}

// minute is a time, counted from the creation of the Ledger.
type minute int32

// entry describes one record.
type entry struct {
	bytes   int32
	written minute
}

// Ledger lists the records that hold inline data. Only one goroutine may call EachDue and Forget.
type Ledger struct {
	host    Host
	created time.Time

	mu sync.Mutex
	contents
}

// contents is what a Ledger knows in one term.
type contents struct {
	term    uint64
	records map[fs.InlineKey]entry
	files   map[fs.Ino]int64 // the bytes of each file's records, with recordCost
	bytes   int64            // of inline data

	scanned bool   // the scan has ended
	next    []byte // where it continues
	missed  bool   // a record was left out since it began
}

// New returns an empty Ledger.
func New(host Host) *Ledger { return &Ledger{host: host, created: time.Now()} }

func (l *Ledger) now() minute { return minute(time.Since(l.created) / time.Minute) }

// Note records what a Tx has written. It must be called after the Tx is in the applied state, and
// before the next write of that state.
func (l *Ledger) Note(delta *kv.Overlay) {
	l.mu.Lock()
	defer l.mu.Unlock()
	state.EachExtentChange(delta, l.setLocked)
}

// setLocked records how many bytes of inline data a record has now.
func (l *Ledger) setLocked(key fs.InlineKey, bytes int) {
	if old, ok := l.records[key]; ok {
		delete(l.records, key)
		l.bytes -= int64(old.bytes)
		l.files[key.Ino] -= int64(old.bytes) + recordCost
		if l.files[key.Ino] == 0 {
			delete(l.files, key.Ino)
		}
	}
	if bytes == 0 {
		return
	}
	if len(l.records) >= maxRecords {
		l.missed = true
		return
	}

	if l.records == nil {
		l.records = map[fs.InlineKey]entry{}
		l.files = map[fs.Ino]int64{}
	}
	l.records[key] = entry{int32(bytes), l.now()}
	l.bytes += int64(bytes)
	l.files[key.Ino] += int64(bytes) + recordCost
}

// Bytes returns how much inline data the metadata holds. If partial is set, there may be more.
func (l *Ledger) Bytes() (bytes uint64, partial bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return uint64(l.bytes), !l.scanned || l.missed
}

// Forget empties the ledger of a node that does not lead.
func (l *Ledger) Forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.contents = contents{}
}
