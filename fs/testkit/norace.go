//go:build !race

package testkit

// Race reports whether this build has the race detector, which allocates and takes ten times as
// long.
const Race = false
