// Package gate decides whether files are whole, so that a function may be called for them.
//
// It judges the present state of the metadata, and so needs no handover between leaders:
//
//   - Find says what has become of an event's file, and Mates whether the files that go with it are
//     there (look.go). What keeps a call from a file is an Obstacle.
//   - Arrivals finds a later arrival of the same path, which supersedes an event (arrivals.go).
//   - A Pass takes the decision into the call, wherever that runs (pass.go).
//
// All reads go through an fs.Speculation, whose preconditions then say what the decision depends
// on. An event that has to wait is judged again when one of them changes. A call that has seen
// another state of one of them is discarded.
//
// A writer can come at three moments, and loses nothing at any:
//
//  1. Before the call touches the file. The call finds the Obstacle, and is discarded.
//  2. Before the commit. The open raises the file's version, so the commit conflicts.
//  3. After a commit that has removed the file. The mount makes the kernel look the name up again.
package gate
