package testkit

import (
	"os"
	"testing"
)

// NeedRoot skips a test that an ordinary user cannot run, for example because the test acts as
// other users or mounts a disk. If only a part needs root, make that part a subtest.
//
// `make test` ends with a count of the skipped tests for each message, so tests have no message of
// their own for root or for FUSE.
func NeedRoot(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
}

// NeedFUSE skips a test that mounts a FUSE file system, or runs a program in a sandbox, if this
// process cannot open /dev/fuse.
func NeedFUSE(t testing.TB) {
	t.Helper()
	// A container can have a device that it may not open, so stat would not be enough.
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("needs FUSE (%v)", err)
	}
	if err := device.Close(); err != nil {
		t.Fatal(err)
	}
}
