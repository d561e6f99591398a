// Package admin defines the requests and responses of a node's admin API. They travel as JSON, and
// the commands print the same JSON with --json. Each call is declared as a Method, which has one
// response, or as a Stream:
//
//	status, err := admin.GetStatus.Call(ctx, admin.Dial(admin.Socket(dataDir)), admin.None{})
package admin

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/fs/trust"
)

// The requests and responses. Each comment names the call that uses the type.
type (
	// Status is the response to "status". If no leader responds, Leader is empty, and the metrics
	// of the cluster are zero.
	Status struct {
		// Healthy says that there are no Problems.
		Healthy  bool          `json:"healthy"`
		Problems List[Problem] `json:"problems"` // worst first
		// Attention is all that needs a person: the Problems, and then the warnings.
		Attention List[Problem] `json:"attention,omitzero"`
		// Remarks are about the hardware, and do not keep a cluster from being healthy.
		Remarks List[Problem] `json:"remarks"`
		// Protection is nil without a leader, and when it is unknown.
		Protection *Protection `json:"protection,omitempty"`
		// Tiers is nil without a leader, and unless the cluster has both fast and bulk disks.
		Tiers *Tiers `json:"tiers,omitempty"`
		// Nodes is like the response to "node.list", but Left covers only the first few thousand
		// stripes.
		Nodes List[Node] `json:"nodes"`

		Version  string        `json:"version"`
		Uptime   time.Duration `json:"uptime_ns"`
		Mount    string        `json:"mount,omitempty"`
		Leader   string        `json:"leader"`
		Term     uint64        `json:"term"`
		Applied  uint64        `json:"applied"`
		Inodes   uint64        `json:"inodes"`
		Orphans  uint64        `json:"orphans"`
		Used     uint64        `json:"used"`     // bytes of shards on the disks
		Capacity uint64        `json:"capacity"` // bytes of user data
		Free     uint64        `json:"free"`     // bytes of user data
		Stripes  uint64        `json:"stripes"`
		Degraded uint64        `json:"degraded"` // stripes with missing shards
		// stripes known to be lost
		Lost uint64 `json:"lost"`
		// stripes that only the off-site copy has; they are neither Lost nor Unreadable
		OffsiteOnly uint64 `json:"offsite_only_stripes"`
		// stripes with too few reachable disks
		Unreadable uint64 `json:"unreadable"`
		Dead       uint64 `json:"dead"` // stripes awaiting deletion
		// estimated time until no stripe is degraded; 0 if none is, or if unknown
		RepairLeft float64      `json:"repair_left_seconds"`
		Data       DataDir      `json:"data"`
		Disks      List[Disk]   `json:"disks"`
		Groups     List[Group]  `json:"groups"`
		Mounts     List[Mount]  `json:"mounts"`
		Sessions   List[string] `json:"sessions"`
		Sandbox    List[string] `json:"sandbox"` // active layers of the functions' sandbox
		Programs   Programs     `json:"programs"`
		Running    int          `json:"running"` // function calls
		Repaired   uint64       `json:"repaired"`
		Compacted  uint64       `json:"compacted"`
		Packed     uint64       `json:"packed"`        // small files moved into shared stripes
		Demoted    uint64       `json:"demoted_bytes"` // data moved to the bulk disks
		Swept      uint64       `json:"swept"`
		RSS        uint64       `json:"rss"`      // bytes
		CPUIdle    float64      `json:"cpu_idle"` // idle fraction of the machine's CPUs, 0 to 1
		Goroutines int          `json:"goroutines"`
		// History is nil without a leader.
		History *HistoryState `json:"history,omitempty"`
		// Space and Format are nil without a leader.
		Space  *Space  `json:"space,omitempty"`
		Format *Format `json:"format,omitempty"`
		// Offsite is nil in the same cases.
		Offsite *Offsite `json:"offsite,omitempty"`
	}
	// DataDir describes the disk of the data directory, which holds the metadata.
	DataDir struct {
		Path string `json:"path"`
		Free uint64 `json:"free_bytes"`
		Low  bool   `json:"low"` // space is so low that new files are refused, or soon will be
		// Flush is the disk's fsync latency in seconds. Every close waits for one fsync.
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
		Slow     bool    `json:"slow,omitempty"` // much slower than its peers
	}
	// Group is a placement group.
	Group struct {
		ID       uint32       `json:"id"`
		Scheme   string       `json:"scheme"`
		Members  List[uint32] `json:"members"`
		Next     List[uint32] `json:"next,omitempty"` // the new members, during a rebalance
		Writable bool         `json:"writable"`
	}
	// Function is an element of the response to "trigger.list".
	Function struct {
		Name    string `json:"name"`
		Version string `json:"version"` // the live version
		State   string `json:"state"`   // one of the State constants
		// why the latest save was refused; the previous version stays live
		Refused string       `json:"refused,omitempty"`
		On      List[string] `json:"on"`
		Owner   uint32       `json:"owner"`
		// Rewound says that a restore or recovery has disabled the function.
		Rewound bool `json:"rewound,omitempty"`
		// OwnerIs says that the function is disabled because of its owner's account.
		OwnerIs  fs.Bar    `json:"owner_is,omitempty"`
		Deployed time.Time `json:"deployed"` // 1970 if never deployed
		// like Deployed, but absent if never deployed
		DeployedAt time.Time `json:"deployed_at,omitzero"`
		Queued     uint64    `json:"queued"`
		Done       uint64    `json:"done"`
		Failed     uint64    `json:"failed"`
		Dead       uint64    `json:"dead"`
		Backlog    uint64    `json:"backlog"` // with the files that its passes have yet to queue
		// Rejected counts those of Done whose files it has rejected.
		Rejected uint64 `json:"rejected,omitempty"`
		// RejectedInARow counts the files since its last success, or since `function dismiss`. It is
		// 0 while none of the last three is still rejected.
		RejectedInARow uint64 `json:"rejected_in_a_row,omitempty"`
		// Lost counts the files that other functions have deleted before its calls, since `function
		// dismiss`.
		Lost uint64 `json:"lost,omitempty"`
		// Unselected counts the events that were dropped because no rule of the live version selects
		// their files, under this leader.
		Unselected uint64 `json:"unselected,omitempty"`
		// Passes are its passes over files that have not ended, oldest first.
		Passes []funcapi.PassProgress `json:"passes,omitempty"`
		// Stepping lists the oldest ten events whose calls have asked for a further step.
		Stepping []funcapi.Stepping `json:"stepping,omitempty"`
		// Unfinished counts the dead letters, of the oldest 1,000, whose files' writers broke off.
		Unfinished uint64 `json:"unfinished,omitempty"`
		// LostVersions is how many of the dead letters are for versions that were overwritten or moved
		// away before their calls.
		LostVersions uint64 `json:"lost_versions,omitempty"`
		// Strays has the first files that were probably meant for it, and have not woken it.
		Strays     []Stray `json:"strays,omitempty"`
		MoreStrays bool    `json:"more_strays,omitempty"`
		// Attention has the function's entries of Status.Attention.
		Attention []Problem `json:"attention,omitempty"`
		// Problems are those for which it has said that it needs a person, oldest first.
		Problems []funcapi.Problem `json:"problems,omitempty"`
		// Recall is set while its live version is one of a sample that can lose data.
		Recall *Recall `json:"recall,omitempty"`
		// Missing says that its script has gone, and none has been accepted since. Its events wait.
		Missing bool `json:"missing,omitempty"`
		// LimitedUntil is the time until which a rate limit holds back the function's events.
		LimitedUntil time.Time `json:"limited_until,omitzero"`
		// Unrunnable says why no node can run the function or its programs, and what to do. Its
		// events wait until one can.
		Unrunnable string `json:"unrunnable,omitempty"`
		// Outage names an unreachable or busy server for which events wait, and what it does.
		Outage string `json:"outage,omitempty"`
		// OutageSince is when the present leader first found it so.
		OutageSince time.Time `json:"outage_since,omitzero"`
		// Postponed is for how many seconds it has been putting off an event, under this leader.
		Postponed float64 `json:"postponed_seconds,omitempty"`
		// Waits is the reason of its longest wait; see Invocation.Reason.
		Waits string `json:"waits,omitempty"`
		// Throttled says why its events wait although a worker is idle.
		Throttled string `json:"throttled,omitempty"`
		// WaitsFor has all of these reasons as values, most urgent first.
		WaitsFor []wait.Wait `json:"waits_for,omitempty"`
		// Pace covers the time since this node started. It is absent if the function was not
		// called.
		Pace *Pace `json:"pace,omitempty"`
	}
	// LogsRequest is the request of the stream "trigger.logs", which returns one Entry per line.
	LogsRequest struct {
		Trigger    string `json:"trigger,omitempty"`
		Invocation uint64 `json:"invocation,omitempty"`
		Follow     bool   `json:"follow,omitempty"`
		Last       int    `json:"last,omitempty"` // number of entries; 0 for all
		// Filters: entries must be no older than Since, must be failed attempts or refused scripts
		// if Failed is set, and must match Grep in their path, error or output.
		Since  time.Time `json:"since,omitzero"`
		Failed bool      `json:"failed,omitempty"`
		Grep   string    `json:"grep,omitempty"` // regular expression
	}
	// FunctionRequest selects one trigger to show or change.
	FunctionRequest struct {
		Trigger string `json:"trigger"`
		Version string `json:"version,omitempty"`
		Drop    bool   `json:"drop,omitempty"`
		// LastLive makes a rollback without a Version skip the versions that were rolled back.
		LastLive bool `json:"last_live,omitempty"`
		// Brief makes "trigger.show" leave out Recent, for which it may have to read the whole log.
		Brief bool `json:"brief,omitempty"`
		// After makes "trigger.dead" continue after this ID; see ReadDeadLetters.
		After fs.InvocationID `json:"after,omitempty"`
	}
	// RequeueRequest requeues dead letters or, with Drop, discards dead letters or waiting events.
	RequeueRequest struct {
		Trigger string            `json:"trigger"`
		IDs     []fs.InvocationID `json:"ids,omitempty"` // empty for all of the trigger's
		Drop    bool              `json:"drop,omitempty"`
		Waiting bool              `json:"waiting,omitempty"`
	}
	// CancelRequest asks "trigger.cancel" to stop running calls. The response is the number of
	// events that have become dead letters.
	CancelRequest struct {
		Trigger string            `json:"trigger"`
		IDs     []fs.InvocationID `json:"ids,omitempty"` // empty for all of the trigger's
	}
	// CancelPassesRequest asks "trigger.cancel-passes" to end passes over files. The response says
	// how far they had got.
	CancelPassesRequest struct {
		Trigger string `json:"trigger"`
		Over    string `json:"over,omitempty"` // the globs of one pass; empty for all
	}
	// WaitingRequest asks for the oldest waiting invocations of one trigger, or of all.
	WaitingRequest struct {
		Trigger string          `json:"trigger,omitempty"`
		Limit   int             `json:"limit"`
		After   fs.InvocationID `json:"after,omitempty"` // see Waiting.Next
		// File selects only the newest events at this path, an event of each function that waits
		// for the file, and the events with the IDs. Release 0.10.0 ignores both fields.
		File RawPath           `json:"file,omitempty"`
		IDs  []fs.InvocationID `json:"ids,omitempty"`
	}
	// Waiting is the response to "trigger.waiting".
	Waiting struct {
		Total       uint64           `json:"total"`
		Invocations List[Invocation] `json:"invocations"`
		// Unrunnable holds Function.Unrunnable by name, for the functions that have waiting events.
		Unrunnable map[string]string `json:"unrunnable,omitempty"`
		// Next, unless it is 0, is the After of a request for the events that did not fit.
		Next fs.InvocationID `json:"next,omitempty"`
	}
	// FunctionDetail is the response to "trigger.show".
	FunctionDetail struct {
		Function
		Budget   Budget        `json:"budget"`
		When     List[string]  `json:"when"`
		HTTP     List[string]  `json:"http"`          // URL prefixes it may request
		Secrets  List[string]  `json:"secrets"`       // names of the secrets it may read
		Run      []string      `json:"run,omitempty"` // names of the programs it may run
		TCP      []string      `json:"tcp,omitempty"` // where it may connect
		Next     time.Time     `json:"next,omitzero"` // next scheduled run
		Versions List[Version] `json:"versions"`
		Script   string        `json:"script,omitempty"` // the path of the file that has its directives
		// source by file name, of the requested version or else the live one
		Files  map[string]string `json:"files"`
		Recent List[Entry]       `json:"recent"`

		Needs []string `json:"needs,omitempty"` // as in //wake:needs

		Group uint32 `json:"group,omitempty"` // that it runs with
		// OwnerReason says why it does not run as the user and group of its script.
		OwnerReason string `json:"owner_reason,omitempty"`
		// Writers are the groups and users who may write its script, and so act as its owner.
		Writers []string `json:"writers,omitempty"`
		// Asked is the budget of its script, if --owner-budget makes Budget smaller.
		Asked *Budget `json:"asked_budget,omitempty"`

		Params    []funcapi.Param      `json:"params,omitempty"`
		Rights    []funcapi.ReviewLine `json:"rights,omitempty"`    // what it may do, as in a review
		Installed *funcapi.Origin      `json:"installed,omitempty"` // nil if it has no lock

		ImageOnNodes []funcapi.ImageOnNode `json:"image_on_nodes,omitempty"` // nil if it has no image
	}
)

// NeedsPerson reports whether the status warns of the function, or its row has a fault of its own.
func (f *Function) NeedsPerson() bool {
	return len(f.Attention) > 0 || f.Missing || f.Unrunnable != "" || len(f.Strays) > 0
}

// MaxTokenLife is the longest time for which an unused token stays valid.
const MaxTokenLife = 365 * 24 * time.Hour

// The states of a function.
const (
	StateLive     = "live"
	StateDisabled = "disabled" // its events stay queued
	StateMissing  = "missing"  // see Function.Missing
	StateRefused  = "refused"  // no version has ever been live
)

type (
	// TokenRequest asks "token.new" for a token that is valid for Expires, or "token.revoke" to
	// revoke one. "token.terms" makes a token with Terms, which never expires if it is reusable and
	// Expires is 0. "token.folder" makes one whose Terms have a folder.
	TokenRequest struct {
		ID      string        `json:"id,omitempty"`
		Expires time.Duration `json:"expires,omitempty"`
		Role    string        `json:"role,omitempty"` // "mount" (the default) or "node"
		trust.Terms
	}
	// Token is the response to "token.new". "token.list" returns a list of members.
	Token struct {
		Text   string       `json:"text"`
		Member trust.Member `json:"member"`
		// Warning says what must be done before the token is of use.
		Warning string `json:"warning,omitempty"`
	}
)

// Method returns the call that makes the token.
func (q *TokenRequest) Method() Method[TokenRequest, Token] {
	switch {
	case q.Folder != "":
		return AddTokenForFolder
	case q.Terms != trust.Terms{}:
		return AddTokenWithTerms
	}
	return AddToken
}

// Writable reports whether new data can be stored: some placement group has its disks and free
// space.
func (s *Status) Writable() bool {
	return len(s.Groups) == 0 || slices.ContainsFunc(s.Groups, func(g Group) bool { return g.Writable })
}

// Build is what "wakefs version" prints.
type Build struct {
	Version  string `json:"version"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// WebRequest is the request of "web". The response is a link to the console.
type WebRequest struct {
	LogOut bool `json:"log_out,omitempty"` // end all sessions instead
}

// SecretRequest sets or removes a secret.
type SecretRequest struct {
	Name  string `json:"name"`
	Value string `json:"value,omitempty"`
	Owner uint32 `json:"owner"`
}

// CheckRequest is the request of the stream "fsck", which returns one CheckReport per line. The
// last has Done set.
type CheckRequest struct {
	Quick  bool `json:"quick,omitempty"`  // check only that shards exist, not their checksums
	Repair bool `json:"repair,omitempty"` // repair damaged stripes and metadata
}

// CheckReport holds the progress and the findings of a check.
type CheckReport struct {
	Phase    string       `json:"phase"`
	At       uint64       `json:"at"`
	Of       uint64       `json:"of"`
	Done     bool         `json:"done"`
	Inodes   uint64       `json:"inodes"`
	Stripes  uint64       `json:"stripes"`
	Shards   uint64       `json:"shards"`
	Missing  uint64       `json:"missing"`  // shards that are absent or on an unreadable disk
	Corrupt  uint64       `json:"corrupt"`  // shards that fail their checksums
	Lost     uint64       `json:"lost"`     // stripes with too few shards to reconstruct
	Dangling uint64       `json:"dangling"` // extents whose stripe is not recorded
	Repaired uint64       `json:"repaired"` // shards that were rebuilt
	Problems List[string] `json:"problems"` // descriptions of the first problems
	Files    List[string] `json:"files"`    // paths of the first hundred files that have lost data

	// OffsiteOnly counts the stripes that only the off-site copy has. They are not among the above.
	OffsiteOnly uint64 `json:"offsite_only_stripes"`

	Metadata MetadataCheck `json:"metadata"`
}

// MetadataCheck holds the findings of a check of the metadata itself.
type MetadataCheck struct {
	Violations uint64 `json:"violations"` // broken invariants, such as a file without a name
	Repaired   uint64 `json:"repaired"`   // violations that were repaired
	// The replicas, by node name: those that agree at one raft index, those that differ from them,
	// and those that could not be compared.
	Equal     List[string] `json:"equal"`
	Different List[string] `json:"different"`
	Unchecked List[string] `json:"unchecked"`
}

// Damaged reports whether the metadata has damage that is not known to be repaired.
func (m *MetadataCheck) Damaged() bool { return m.Violations > m.Repaired || len(m.Different) > 0 }

// WaitRequest asks "trigger.wait" to respond once the functions are idle.
type WaitRequest struct {
	Trigger string        `json:"trigger,omitempty"` // empty for all
	Timeout time.Duration `json:"timeout_ns"`
	// File limits the wait to saved scripts, and to the arrival of the file at this path, or of those
	// below it. It then waits for no call.
	File RawPath `json:"file,omitempty"`
}

// WaitEnd is the response to "trigger.wait". It is empty for a request with File.
type WaitEnd struct {
	// Failed counts the dead letters that no other wait had reported when this one began.
	Failed int `json:"failed,omitempty"`
	// Blocked counts the events that wait for another function until a person acts.
	Blocked int `json:"blocked,omitempty"`
	// Files has the first of both kinds.
	Files []Outcome `json:"files,omitempty"`
}

// MaxWaitEndFiles limits WaitEnd.Files.
const MaxWaitEndFiles = 10

// RunRequest is the request of the stream "trigger.run", which returns one RunReport per line. The
// last has Done set.
type RunRequest struct {
	Trigger string `json:"trigger"`
	Over    string `json:"over"`            // glob of absolute paths
	After   string `json:"after,omitempty"` // resume after this path
	Since   int64  `json:"since,omitempty"` // only files changed at or after this time, ns
	// SinceVersion is a prefix of a version. It selects the files that this version may have
	// handled.
	SinceVersion string `json:"since_version,omitempty"`
	DryRun       bool   `json:"dry_run,omitempty"` // list the files without queuing events
	// with DryRun: call the function and discard its changes
	Effects bool `json:"effects,omitempty"`
	Now     bool `json:"now,omitempty"` // Over matches one file, which is to be the next
	// OutsideRules lets Over select files that no rule of the function matches. Now implies it.
	OutsideRules bool `json:"outside_rules,omitempty"`
	// Due is the time for which a run without files stands, in ns. 0 is the present.
	Due int64 `json:"due,omitempty"`
}

// RunReport holds the progress of a backfill.
type RunReport struct {
	Scanned uint64 `json:"scanned"`      // directory entries examined
	Of      uint64 `json:"of,omitempty"` // total entries; 0 if unknown
	Matched uint64 `json:"matched"`      // files that match the glob and the time
	Queued  uint64 `json:"queued"`       // matched files that get an event
	// matched files skipped because an event is already waiting
	Waiting uint64 `json:"waiting"`
	Next    bool   `json:"next,omitempty"` // the file goes before all others
	// Unknown counts the files that a run by states has left out, for lack of a record.
	Unknown uint64 `json:"unknown,omitempty"`
	// MovedBack counts the matched files that such a run moves to the paths that they were sent to.
	MovedBack uint64 `json:"moved_back,omitempty"`
	// Left counts the files that have such a state and cannot be run, and FirstLeft is one of them.
	Left      uint64 `json:"left,omitempty"`
	FirstLeft string `json:"first_left,omitempty"`

	// OutsideRules counts the files of the glob that no rule of the function matches. They are
	// among Matched only if the request has asked for them.
	OutsideRules      uint64 `json:"outside_rules,omitempty"`
	FirstOutsideRules string `json:"first_outside_rules,omitempty"`

	Last  string       `json:"last,omitempty"` // everything up to this path is done
	Paths List[string] `json:"paths"`          // dry run: the files matched since the last report
	// Previews describe what the function would have done for the files since the last report.
	Previews List[Entry] `json:"previews"`
	Done     bool        `json:"done"`
}

// WatchAnswer is the response to "watch".
type WatchAnswer struct {
	Mount  string               `json:"mount,omitempty"`
	Events []funcapi.WatchEvent `json:"events"`
	// the bytes of Mount, if they are not UTF-8
	RawMount []byte `json:"mount_base64,omitempty"`
}

// Watch is a named watch, in the response to "watch.list".
type Watch struct {
	Name    string    `json:"name"`
	On      string    `json:"on"`                 // its rule, as in //wake:on
	Waiting uint64    `json:"waiting"`            // events that no program has acknowledged
	Oldest  time.Time `json:"oldest_at,omitzero"` // the time of the first of them

	Dead   uint64              `json:"dead"`            // events that it has given up on
	Holder funcapi.WatchHolder `json:"holder,omitzero"` // the process that gets its events
}

// Damaged reports whether the check found damage that it did not repair.
func (r *CheckReport) Damaged() bool {
	return r.Missing+r.Corrupt+r.Lost+r.Dangling > r.Repaired || r.Lost+r.Dangling+r.OffsiteOnly > 0 || r.Metadata.Damaged()
}

// Trial describes one call of a script that was run without a node.
type Trial struct {
	funcapi.Entry
	Files []TrialFile `json:"files"`
	// why the event would not have woken the script; empty if it would
	Asleep string `json:"-"`
}

// TrialFile is a file that the call created, changed or removed.
type TrialFile struct {
	Path string `json:"path"`
	Size int64  `json:"size"`           // -1 if removed
	Head string `json:"head,omitempty"` // the first bytes, if they are text
}
