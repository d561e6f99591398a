// Package wake is the API for wakefs trigger scripts. A script's handler receives an [Event] that
// says what happened, and a [Context] through which it reads and changes the filesystem.
//
// A script is a single Go file with directives and a handler:
//
//	//wake:on arrive /inbox/**/*.csv !temporary
//	//wake:budget cpu=2s wall=10s memory=64MiB
//	package main
//
//	import "github.com/wakefs/wakefs/triggers/wake"
//
//	func Handle(c *wake.Context, e wake.Event) error {
//		data, err := c.ReadFile(e.Path)
//		if err != nil {
//			return err
//		}
//		return c.WriteFileFrom("/outbox/"+e.Name+".txt", data, e.Path)
//	}
//
// To handle many events in one invocation, add a directive such as //wake:batch 100 5s and define
// HandleBatch instead of Handle. The whole batch is acknowledged atomically with the handler's
// changes:
//
//	func HandleBatch(c *wake.Context, events []wake.Event) error
//
// A script is ordinary Go with any package name, so gopls, go vet and go test work on it. Package
// waketest runs a handler against an in-memory filesystem.
//
// # Guarantees
//
// Each invocation is a transaction. The handler sees the committed state of the filesystem plus its
// own changes, and acts with the identity of the script's owner. Its changes stay invisible until
// it returns nil. Then they commit atomically, together with the acknowledgment of the event.
//
// If the handler returns an error, panics or exceeds its budget, its changes are discarded and the
// event is retried. A handler may therefore run several times for one event. Requests sent with
// [Context.HTTP] are the only effect that is not rolled back.
//
// Package-level variables may keep their values between invocations on the same worker, but do not
// rely on it.
//
// # Conventions
//   - Paths are absolute and slash-separated, and start at the root of the filesystem, not at the
//     mount point. Relative paths fail with [io/fs.ErrInvalid].
//   - Errors are of type *[io/fs.PathError]. Use errors.Is to compare them with the errors of io/fs
//     and of this package.
//   - Creating a file also creates its missing parent directories.
//   - The methods of a Context are safe for concurrent use. A handler must wait for the goroutines
//     that it starts; otherwise its worker process is discarded.
//   - A Context cannot be used after its handler has returned.
package wake

import "time"

// An EventType says what happened to a file.
type EventType string

// The event types. A script subscribes to them with //wake:on directives, and to Every with
// //wake:every.
const (
	// Arrive means that a complete file is now at Path: it was closed after writing, or it was
	// renamed or linked there. Use it to process new files, whether they come from cp, mv or rsync.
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
	// Time is the scheduled time, which can be well in the past if no node was running then.
	Every EventType = "every"
)

// EventTypes returns all event types, in the order in which they are declared.
func EventTypes() []EventType {
	return []EventType{Arrive, Create, Close, Rename, Remove, Attrib, Every}
}

// An Event describes why a handler was woken. Its fields describe the file at the time of the
// event; the file may have been changed or removed since.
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
