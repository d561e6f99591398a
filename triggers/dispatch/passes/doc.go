// Package passes runs a function over existing files, for `function run --over` and for schedules
// with globs.
//
// A pass walks the tree in the order of names (walk.go), and queues a page of events whenever the
// last is half done (page.go). Its position is in a note (record.go), which changes in the same
// Tx as the events are queued. So a new leader goes on where the last has stopped, and each file
// gets one event.
package passes
