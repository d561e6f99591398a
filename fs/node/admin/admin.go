// Package admin is what a person or a program may ask of a running node, and its answers: one type for each, as JSON
// has them, which is also what the commands print with --json. Call asks, Lines asks for an answer of many parts.
package admin

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/triggers"
)

// What the commands ask a node, by name of the call. Requests and answers are JSON, and
// what --json prints.
type (
	// Status answers "status".
	Status struct {
		Version    string        `json:"version"`
		Uptime     time.Duration `json:"uptime_ns"`
		Mount      string        `json:"mount,omitempty"`
		Leader     string        `json:"leader"`
		Term       uint64        `json:"term"`
		Applied    uint64        `json:"applied"`
		Inodes     uint64        `json:"inodes"`
		Orphans    uint64        `json:"orphans"`
		Used       uint64        `json:"used"`     // bytes of shards on the disks
		Capacity   uint64        `json:"capacity"` // bytes of user data
		Free       uint64        `json:"free"`     // bytes of user data
		Stripes    uint64        `json:"stripes"`
		Degraded   uint64        `json:"degraded"`            // stripes with missing shards
		Lost       uint64        `json:"lost"`                // of these, stripes that are known to be lost; those beyond the first thousands are not counted
		Unreadable uint64        `json:"unreadable"`          // stripes of which too few disks are there now; those beyond the first thousands are not counted
		Dead       uint64        `json:"dead"`                // stripes to be deleted
		RepairLeft float64       `json:"repair_left_seconds"` // until no stripe misses a shard, if it goes on as it does; 0: none does, or nobody can tell
		Data       DataDir       `json:"data"`
		Disks      List[Disk]    `json:"disks"`
		Groups     List[Group]   `json:"groups"`
		Mounts     List[Mount]   `json:"mounts"`
		Sessions   List[string]  `json:"sessions"`
		Sandbox    List[string]  `json:"sandbox"` // the active layers around functions
		Running    int           `json:"running"` // functions
		Repaired   uint64        `json:"repaired"`
		Compacted  uint64        `json:"compacted"`
		Packed     uint64        `json:"packed"` // small files moved into shared stripes
		Swept      uint64        `json:"swept"`
		RSS        uint64        `json:"rss"`      // bytes
		CPUIdle    float64       `json:"cpu_idle"` // share of the machine's processors, 0 to 1
		Goroutines int           `json:"goroutines"`
	}
	// DataDir is the disk of the node's data directory, which has the metadata.
	DataDir struct {
		Path string `json:"path"`
		Free uint64 `json:"free_bytes"`
		Low  bool   `json:"low"` // new files are refused, or soon will be
		// Flush is how long a flush takes there, seconds: each close waits for one.
		Flush float64 `json:"flush_seconds"`
	}
	// Disk is a chunk server of the node.
	Disk struct {
		ID       uint32  `json:"id"`
		Path     string  `json:"path"`
		Score    float64 `json:"score"` // 0..100
		Capacity uint64  `json:"capacity"`
		Free     uint64  `json:"free"`
		Shards   uint64  `json:"shards"`
		Live     uint64  `json:"live"` // bytes
		Latency  float64 `json:"latency_s"`
		Failed   string  `json:"failed,omitempty"`
	}
	// Group is a placement group.
	Group struct {
		ID       uint32       `json:"id"`
		Scheme   string       `json:"scheme"`
		Members  List[uint32] `json:"members"`
		Next     List[uint32] `json:"next,omitempty"` // who they will be, while some move
		Writable bool         `json:"writable"`
	}
	// Function is an element of the answer to "trigger.list".
	Function struct {
		Name       string       `json:"name"`
		Version    string       `json:"version"`           // the live one
		State      string       `json:"state"`             // one of those below
		Refused    string       `json:"refused,omitempty"` // what is wrong with the newest save; the version before stays live
		On         List[string] `json:"on"`
		Owner      uint32       `json:"owner"`
		Deployed   time.Time    `json:"deployed"`             // 1970 if it never was
		DeployedAt time.Time    `json:"deployed_at,omitzero"` // the same, absent if it never was
		Queued     uint64       `json:"queued"`
		Done       uint64       `json:"done"`
		Failed     uint64       `json:"failed"`
		Dead       uint64       `json:"dead"`
		Backlog    uint64       `json:"backlog"`
		// LimitedUntil is when its events go on that wait because of a limit.
		LimitedUntil time.Time `json:"limited_until,omitzero"`
		// Pace is of this node since its start; absent if the function was not called.
		Pace *Pace `json:"pace,omitempty"`
	}
	// LogsRequest asks the stream "trigger.logs", whose answer is an Entry a line.
	LogsRequest struct {
		Trigger    string `json:"trigger,omitempty"`
		Invocation uint64 `json:"invocation,omitempty"`
		Follow     bool   `json:"follow,omitempty"`
		Last       int    `json:"last,omitempty"` // entries; 0: all
		// The others are left out that are older than Since, no Failed attempts or refused scripts, or without a match of Grep in
		// their path, error and output.
		Since  time.Time `json:"since,omitzero"`
		Failed bool      `json:"failed,omitempty"`
		Grep   string    `json:"grep,omitempty"` // regular expression
	}
	// FunctionRequest asks about or changes one trigger.
	FunctionRequest struct {
		Trigger string `json:"trigger"`
		Version string `json:"version,omitempty"`
		Drop    bool   `json:"drop,omitempty"`
	}
	// RequeueRequest revives or (Drop) forgets dead letters, or forgets what waits.
	RequeueRequest struct {
		Trigger string            `json:"trigger"`
		IDs     []fs.InvocationID `json:"ids,omitempty"` // empty: all of the trigger
		Drop    bool              `json:"drop,omitempty"`
		Waiting bool              `json:"waiting,omitempty"`
	}
	// WaitingRequest asks for the first invocations that wait, of one trigger or of all.
	WaitingRequest struct {
		Trigger string `json:"trigger,omitempty"`
		Limit   int    `json:"limit"`
	}
	// Waiting answers "trigger.waiting".
	Waiting struct {
		Total       uint64           `json:"total"`
		Invocations List[Invocation] `json:"invocations"`
	}
	// FunctionDetail answers "trigger.show".
	FunctionDetail struct {
		Function
		Budget   Budget            `json:"budget"`
		When     List[string]      `json:"when"`
		HTTP     List[string]      `json:"http"`          // what it may request
		Secrets  List[string]      `json:"secrets"`       // the names of those that it may use
		Next     time.Time         `json:"next,omitzero"` // of its schedule
		Versions List[Version]     `json:"versions"`
		Files    map[string]string `json:"files"` // by name; of the live version, or of the one asked for
		Recent   List[Entry]       `json:"recent"`
	}
)

// MaxTokenLife is how long a token may wait for its use.
const MaxTokenLife = 365 * 24 * time.Hour

// The states of a function.
const (
	StateLive     = "live"
	StateDisabled = "disabled" // its events wait
	StateRefused  = "refused"  // nothing that was saved was ever live
)

type (
	// TokenRequest asks "token.new" for a token that lives for Expires, or "token.revoke" to take one back.
	TokenRequest struct {
		ID      string        `json:"id,omitempty"`
		Expires time.Duration `json:"expires,omitempty"`
		Role    string        `json:"role,omitempty"` // mount, the default, or node
	}
	// Token is the answer to "token.new"; that to "token.list" is a list of members.
	Token struct {
		Text   string       `json:"text"`
		Member trust.Member `json:"member"`
	}
)

// Writable tells whether new data can be stored: there is a group whose disks are there and have room.
func (s *Status) Writable() bool {
	return len(s.Groups) == 0 || slices.ContainsFunc(s.Groups, func(g Group) bool { return g.Writable })
}

// Build is what "wakefs version" prints.
type Build struct {
	Version  string `json:"version"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// SecretRequest sets or removes a secret.
type SecretRequest struct {
	Name  string `json:"name"`
	Value string `json:"value,omitempty"`
	Owner uint32 `json:"owner"`
}

// CheckRequest asks the stream "fsck", whose answer is a CheckReport a line; the last has Done.
type CheckRequest struct {
	Quick  bool `json:"quick,omitempty"`  // whether shards are there, not whether they are sound
	Repair bool `json:"repair,omitempty"` // make damaged stripes and metadata whole
}

// CheckReport is how far a check is and what it found.
type CheckReport struct {
	Phase    string       `json:"phase"`
	At       uint64       `json:"at"`
	Of       uint64       `json:"of"`
	Done     bool         `json:"done"`
	Inodes   uint64       `json:"inodes"`
	Stripes  uint64       `json:"stripes"`
	Shards   uint64       `json:"shards"`
	Missing  uint64       `json:"missing"`  // shards that are not where they belong, or on a disk that cannot be read
	Corrupt  uint64       `json:"corrupt"`  // shards that fail their checksums
	Lost     uint64       `json:"lost"`     // stripes with fewer shards left than it takes
	Dangling uint64       `json:"dangling"` // extents whose stripe is not recorded
	Repaired uint64       `json:"repaired"` // shards that are whole again
	Problems List[string] `json:"problems"` // the first of them, in words
	Files    List[string] `json:"files"`    // paths of files of which something is lost: the first hundred

	Metadata MetadataCheck `json:"metadata"`
}

// MetadataCheck is what a check of the metadata itself found.
type MetadataCheck struct {
	Violations uint64 `json:"violations"` // of the metadata's invariants, such as a file without a name
	Repaired   uint64 `json:"repaired"`   // of them
	// The nodes that have the metadata, by name: those that agree at one log index, those that differ
	// from them, and those that could not be compared.
	Equal     List[string] `json:"equal"`
	Different List[string] `json:"different"`
	Unchecked List[string] `json:"unchecked"`
}

// Damaged reports whether the metadata has damage that is not known to be repaired.
func (m *MetadataCheck) Damaged() bool { return m.Violations > m.Repaired || len(m.Different) > 0 }

// WaitRequest asks "trigger.wait" to answer when nothing is left to do.
type WaitRequest struct {
	Trigger string        `json:"trigger,omitempty"` // empty: all
	Timeout time.Duration `json:"timeout_ns"`
}

// RunRequest asks the stream "trigger.run", whose answer is a RunReport a line; the last has Done.
type RunRequest struct {
	Trigger string `json:"trigger"`
	Over    string `json:"over"`            // glob of absolute paths
	After   string `json:"after,omitempty"` // begin behind this path
	Since   int64  `json:"since,omitempty"` // ns: only what changed at or after it
	// SinceVersion is the beginning of a version: only files that it may have handled.
	SinceVersion string `json:"since_version,omitempty"`
	DryRun       bool   `json:"dry_run,omitempty"` // name the files, queue nothing
	Effects      bool   `json:"effects,omitempty"` // with DryRun: call the function and drop what it does
}

// RunReport is how far a backfill is.
type RunReport struct {
	Scanned uint64       `json:"scanned"`        // entries looked at
	Of      uint64       `json:"of,omitempty"`   // of how many; 0: not known
	Matched uint64       `json:"matched"`        // files that the glob and the time are true of
	Queued  uint64       `json:"queued"`         // of these
	Waiting uint64       `json:"waiting"`        // of these, left out because an event of theirs waits already
	Last    string       `json:"last,omitempty"` // everything up to this path is done
	Paths   List[string] `json:"paths"`          // of a dry run: the files, since the last report
	// Previews are what the function would have done, since the last report.
	Previews List[Entry] `json:"previews"`
	Done     bool        `json:"done"`
}

// WatchAnswer answers "watch".
type WatchAnswer struct {
	Mount  string                `json:"mount,omitempty"`
	Events []triggers.WatchEvent `json:"events"`
}

// Damaged tells whether something is wrong that the check did not repair.
func (r *CheckReport) Damaged() bool {
	return r.Missing+r.Corrupt+r.Lost+r.Dangling > r.Repaired || r.Lost+r.Dangling > 0 || r.Metadata.Damaged()
}

// Trial is what the script did.
type Trial struct {
	triggers.Entry
	Files  []TrialFile `json:"files"`
	Asleep string      `json:"-"` // why the event would not have woken the script; empty if it would
}

// TrialFile is a file that is there after the run and was not before, or not so.
type TrialFile struct {
	Path string `json:"path"`
	Size int64  `json:"size"`           // -1: it was removed
	Head string `json:"head,omitempty"` // the first bytes, if they are text
}
