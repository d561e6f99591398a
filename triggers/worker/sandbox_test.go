package worker

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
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
	testkit.NeedRoot(t) // to see what a worker has open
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

// rescheduledProbe makes a worker call rescheduleOften before it enters its sandbox.
const rescheduledProbe = "rescheduled"

// rescheduleOften makes goroutines change threads often: the collector runs all the time, and parks
// those that allocate.
func rescheduleOften() {
	runtime.GOMAXPROCS(4)
	debug.SetMemoryLimit(0)
}

// TestRescheduledWorkerIsConfined checks that a worker enters its sandbox, with all threads,
// however it is scheduled meanwhile. That matters most with cgo, as under the race detector: then
// only one thread has no_new_privs before seccomp.
func TestRescheduledWorkerIsConfined(t *testing.T) {
	testkit.Slow(t)
	s := newSpawner()
	defer close(s.stop)

	for serial := range 20 {
		p, err := s.spawnWith(nil, 0, serial, rescheduledProbe)
		if err != nil {
			t.Fatal(err)
		}

		if err := p.hello(time.Minute); err != nil {
			t.Errorf("worker %d did not start: %v%s", serial, err, p.crashOutput())
		} else {
			wantThreadsConfined(t, p.proc.Pid)
		}
		p.discard()
	}
}

// wantThreadsConfined asks the kernel whether each thread of a process has the seccomp filter.
func wantThreadsConfined(t *testing.T, pid int) {
	t.Helper()
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	if err != nil || len(threads) == 0 {
		t.Errorf("process %d has no threads: %v", pid, err)
	}

	for _, name := range threads {
		status, err := os.ReadFile(name)
		for _, want := range []string{"NoNewPrivs:\t1", "Seccomp:\t2"} {
			if !strings.Contains(string(status), want) {
				t.Errorf("%s lacks %q: %v", name, want, err)
			}
		}
	}
}

// TestDeadFirstWorkerWeakensNothing lets the first worker die while it starts, as when the machine
// is out of memory.
func TestDeadFirstWorkerWeakensNothing(t *testing.T) {
	s := &spawner{requests: make(chan spawnRequest), stop: make(chan struct{}), namespaces: nsFlags}
	defer close(s.requests)

	var tried []uintptr
	go func() {
		for r := range s.requests {
			tried = append(tried, r.attr.Sys.Cloneflags)
			proc, err := os.StartProcess("/bin/sh", []string{"sh", "-c", "kill -KILL $$"}, &os.ProcAttr{})
			r.reply <- spawnReply{proc, err}
		}
	}()

	if _, err := s.spawn(nil, 1, "", time.Minute); err == nil || len(tried) != 1 {
		t.Errorf("it has tried the namespaces %#x: %v", tried, err)
	}
}
