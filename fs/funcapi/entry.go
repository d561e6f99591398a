package funcapi

import (
	"time"

	"github.com/wakefs/wakefs/fs"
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
	// why a script that should start warm has not; it has nothing that the function has read
	Cold string `json:"cold,omitempty"`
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

	// The remaining fields stay in the process that made the entry.

	// Reader is the owner of the function or script, who may read the entry in the file system. It
	// is nil if the entry contains nothing private.
	Reader *fs.Cred `json:"-"`
	// Resumed says that the call was postponed before, so Latency is not the time to wake.
	Resumed bool `json:"-"`
	// Previewed has the files of Wrote. Only the preview of a draft sets it.
	Previewed []PreviewFile `json:"-"`
	// Contended is the file of the call's latest conflict with another writer, if that is known.
	Contended string `json:"-"`
	// Postponed has the events that the call leaves waiting, from the end of a run until the entry
	// is logged.
	Postponed Postponements `json:"-"`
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

// A Trace is what a log knows of one function and one file.
type Trace struct {
	// Last is the newest attempt for the file, without output, or nil. Its Invocation is the
	// file's.
	Last *Entry `json:"last,omitempty"`

	// Without Last, these say how far back the log reaches.
	Oldest time.Time `json:"oldest_at,omitzero"` // the function's oldest entry
	Done   uint64    `json:"done"`               // the events that it has as done
}

// Add adds what another node's log knows.
func (t *Trace) Add(other *Trace) {
	if other.Last != nil && (t.Last == nil || other.Last.Time.After(t.Last.Time)) {
		t.Last = other.Last
	}
	if t.Oldest.IsZero() || !other.Oldest.IsZero() && other.Oldest.Before(t.Oldest) {
		t.Oldest = other.Oldest
	}
	t.Done += other.Done
}

// A PreviewFile is a file that the preview of a draft would have written.
type PreviewFile struct {
	Path  string `json:"path"`
	Size  int64  `json:"size"`            // bytes
	Type  string `json:"type,omitempty"`  // the media type, judged by the content
	Text  string `json:"text,omitempty"`  // the start of a text, without secrets
	Image []byte `json:"image,omitempty"` // all of an image, unless it is too large
	Error string `json:"error,omitempty"` // why the function's owner cannot read it
}

// A Postponement is what a batch has asked for one event with wake.Context.Postpone.
type Postponement struct {
	Delay  time.Duration `json:"delay_ns,omitempty"`
	Reason string        `json:"reason,omitempty"`
}

// Postponements are those of one call.
type Postponements map[fs.InvocationID]Postponement

// Has reports whether an event is postponed.
func (p Postponements) Has(id fs.InvocationID) bool {
	_, ok := p[id]
	return ok
}
