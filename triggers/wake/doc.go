// Package wake is the API for wakefs trigger scripts. A script's handler receives an [Event] that
// says what happened, and a [Context] through which it reads and changes the filesystem.
//
// A script is a Go file, or a folder of them, with directives and a handler:
//
//	//wake:on ready /inbox/*.csv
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
//		return c.WriteFile("/outbox/"+e.Name+".txt", data)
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
// event is retried. A handler may therefore run several times for one event. What it sends with
// [Context.HTTP] or over TCP is the only effect that is not rolled back.
//
// A handler that fails while one of its servers is unreachable or busy is tried again for a day
// without using up attempts, unless the script sets //wake:attempts. Any error will do, except
// those of [Permanent] and [RetryAfter], which keep their meaning.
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
//
// # Conflicts
//
// If something that a call has read changes before it commits, the handler runs again at once, up
// to 50 times, without using up an attempt. Calls of one function that conflict with each other are
// serialized.
//
// That includes a handler that has failed, since the change may be the cause. If it has used the
// network, it is repeated at most three times for this, and not if a server was unavailable or it
// has returned [RetryAfter].
//
// A handler may keep conflicting because it reads something that never rests, such as a log or a
// busy directory. After three conflicts in a row it therefore gets a fixed read view, and is
// serialized at that point in time. It then conflicts only if its output was changed since, or read
// by another function. Programs may see its previous result a little longer. After every ten
// conflicts it gets two calls during which no other starts, provided each takes at most two
// seconds.
//
// A long call is checked for conflicts every three seconds, and starts over as soon as it has one.
// Calls of more than two seconds are repeated at most three times; a further conflict fails the
// attempt. Such a call is spared two kinds of conflict:
//
//   - A file that it only reads gets new times, another name, or extended attributes that it has
//     not read. The call counts as having run before that. A chmod is a conflict, because a result
//     gets its permissions from its source.
//   - A directory that it found missing on the way to its files is created by another, with the
//     owner and mode that the call gave its own. The call uses that directory, unless it has listed
//     or changed its own, or has looked for a name that is there now. So a long call cannot use
//     [Context.Mkdir] as a lock.
//
// # Events of a call's changes
//
// The files that a handler creates have events only for their final names. One that it writes under
// a temporary name and renames is created under the new name, and one that it removes again has
// none. But if the call moves a directory that existed before, or moves its own while it also
// writes or moves older files, its files keep the events at their earlier paths, and the directory
// has its own.
//
// # Symbolic links
//
// In every part of a path, a symbolic link is followed only if it belongs to root, to the
// function's owner, or to the owner of its target. If the target does not exist, the last existing
// directory on the way to it counts as the target. Another user's link whose target has ".." after
// a name, such as a/../b, is never followed. The error is [io/fs.ErrPermission], and a failed
// attempt names the link.
//
// # Text
//
// The helpers for text, tables and JSON read UTF-8, or UTF-16 with a byte order mark. Other
// encodings cannot be told apart, so their bytes are [ErrFormat], with the number of the line. If a
// function's files have one of them, such as Windows-1252, call [Context.SetEncoding] first.
//
// Lines end in \n or \r\n. They end in \r if the first 64 KiB have no \n outside quoted cells.
//
// # Differences from compiled Go
//
// A saved script is interpreted. It may import the packages that docs/reference/FUNCTIONS.md lists,
// and may not use:
//
//   - the names in os, path/filepath, io/ioutil, net and net/http that need the machine or the
//     network, and x509.SystemCertPool;
//   - cgo, //go:linkname, //go:embed, and functions without a body;
//   - methods of the types of other packages, such as the reflect.Type in an error of
//     encoding/json;
//   - fmt.Scan, time.AfterFunc, context.AfterFunc, slog.SetDefault, and ParseFiles and ParseGlob of
//     templates;
//   - maphash.ComparableHasher, and the options in encoding/json that serve encoding/json/v2;
//   - in encoding/gob, a type that contains an interface which the script declares.
//
// These things behave differently:
//
//   - fmt.Print and the default loggers of log and log/slog write to the invocation's log.
//     log.Fatal fails the call with its message, from any goroutine and without running deferred
//     calls; the next call starts with fresh variables. log.Lshortfile and log.Llongfile are
//     ignored.
//   - time.Local is UTC, and all time zones are available. mime has only Go's built-in types.
//   - go.yaml.in/yaml/v4 has the interface of its version 3: Marshal, Unmarshal, Encoder, Decoder
//     and Node, with struct tags and marshaling methods, but no options or plugins.
//   - Each active call takes up to a few KiB of the memory budget, so recursion can go 10,000 calls
//     deep by default, and 100,000 with 1GiB. A literal of constants is stored as data, but one
//     whose elements have calls or variables takes several KiB for each.
//   - Every floating-point operation is rounded, so a compiled program on arm64 may differ in the
//     last digit.
//   - Where Go leaves the order of evaluation unspecified, as in fmt.Println(t, t.inc()), variables
//     are read after the calls, as the Go compiler nearly always does. A small slice that does not
//     escape its function may have another capacity after append.
//
// # Third-party libraries
//
// A function with a folder of its own and a go.mod can import its subfolders, and the libraries
// that go mod vendor has copied there, if the code that it reaches uses only the allowed packages.
// They are interpreted like the script, in its version of Go, whatever their go.mod says.
//
// A library is refused if that code uses syscall, reflect, unsafe, a name such as os.Open, assembly
// or embedded files; compile such a function. A method that only a template calls is not checked,
// and fails when it runs. The build tags are linux, unix, gc, purego, noasm, safe, appengine and
// the Go versions. A built-in package wins over a vendored one, except that all of x/text comes
// from vendor if a part of it is there. A Go module has no vendor folder, so install from git.
// crypto/x509 needs VerifyOptions.Roots.
//
// # Details of directives
//
// Confinement counts paths after symbolic links, and each link on the way must be inside too. Link
// needs write access at both ends, and /triggers is never writable. The event of a move has both
// paths, even if one is outside.
//
// In a directive, a parameter's value stays one word, and matches only itself. An empty one allows
// nothing. The globs of //wake:files skip links, hidden files, and names that end in .go, .params
// or .lock.
//
// A call's CPU time counts for //wake:limit when it ends, so later calls wait to make up for an
// excess. The count begins anew when the limit or the leader changes.
//
// # A function's identity
//
// If others may write a script, its function has only the script's group, and the writers' group if
// that is the only other writer and its owner is in it. A call that loses a group is stopped and
// repeated. The functions of a removed user have only group 65534, which also replaces root's group
// for a user without an account.
//
// A script in another user's folder is refused, unless it is root's: then it runs as that user.
// Only root can move a folder or another user's file into /triggers; for others, mv makes a copy.
package wake
