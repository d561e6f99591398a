package calllog

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/calllog/internal/logstore"
)

// entrySize returns about how many bytes of text an entry has.
func entrySize(e *funcapi.Entry) int {
	n := len(e.Path) + len(e.Error) + len(e.Output)
	for _, list := range [...][]string{e.Paths, e.Effects, e.Wrote} {
		for _, s := range list {
			n += len(s)
		}
	}
	for _, r := range e.Rejected {
		n += len(r.Path) + len(r.Reason)
	}
	return n
}

// A Log keeps all entries as JSON lines in a file that is rotated by size, and the newest in
// memory. Each function also has files of its own; see logoutcomes.go. It is safe for concurrent
// use.
type Log struct {
	file   *lumberjack.Logger
	own    *logstore.Store // nil if file is
	outage outage          // of the files
	stats  stats

	mu      sync.Mutex
	ring    []funcapi.Entry      // about the newest keepEntries
	names   int                  // total number of Paths in ring
	bytes   int                  // total size of ring
	first   uint64               // number of ring[0]
	changed chan struct{}        // closed and replaced by every Add
	observe func(*funcapi.Entry) // may be nil
}

// Memory holds keepEntries entries, or fewer if their batches name more than keepNames files, or
// they have more than keepBytes of text.
const (
	keepEntries = 2000
	keepNames   = 100_000
	keepBytes   = 32 << 20
)

// The sizes in bytes of one of a function's own files, and of those of all functions.
const ownFile, ownFiles = 4 << 20, 128 << 20

// OpenLog opens the log file at path and loads its newest entries. With an empty path the log is in
// memory only.
func OpenLog(path string) (*Log, error) {
	l := &Log{changed: make(chan struct{})}
	if path == "" {
		return l, nil
	}
	err := eachLogged(path, func(e *funcapi.Entry) { l.add(*e) })
	if unlessGone(err) != nil {
		return nil, err
	}
	l.file = &lumberjack.Logger{Filename: path, MaxSize: 32, MaxBackups: 3}
	l.own = logstore.New(filepath.Join(filepath.Dir(path), "by-function"), ownFile, ownFiles)
	return l, nil
}

func (l *Log) add(e funcapi.Entry) {
	l.ring = append(l.ring, e)
	l.names += len(e.Paths)
	l.bytes += entrySize(&e)
	if len(l.ring) <= keepEntries*5/4 && l.names <= keepNames*5/4 && l.bytes <= keepBytes*5/4 {
		return
	}
	n := 0
	for ; len(l.ring)-n > keepEntries || l.names > keepNames || l.bytes > keepBytes; n++ {
		l.bytes -= entrySize(&l.ring[n])
		l.names -= len(l.ring[n].Paths)
	}
	l.ring = append([]funcapi.Entry(nil), l.ring[n:]...)
	l.first += uint64(n)
}

// Add appends an entry. If writing the file fails, the entry is still kept in memory.
func (l *Log) Add(e funcapi.Entry) error {
	if e.Reader != nil {
		e.Owner = &e.Reader.UID
	}
	l.stats.note(&e)
	if e.Result == funcapi.ResultRemoved {
		l.stats.forget(e.Trigger)
	}
	l.mu.Lock()
	l.add(e)
	if l.observe != nil {
		l.observe(&e)
	}
	close(l.changed)
	l.changed = make(chan struct{})
	l.mu.Unlock()
	if l.file == nil {
		return nil
	}
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	line = append(line, '\n')
	_, err = l.file.Write(line)
	return errors.Join(err, l.writeOwn(&e, line))
}

// Observe calls f for the entries in memory, and then for each that is added. f must neither block
// nor use the Log. It replaces an earlier observer.
func (l *Log) Observe(f func(*funcapi.Entry)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.observe = f
	for i := range l.ring {
		f(&l.ring[i])
	}
}

// AddOrWarn is Add for callers that go on if the file cannot be written.
func (l *Log) AddOrWarn(e funcapi.Entry, log *slog.Logger) {
	if err := l.Add(e); err != nil && l.outage.begins() {
		log.Warn("cannot write the function log; entries are kept only in memory until it can be written", "err", err)
	}
}

// CountOnly adds an entry to the statistics, and not to the log.
func (l *Log) CountOnly(e *funcapi.Entry) { l.stats.note(e) }

// RecentCalls returns the entries in memory for which a function was called.
func (l *Log) RecentCalls() []funcapi.Entry {
	calls, _, _ := l.inMemory(0, func(e *funcapi.Entry) bool { return e.Invocation != 0 && !isWithheld(e) })
	return calls
}

// isWithheld reports whether the entry is of an event that was dropped without a call.
func isWithheld(e *funcapi.Entry) bool { return e.Result == funcapi.ResultDropped && e.Wall == 0 }

// An outage is a series of failures, such as those of a full disk, of which only the first is
// logged. It is safe for concurrent use.
type outage struct{ last atomic.Pointer[time.Time] }

// outageEnd is how long no failure must occur for an outage to end. A success proves nothing: on a
// full disk, short writes still fit now and then.
const outageEnd = 10 * time.Minute

// begins records a failure, and reports whether it is the first of an outage.
func (o *outage) begins() bool {
	now := time.Now()
	last := o.last.Swap(&now)
	return last == nil || now.Sub(*last) > outageEnd
}

// Pace returns a function's statistics since the node started. ok is false if it was not called.
func (l *Log) Pace(trigger string) (p funcapi.Pace, ok bool) {
	return l.stats.pace(trigger, time.Now())
}

// Since returns the matching entries from number at onward, and the next number. If at is 0, it is
// Search for all functions, and skips unreadable files.
func (l *Log) Since(at uint64, match func(*funcapi.Entry) bool) ([]funcapi.Entry, uint64) {
	if at == 0 {
		out, next, _ := l.Search("", 0, match)
		return out, next
	}

	out, next, all := l.inMemory(at, match)
	if first := next - uint64(len(all)); at < first && len(out) > 0 {
		out[0].Gap = true
	}
	return out, next
}

// snapshot returns the entries in memory, which are immutable, and the next number.
func (l *Log) snapshot() (ring []funcapi.Entry, next uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ring, l.first + uint64(len(l.ring))
}

// Newest returns up to n matching entries from memory, newest first.
func (l *Log) Newest(n int, match func(*funcapi.Entry) bool) (out []funcapi.Entry) {
	ring, _ := l.snapshot()
	for i := len(ring) - 1; i >= 0 && len(out) < n; i-- {
		if match(&ring[i]) {
			out = append(out, ring[i])
		}
	}
	return out
}

// inMemory is like Since, but searches only memory. It also returns all entries in memory.
func (l *Log) inMemory(at uint64, match func(*funcapi.Entry) bool) (out []funcapi.Entry, next uint64, all []funcapi.Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := max(at, l.first) - l.first; i < uint64(len(l.ring)); i++ {
		if match(&l.ring[i]) {
			out = append(out, l.ring[i])
		}
	}
	// entries are immutable
	return out, l.first + uint64(len(l.ring)), l.ring[:len(l.ring):len(l.ring)]
}

// Wait blocks until an entry with number at exists or ctx is canceled.
func (l *Log) Wait(ctx context.Context, at uint64) error {
	for {
		l.mu.Lock()
		have, changed := l.first+uint64(len(l.ring)) > at, l.changed
		l.mu.Unlock()
		if have {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Close closes the files.
func (l *Log) Close() error {
	if l.file == nil {
		return nil
	}
	return errors.Join(l.file.Close(), l.own.Close())
}
