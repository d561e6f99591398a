package mount

import (
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestHiddenThreadIsNotKilled hides all threads from /proc, as hidepid does for those of other
// users.
func TestHiddenThreadIsNotKilled(t *testing.T) {
	testkit.NeedRoot(t)
	runtime.LockOSThread() // the thread ends with the test, and its mounts with it
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		t.Skip("needs a mount namespace:", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("empty", "/proc", "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}

	if killed(uint32(os.Getpid())) || killed(uint32(unix.Gettid())) {
		t.Error("a running thread counts as killed")
	}
	const beyondAllThreads = 1 << 30
	if !killed(beyondAllThreads) {
		t.Error("a thread that does not exist counts as running")
	}
}
