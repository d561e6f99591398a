package wake

import "time"

// An EventType says what happened to a file.
//
// Each matching hard link gets its own event. A truncation is a change of content, without Attrib.
// A replaced file gets a Remove only if the rule also has arrive or rename. What a function writes
// in /triggers causes no events.
//
// A file that leaves a hidden or excluded folder arrives, and one that enters a hidden folder is
// removed. When a folder is opened to the function's owner, the files arrive that were put there or
// changed while it was closed. Those of a folder that one call moves twice arrive only at the last
// path.
//
// When clocks change, a schedule runs once: a skipped time at the change, and a repeated one the
// first time. It follows the leader's clock, and skips its times while an earlier run waits.
type EventType string

// The event types. A script subscribes to them with //wake:on directives, and to Every with
// //wake:every.
const (
	// Arrive means that a file is now at Path: it was closed after writing, or it was
	// renamed or linked there, as by cp, mv or rsync. A rule with ready gets this type too, but
	// only while the file is there and whole. Use such a rule to process new files.
	Arrive EventType = "arrive"
	// Create means that a file, directory or symbolic link was created at Path. A file is usually
	// still empty.
	Create EventType = "create"
	// Close means that a file was closed after writing.
	Close EventType = "close"
	// Rename means that OldPath was renamed to Path.
	Rename EventType = "rename"
	// Remove means that Path was removed.
	Remove EventType = "remove"
	// Attrib means that the mode, owner, times or extended attributes of Path changed.
	Attrib EventType = "attrib"
	// Every means that the schedule of a //wake:every directive is due. Path and Name are empty.
	// Time is the scheduled time, which can be well in the past if no node was running then. A
	// schedule with globs causes an Arrive for each of its files instead.
	Every EventType = "every"
)

// EventTypes returns all event types, in the order in which they are declared.
func EventTypes() []EventType {
	return []EventType{Arrive, Create, Close, Rename, Remove, Attrib, Every}
}

// An Event describes why a handler was woken. Its fields describe the file at the time of the
// event; the file may have been changed or removed since. For the arrival of a rule with ready,
// they describe the file that the handler sees.
type Event struct {
	Type    EventType
	Path    string    // absolute path of the file
	OldPath string    // previous path, for a Rename or an Arrive caused by a rename; otherwise ""
	Name    string    // the last element of Path
	Ino     uint64    // inode number
	Version uint64    // increases with every change to the inode
	Size    int64     // bytes
	UID     uint32    // owner of the file
	GID     uint32    // group of the file
	Time    time.Time // when the change was made
	// triggers whose changes led to this event, oldest first; empty for a user's change
	Chain []string
}

// A Budget holds the resource limits of one invocation. A zero field allows nothing; it does not
// mean unlimited.
type Budget struct {
	CPU    time.Duration // CPU time, user plus system
	Wall   time.Duration // elapsed time since the invocation started
	Memory int64         // bytes, on top of what an idle worker uses
	Read   int64         // bytes of file data read
	Write  int64         // bytes of file data written
	Ops    int64         // number of filesystem requests
}
