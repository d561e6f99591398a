package calllog

import (
	"context"
	"encoding/json"
	"errors"
	iofs "io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/calllog/internal/logstore"
)

// Entry records one attempt of a call, or one deployment.
type Entry struct {
	Time       time.Time `json:"time"`
	Trigger    string    `json:"trigger"`
	Version    string    `json:"version,omitempty"`
	Invocation uint64    `json:"invocation,omitempty"` // 0 for a deployment
	// all invocations of a batch; Invocation is the first
	Batch   []uint64 `json:"batch,omitempty"`
	Attempt uint32   `json:"attempt,omitempty"` // from 1
	Event   string   `json:"event,omitempty"`
	Path    string   `json:"path,omitempty"`
	// the paths of a batch, in the order of Batch; Path is the first
	Paths []string `json:"paths,omitempty"`
	Chain []string `json:"chain,omitempty"`
	// how many steps of its event came before it, and whether it has asked for another
	Step  uint64 `json:"step,omitempty"`
	Again bool   `json:"again,omitempty"`
	// the events that it has given up on; Result is ResultDone all the same
	Rejected []Rejection `json:"rejected,omitempty"`
	// one of the constants below
	Result string        `json:"result"`
	Error  string        `json:"error,omitempty"`
	Output string        `json:"output,omitempty"` // what the function printed and logged
	Wall   time.Duration `json:"wall_ns,omitempty"`
	CPU    time.Duration `json:"cpu_ns,omitempty"`
	// from the event to the start of the attempt
	Latency time.Duration `json:"latency_ns,omitempty"`
	Memory  int64         `json:"memory,omitempty"`  // bytes, peak
	Read    int64         `json:"read,omitempty"`    // bytes
	Written int64         `json:"written,omitempty"` // bytes
	Ops     int64         `json:"ops,omitempty"`
	// requests, which were sent whatever the result
	HTTP      []HTTPCall `json:"http,omitempty"`
	TCP       []TCPCall  `json:"tcp,omitempty"`     // connections, likewise
	Effects   []string   `json:"effects,omitempty"` // descriptions of its changes
	Conflicts int        `json:"conflicts,omitempty"`
	// the paths of the first few files that it wrote or moved
	Wrote []string `json:"wrote,omitempty"`
	// Owner is the user whose function it was. Release 0.2.0 does not record it.
	Owner *uint32 `json:"owner,omitempty"`

	// Gap says that a list leaves out entries before this one, because they are too many or too
	// large.
	Gap bool `json:"older_omitted,omitempty"`

	// Set only in a cluster:
	Node   string `json:"node,omitempty"`    // name of the node that ran the call
	NodeID string `json:"node_id,omitempty"` // ID of that node
	// earlier nodes that failed or could not run the call
	TakenOver int   `json:"taken_over,omitempty"`
	ReadNear  int64 `json:"read_near_bytes,omitempty"` // bytes read from that node's own disks
	ReadFar   int64 `json:"read_far_bytes,omitempty"`  // bytes read from other nodes

	// owner is the owner of the function or script, who may read the entry in the file system. It
	// is nil if the entry contains nothing private.
	owner *fs.Cred
	// resumed says that the call was postponed before, so Latency is not the time to wake.
	resumed bool
	// previewed is set only by the preview of a draft.
	previewed []PreviewFile
	// contended is the file of its latest conflict with another writer, if that is known.
	contended string
	// postponed is set only from the end of a run until the entry is logged.
	postponed Postponements
}

// size returns about how many bytes of text an entry has.
func (e *Entry) size() int {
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

// The values of Entry.Result. The first five are the outcomes of an attempt, and the others
// concern the function as a whole.
const (
	ResultDone      = "done"
	ResultFailed    = "failed"    // it is retried
	ResultPostponed = "postponed" // the function has asked for that, or waits for a server
	ResultDead      = "dead"      // the event has become a dead letter
	ResultDropped   = "dropped"   // the event needs no call any more

	ResultSkipped  = "skipped" // times of its schedule get no run
	ResultDeployed = "deployed"
	ResultRefused  = "refused" // the previous version stays live
	ResultMissing  = "missing" // the script is gone, and the function is stopped
	ResultRemoved  = "removed"
)

// A Log keeps all entries as JSON lines in a file that is rotated by size, and the newest in
// memory. Each function also has files of its own; see logoutcomes.go. It is safe for concurrent
// use.
type Log struct {
	file   *lumberjack.Logger
	own    *logstore.Store // nil if file is
	outage outage          // of the files
	stats  stats

	mu      sync.Mutex
	ring    []Entry       // about the newest keepEntries
	names   int           // total number of Paths in ring
	bytes   int           // total size of ring
	first   uint64        // number of ring[0]
	changed chan struct{} // closed and replaced by every Add
	observe func(*Entry)  // may be nil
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
	err := eachLogged(path, func(e *Entry) { l.add(*e) })
	if unlessGone(err) != nil {
		return nil, err
	}
	l.file = &lumberjack.Logger{Filename: path, MaxSize: 32, MaxBackups: 3}

	dir := filepath.Join(filepath.Dir(path), "by-function")
	l.own = logstore.New(dir, ownFile, ownFiles)
	if _, err := os.Stat(dir); errors.Is(err, iofs.ErrNotExist) {
		// A full disk must not keep the node from starting. Trace says how far the outcomes reach.
		_ = l.adoptShared()
	}
	return l, nil
}

func (l *Log) add(e Entry) {
	l.ring = append(l.ring, e)
	l.names += len(e.Paths)
	l.bytes += e.size()
	if len(l.ring) <= keepEntries*5/4 && l.names <= keepNames*5/4 && l.bytes <= keepBytes*5/4 {
		return
	}
	n := 0
	for ; len(l.ring)-n > keepEntries || l.names > keepNames || l.bytes > keepBytes; n++ {
		l.bytes -= l.ring[n].size()
		l.names -= len(l.ring[n].Paths)
	}
	l.ring = append([]Entry(nil), l.ring[n:]...)
	l.first += uint64(n)
}

// Add appends an entry. If writing the file fails, the entry is still kept in memory.
func (l *Log) Add(e Entry) error {
	if e.owner != nil {
		e.Owner = &e.owner.UID
	}
	l.stats.note(&e)
	if e.Result == ResultRemoved {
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
func (l *Log) Observe(f func(*Entry)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.observe = f
	for i := range l.ring {
		f(&l.ring[i])
	}
}

// AddOrWarn is Add for callers that go on if the file cannot be written.
func (l *Log) addOrWarn(e Entry, log *slog.Logger) {
	if err := l.Add(e); err != nil && l.outage.begins() {
		log.Warn("cannot write the function log; entries are kept only in memory until it can be written", "err", err)
	}
}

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
func (l *Log) Pace(trigger string) (p Pace, ok bool) { return l.stats.pace(trigger, time.Now()) }

// Since returns the matching entries from number at onward, and the next number. If at is 0, it is
// Search for all functions, and skips unreadable files.
func (l *Log) Since(at uint64, match func(*Entry) bool) ([]Entry, uint64) {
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
func (l *Log) snapshot() (ring []Entry, next uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ring, l.first + uint64(len(l.ring))
}

// Newest returns up to n matching entries from memory, newest first.
func (l *Log) Newest(n int, match func(*Entry) bool) (out []Entry) {
	ring, _ := l.snapshot()
	for i := len(ring) - 1; i >= 0 && len(out) < n; i-- {
		if match(&ring[i]) {
			out = append(out, ring[i])
		}
	}
	return out
}

// inMemory is like Since, but searches only memory. It also returns all entries in memory.
func (l *Log) inMemory(at uint64, match func(*Entry) bool) (out []Entry, next uint64, all []Entry) {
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
