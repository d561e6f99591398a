package testkit

import "testing"

// Slow marks a test that takes over half a second, and skips it under -short, as in `make test`.
// Call it in the Test function itself, where .ci/find-slow finds it for `make test-slow`.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
}

// SkipUnderRace marks a test that takes the paths of another test for longer, or with more data.
// The race detector would find nothing new in it.
func SkipUnderRace(t testing.TB) {
	t.Helper()
	if Race {
		t.Skip("slow: runs without the race detector")
	}
}
