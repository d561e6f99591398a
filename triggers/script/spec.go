package script

import (
	"slices"
	"time"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Spec holds the settings from a script's directives. It is plain data, and may be stored and sent.
type Spec struct {
	Name    string      `json:"name"`    // of the trigger
	Version string      `json:"version"` // SHA-256 of the source, 64 hexadecimal digits
	Rules   []Rule      `json:"rules"`   // at least one, unless Every is set
	Budget  wake.Budget `json:"budget"`  // of one invocation
	// concurrent invocations in the cluster, at least 1
	Concurrency int `json:"concurrency"`
	// It uses no network and does not set Concurrency, so it may run on all workers of the cluster.
	Scales bool `json:"scales,omitempty"`
	// including the first; then the event is a dead letter
	Attempts int `json:"attempts"`
	// It may use the network and does not set Attempts, so a call whose server is unreachable or
	// busy uses none.
	WaitsForServers bool `json:"waits_for_servers,omitempty"`

	Module Module `json:"module,omitempty"` // set if it has packages of its own

	// names that must be whole too, relative to the folder of a file that is ready; see NeedsOf
	Needs []string `json:"needs,omitempty"`
	// how long a file must be unchanged; 0 for no delay
	Settle time.Duration `json:"settle_ns,omitempty"`
	// see ParseSchedule; empty for no schedule
	Every string `json:"every,omitempty"`
	// most events per HandleBatch; 0 for Handle
	Batch int `json:"batch,omitempty"`
	// how long an event waits for a full batch
	BatchWait time.Duration `json:"batch_wait_ns,omitempty"`
	// runs only while the node is mostly idle
	Idle   bool    `json:"idle,omitempty"`
	Limits []Limit `json:"limits,omitempty"` // rate limits across all calls
	// which events are serialized; one of Orders
	Order string `json:"order"`
	// its calls make no undo records
	NoHistory bool `json:"no_history,omitempty"`
	// it is called once more for an event that has failed for good; see wake.Context.Failure
	Failures bool `json:"failures,omitempty"`

	HTTP    []string `json:"http,omitempty"`    // URL prefixes that it may request; see ParsePrefix
	Secrets []string `json:"secrets,omitempty"` // names of the secrets that it may read
	Run     []string `json:"run,omitempty"`     // programs that it may run; see IsProgramFile

	// the files on the node of those programs that it names as NAME=FILE
	RunFiles map[string]string `json:"run_files,omitempty"`
	// further paths of the node that its programs can read
	NodePaths []string `json:"node_paths,omitempty"`
	// where its command runs instead of on the node; nil for none
	Image *Image `json:"image,omitempty"`

	TCP      []string `json:"tcp,omitempty"`      // where it may connect; see ParseDestination
	Loopback bool     `json:"loopback,omitempty"` // its programs may use TCP among themselves
	Scratch  int64    `json:"scratch,omitempty"`  // bytes of disk for its programs' /tmp; 0: memory

	Status bool `json:"status,omitempty"` // it may read what needs a person in the cluster
	// Usage is the folder for which it may read what all users store and use, or "".
	Usage string `json:"usage,omitempty"`

	Read  []string `json:"read,omitempty"`  // folders that it may read; see Confined
	Write []string `json:"write,omitempty"` // folders that it may read and write

	Params []funcapi.Param `json:"params,omitempty"`
	Files  []string        `json:"files,omitempty"` // globs of its other files, relative to the script
	// its own changes do not wake it
	IgnoreOwn bool `json:"ignore_own,omitempty"`
	// a content that it has handled does not wake it under another name
	IgnoreHandled bool `json:"ignore_handled,omitempty"`

	// globs for the files that it only appends to
	Appends []string `json:"appends,omitempty"`
	// files and folders in which its results are like any new file, whatever it has read
	Publish []string `json:"publish,omitempty"`
	// files and folders in which the result of one file may replace that of another
	Overwrite []string `json:"overwrite,omitempty"`

	// `wakefs function new` has written it around a command line, so its author may know no Go
	FromCommand bool `json:"from_command,omitempty"`

	Compiled bool   `json:"compiled,omitempty"` // it is not interpreted
	Build    *Build `json:"build,omitempty"`    // nil until it is built
}

// A Rule selects the events that wake a trigger: those with one of its types whose path matches one
// of its globs and none of its exclusions. Globs match whole absolute paths: * and ? stay within a
// name, ** spans any number of directories, {a,b} matches either, [a-c] is a class, and \ escapes.
type Rule struct {
	Events  []wake.EventType `json:"events"`
	Folder  bool             `json:"folder,omitempty"` // also for the files inside a moved folder
	Globs   []string         `json:"globs"`
	Exclude []string         `json:"exclude,omitempty"`
	// Ready limits arrivals to whole files. Such a rule also has Temporary and, unless it is a
	// pass, wake.Arrive and Folder.
	Ready bool `json:"ready,omitempty"`
}

// IsPass reports whether the rule has the globs of the schedule. No change matches such a rule. Its
// files arrive at each scheduled time.
func (r *Rule) IsPass() bool { return slices.Contains(r.Events, wake.Every) }

// AsCalled returns the Spec as its handler sees it, for a trial: a schedule with globs becomes a
// rule for arrivals.
func (s *Spec) AsCalled() *Spec {
	i := slices.IndexFunc(s.Rules, func(r Rule) bool { return r.IsPass() })
	if i < 0 {
		return s
	}

	called := *s
	called.Every = ""
	called.Rules = slices.Clone(s.Rules)
	called.Rules[i].Events = []wake.EventType{wake.Arrive}
	return &called
}

// Folder is the word in a rule's event list that sets Rule.Folder.
const Folder = "folder"

// Orders lists the values of Spec.Order. They serialize the events of one file (the default), no
// events, those in one directory, or all of the trigger's.
var Orders = []string{"file", "none", "directory", "trigger"}

// Defaults for settings that a script omits.
const (
	DefaultConcurrency = 4
	DefaultAttempts    = 5
)

// DefaultBudget returns the budget of a script that has no //wake:budget directive.
func DefaultBudget() wake.Budget {
	return wake.Budget{
		CPU: 10 * time.Second, Wall: time.Minute, Memory: 128 << 20,
		Read: 1 << 30, Write: 1 << 30, Ops: 100_000,
	}
}

// Wakes reports whether an event wakes the trigger. A rename does if its new or old path matches;
// other types ignore oldPath.
func (s *Spec) Wakes(typ wake.EventType, path, oldPath string) bool {
	for i := range s.Rules {
		if s.Rules[i].Matches(typ, path) || typ == wake.Rename && s.Rules[i].Matches(typ, oldPath) {
			return true
		}
	}
	return false
}

// Matches reports whether the rule selects events of the given type for path.
func (r *Rule) Matches(typ wake.EventType, path string) bool {
	match := func(glob string) bool { return doublestar.MatchUnvalidated(FilesOf(glob), path) }
	return slices.Contains(r.Events, typ) && slices.ContainsFunc(r.Globs, match) && !slices.ContainsFunc(r.Exclude, match)
}

// Handler returns the name of the function that the script must declare.
func (s *Spec) Handler() string {
	if s.Batch > 0 {
		return "HandleBatch"
	}
	return "Handle"
}
