//go:build !crashpoints

package kept

// CrashPoint marks a moment at which the death of the process is hardest to recover from. It does
// nothing, except in the build that `make survive` tests.
func CrashPoint() {}
