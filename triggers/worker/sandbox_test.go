package worker

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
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

// TestDescriptors checks that a worker does not inherit descriptors that lack close-on-exec.
func TestDescriptors(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to see what a worker has open")
	}
	name := filepath.Join(t.TempDir(), "open in the node")
	fd, err := unix.Open(name, unix.O_RDWR|unix.O_CREAT, 0o600) // without O_CLOEXEC
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	p := NewPool(Options{})
	t.Cleanup(func() { p.Close() })
	w, err := p.newBlank()
	if err != nil {
		t.Fatal(err)
	}
	defer w.discard()
	dir := fmt.Sprintf("/proc/%d/fd", w.proc.Pid)
	list, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range list {
		if to, _ := os.Readlink(filepath.Join(dir, e.Name())); strings.Contains(to, filepath.Base(name)) {
			t.Errorf("a worker has %s open", to)
		}
	}
}
