// Package registry interprets what the metadata holds about a function or a watch: its
// registration, its owner, its problems and its queue of invocations.
//
// All other parts of package triggers share it. It has no state, and touches only the fs.Meta that
// a caller passes.
package registry
