package worker

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestScopes checks that signals are scoped only on kernels where a process's threads can still
// signal each other.
func TestScopes(t *testing.T) {
	for fixed, want := range map[uintptr]bool{0: false, 1: false, 2: true, 5: false, 7: true} {
		if got := scopes(fixed)&unix.LANDLOCK_SCOPE_SIGNAL != 0; got != want {
			t.Errorf("errata mask %b: signals scoped = %v", fixed, got)
		}
	}
}
