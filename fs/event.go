package fs

// ScriptDir is the directory whose files are functions. Changes in it cause no events.
const ScriptDir = "/triggers"

// EventType says what happened. Types are bits, so an EventType can also be a set.
type EventType uint16

// The types of event. The bits are stored, so a new type takes the bit after the last constant.
const (
	EventCreate EventType = 1 << iota // an inode got its first name
	EventClose                        // a file was closed after a write
	// a complete file is now here: closed after a write, renamed or linked in
	EventArrive
	EventRename // a name moved
	EventRemove // a name was removed
	EventAttrib // attributes or extended attributes changed
	EventEvery  // a trigger's schedule came due; has no file
	EventFolder // a folder moved and its files await events; see Unfold

	// EventUncovered is only for a Match: files also arrive when their folder moves from a path
	// that Not excludes to one that it does not.
	EventUncovered
	// EventRestricted is only for a Match: the trigger gets only events of files that its owner can
	// find. Because the rule is part of the registration, replaying an earlier release's log gives
	// the same result as before.
	EventRestricted
	// EventReady is only for a Match with EventArrive: the rule wants only whole files. The leader
	// checks that before each call.
	EventReady
	// EventForeign is only for a Match: the trigger's own changes are not queued, so they cannot
	// replace an event that settles.
	EventForeign
	// EventUnhandled is only for a Match: an arrival is not queued if a call has handled the file's
	// content, under any name.
	EventUnhandled
)

// EventNames are the names of the types in the order of their bits. It cannot grow: its length is
// part of its released type, and the next three bits are taken by flags of a Match. String and
// ParseEventType must name a new type themselves.
var EventNames = [...]string{"create", "close", "arrive", "rename", "remove", "attrib", "every", "folder"}

func (t EventType) String() string {
	s := ""
	for i, n := range EventNames {
		if t&(1<<i) != 0 {
			if s != "" {
				s += ","
			}
			s += n
		}
	}
	return s
}

// ParseEventType is the inverse of String for a single type. It returns 0 for an unknown name.
func ParseEventType(name string) EventType {
	for i, n := range EventNames {
		if n == name {
			return 1 << i
		}
	}
	return 0
}

// MaxChain is the length of Event.Chain at which an invocation becomes a dead letter at once, with
// the cycle as its error. The first entry of a longer chain that is no cycle holds several names,
// separated by slashes.
const MaxChain = 8

// Event records a change. It is written by the Tx that made the change.
type Event struct {
	Type    EventType // one bit
	Path    string    // absolute, from the root of the file system
	OldPath string    // the previous path, if a rename led to the event
	Ino     Ino
	Mode    uint32
	Version Version // of the inode after the change
	Size    int64
	UID     uint32
	GID     uint32
	Time    int64    // ns
	Chain   []string // the triggers that led to it, the oldest first
	After   string   `json:",omitempty"` // EventFolder: entries up to this name are done

	// For EventFolder, if Txs are numbered. Until is the Tx that moved or opened the folder; names
	// from then on have events of their own. Files that are unchanged since before Since have
	// arrived already.
	Since, Until TxNum `json:"-"`

	// Pass is the ID of the pass over files that has queued the event, or 0. That is the time at
	// which it was due, or PassOfOne. Step counts the calls that have committed and asked to be called
	// again.
	Pass uint64 `json:",omitempty"`
	Step uint64 `json:",omitempty"`

	// Selector says what has selected the file of a pass.
	Selector Selector `json:"-"`
	// FromJob says that a call for a job has caused the event, or Undo.Again; see IsJob.
	FromJob bool `json:"-"`
	// Input is what the last step has left at Path. It is zero if that is no regular file.
	Input Content `json:"-"`

	// Loop is set if the event wakes a trigger that is in its Chain. It names the first call that led
	// to such an event. When one event of a loop gets too deep, all become dead letters.
	Loop InvocationID `json:"-"`
}

// A Selector is what has selected a file for a pass. The values are stored.
type Selector uint8

// The selectors.
const (
	ByPerson Selector = iota // with a glob or a path that goes beyond the function's rules
	ByRule                   // of a schedule
	ByBoth                   // a person has named it, and a rule selects it too
)

// Again returns the selector for a retry or an undo. A person who has only repeated a rule has not
// asked for the file under a corrected one.
func (s Selector) Again() Selector { return min(s, ByRule) }

// A Content identifies what a file contains, by its Attr.DataVersion.
type Content struct {
	Ino     Ino
	Version Version
}

// PassOfOne is the Event.Pass of a single file for which a person waits.
const PassOfOne = 1

// IsJob reports whether the event yields to new files: it belongs to a pass, is a further step,
// repeats an undone call, or descends from one of those.
func (e *Event) IsJob() bool { return e.Pass > PassOfOne || e.Step > 0 || e.FromJob }

// PassBegan returns when the event's pass began, in ns. It is Time if there is none.
func (e *Event) PassBegan() int64 {
	if e.Pass <= PassOfOne {
		return e.Time
	}
	return min(int64(e.Pass), e.Time)
}

// IsNamed reports whether a person has chosen the event's file, whatever the function's rules
// select.
func (e *Event) IsNamed() bool { return e.Pass != 0 && e.Selector != ByRule }

// Supersedes reports whether an event can stand for an earlier one that is still settling. That
// must hide no name from the function: neither another hard link, nor the old path of a rename. A
// change of attributes does not stand for a new content. A change and the event of a pass leave
// each other alone, since the former may be skipped as a repetition, and the latter canceled.
func (e *Event) Supersedes(earlier *Event) bool {
	if e.Type == EventAttrib && earlier.Type&(EventArrive|EventClose) != 0 {
		return false
	}
	if (e.Pass == 0) != (earlier.Pass == 0) {
		return false
	}
	if earlier.Type == EventRename {
		return e.Type == EventRename && e.Path == earlier.Path && e.OldPath == earlier.OldPath
	}
	wasMoved := e.Ino == earlier.Ino && e.OldPath == earlier.Path
	return e.Path == earlier.Path || wasMoved
}

// Match is one pattern of a trigger: events of these types, of paths that match a glob of
// Globs and none of Not. Globs are doublestar patterns (** crosses directories) on absolute paths.
type Match struct {
	Events EventType
	Globs  []string
	Not    []string

	// Release 0.7.0 did not store the rest, which the deployer restores. With EventReady, a glob
	// that ends in a slash selects folders, which arrive when their files change.

	// Temporary is the place in Not, from 1, of the glob for temporary names, or 0.
	Temporary int `json:",omitempty"`
	// Doubtful is a glob for names that may be temporary. Their events wait to see if they stay.
	Doubtful string `json:",omitempty"`
	// Guessed is a glob for the temporary names that only look random; see Stray.
	Guessed string `json:",omitempty"`
	// Needs has the names of //wake:needs. The arrival of one that has {stem} or {name} is also an
	// arrival of the file that needs it.
	Needs []string `json:",omitempty"`
}

// Budget limits an invocation. Zero means no limit.
type Budget struct {
	CPU    int64 // ns of CPU time
	Wall   int64 // ns
	Memory int64 // bytes
	Read   int64 // bytes read from files
	Write  int64 // bytes written to files
	Ops    int64 // file system operations
}

// Trigger is the registration of a function.
type Trigger struct {
	Name        string
	Source      Ino    // of the script; 0 if published from outside
	Version     string // hex SHA-256 of the live source; empty if none is live
	Owner       Cred   // the identity it acts with
	On          []Match
	Budget      Budget
	Concurrency uint32
	MaxAttempts uint32
	Disabled    bool
	Refused     string // why the newest save is not live; empty if it is
	Deployed    int64  // ns
	Size        int64  // bytes of the live source

	Stats TriggerStats // counted by the metadata; ignored in PutTrigger

	// Settle is how long a file must be quiet, in ns. Its newest event waits that long, and a later
	// event may replace it (see Event.Supersedes). With 0, events do not wait.
	Settle int64
	// Every is a cron schedule in UTC that creates events without a file, or empty.
	Every string
	// Batch is the maximum number of events per call. With 0, each call handles one event.
	Batch     uint32
	BatchWait int64 // ns that an event waits for its batch to be full
	Idle      bool  // runs only while its node has little else to do
	Order     Order
	Limits    []Limit // rate limits across all its calls

	// EverySince is when an earlier version began to count the same interval, in ns, or 0. The
	// metadata sets it, except for a new name.
	EverySince int64 `json:"-"`
}

// WatchVersion is the Version of a watch, which has no source.
const WatchVersion = "watch"

// LimitKind says what a Limit counts.
type LimitKind uint8

// The kinds of limit.
const (
	LimitCalls LimitKind = iota // a number of calls
	LimitCPU                    // CPU time, in ns
)

// Limit is a rate limit: at most Amount in any window of length Per.
type Limit struct {
	Kind   LimitKind
	Amount int64
	Per    int64 // ns
}

// Order selects which of a trigger's events are handled one at a time, in the order in which they
// happened.
type Order uint8

// The orders.
const (
	OrderFile      Order = iota // those of one inode
	OrderNone                   // none: any two may be handled at once
	OrderDirectory              // those in one directory
	OrderTrigger                // all
)

// OrderNames are the names of the orders.
var OrderNames = [...]string{"file", "none", "directory", "trigger"}

func (o Order) String() string {
	if int(o) < len(OrderNames) {
		return OrderNames[o]
	}
	return "unknown"
}

// TriggerStats counts a trigger's invocations since it was made.
type TriggerStats struct {
	Queued  uint64 // ever
	Done    uint64
	Failed  uint64 // attempts
	Dead    uint64 // dead letters now
	Backlog uint64 // waiting now
	Due     int64  // the latest scheduled time that was queued, in ns

	Rejected       uint64 // of Done
	RejectedInARow uint64 // files, since the last success or SetTrigger.Dismiss

	// Lost counts the files that other functions have deleted before a call had handled them, since
	// SetTrigger.Dismiss.
	Lost uint64 `json:",omitempty"`
}

// TriggerVersion is a retained version, which can be made live again.
type TriggerVersion struct {
	Version  string
	Size     int64
	Deployed int64 // ns, when it was last made live
	Saved    int64 `json:"-"` // ns, when it was last saved as the script
	// Since is the oldest modification time, in ns, of any file for which this version had an
	// event. Files last changed before then were not handled by it. 0 means that any file may have
	// been.
	Since int64 `json:"-"`
	// Owner is the user whose function it was when it was last saved. HasOwner is false for a
	// version that was saved before metadata format 5.
	Owner    uint32 `json:"-"`
	HasOwner bool   `json:"-"`
	Revoked  bool   `json:"-"` // see Revoke
}

// Report is the stored outcome of an attempt.
type Report struct {
	Error   string // empty if it succeeded
	Started int64  // ns
	Wall    int64  // ns
	CPU     int64  // ns
	Memory  int64  // bytes, peak
	Read    int64  // bytes
	Written int64  // bytes
	Ops     int64

	Stage Stage // of a Fail
}
