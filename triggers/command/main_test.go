package command

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == "act" {
		if err := actions[os.Args[2]](os.Args[3:]); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// actions are what the test binary does when it is run as the program "self act NAME ARG…".
var actions = map[string]func(args []string) error{
	"read":  func(a []string) error { _, err := os.ReadFile(decode(a[0])); return err },
	"write": func(a []string) error { return os.WriteFile(decode(a[0]), []byte("x"), 0o666) },
	"dial": func(a []string) error {
		c, err := net.Dial(a[0], decode(a[1]))
		if err == nil {
			c.Close()
		}
		return err
	},
	"signal": func(a []string) error { pid, _ := strconv.Atoi(a[0]); return unix.Kill(pid, 0) },
	"getenv": func(a []string) error {
		if os.Getenv(a[0]) == "" {
			return errors.New("not set")
		}
		return nil
	},
	"share": func(a []string) error {
		fd, err := unix.Open(a[0], unix.O_RDONLY, 0)
		return errors.Join(err, unix.FcntlFlock(uintptr(fd), unix.F_SETLK, &unix.Flock_t{Type: unix.F_RDLCK}))
	},
	"refusals": checkRefusals,
	"memfd":    func([]string) error { _, err := unix.MemfdCreate("x", 0); return err },
	"namespace": func([]string) error {
		cmd := exec.Command(os.Args[0], "act", "getenv", "PATH")
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER}
		return cmd.Run()
	},
	// map writes through a mapping whose descriptor is closed, and exits without unmapping it.
	"map": func(a []string) error {
		f, err := os.Create(a[0])
		if err != nil {
			return err
		}
		if err := f.Truncate(mappedSize); err != nil {
			return err
		}
		b, err := unix.Mmap(int(f.Fd()), 0, mappedSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		f.Close()
		copy(b, strings.Repeat("m", mappedSize))
		return err
	},
	// ordinary runs tests as a user who may open /dev/fuse, as on most machines. It needs a mount
	// namespace of its own.
	"ordinary": func(args []string) error {
		var fuse unix.Stat_t
		if err := errors.Join(unix.Stat("/dev/fuse", &fuse), os.Mkdir("dev", 0o755)); err != nil {
			return err
		}
		if err := unix.Mount("tmpfs", "dev", "tmpfs", 0, ""); err != nil {
			return err
		}
		err := errors.Join(unix.Mknod("dev/fuse", unix.S_IFCHR, int(fuse.Rdev)), os.Chmod("dev/fuse", 0o666),
			unix.Mount("dev/fuse", "/dev/fuse", "", unix.MS_BIND, ""))
		if err != nil {
			return err
		}
		cmd := exec.Command(os.Args[0], args...)
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 54321, Gid: 54321}}
		return cmd.Run()
	},
	"burn": func([]string) error {
		for ts := (unix.Timespec{}); time.Duration(ts.Nano()) < burnTime; {
			if err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &ts); err != nil {
				return err
			}
		}
		return nil
	},
	// unwaited burns CPU time in a child that the kernel reaps, so that no process inherits it.
	"unwaited": func([]string) error {
		signal.Ignore(unix.SIGCHLD)
		if _, err := syscall.ForkExec(os.Args[0], []string{"self", "act", "burn"}, nil); err != nil {
			return err
		}
		for {
			if _, err := unix.Wait4(-1, nil, 0, nil); err == unix.ECHILD {
				return nil
			}
		}
	},
}

const (
	mappedSize = 4 << 20
	burnTime   = 200 * time.Millisecond
)

// encode hides a path from the rule that arguments name what a program sees.
func encode(path string) string { return ":" + path }
func decode(arg string) string  { return arg[1:] }

// world is a file system and a Launcher that allows sh and self.
type world struct {
	*waketest.World
	t        *testing.T
	launcher *Launcher
	call     Call
	meter    *testMeter
}

func newWorld(t *testing.T, files map[string]string, paths ...string) *world {
	t.Helper()
	testkit.NeedFUSE(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	policy, err := NewPolicy([]string{"sh", "self=" + self}, append(paths, self))
	if err != nil {
		t.Fatal(err)
	}
	w := &world{World: waketest.New(t, files), t: t, launcher: &Launcher{Policy: policy, Kept: &Kept{forever: true}, Spawn: spawn}, meter: &testMeter{}}
	w.call = Call{
		Host: testhost.Of(w.Host), Owner: testhost.Owner, Meter: w.meter, Lock: new(sync.Mutex),
		Limits: Limits{CPU: time.Hour, Memory: 1 << 30},
	}
	t.Cleanup(w.launcher.Kept.Clear)
	return w
}

var spawnRequests = make(chan func())

func init() {
	go func() {
		runtime.LockOSThread()
		for f := range spawnRequests {
			f()
		}
	}()
}

func spawn(name string, attr *os.ProcAttr) (p *os.Process, err error) {
	done := make(chan struct{})
	spawnRequests <- func() {
		defer close(done)
		p, err = os.StartProcess("/proc/self/exe", []string{name}, attr)
	}
	<-done
	return p, err
}

// testMeter counts, and fails above maxWritten if that is set.
type testMeter struct{ ops, read, written, maxWritten int }

var errOverBudget = errors.New("over budget")

func (m *testMeter) CountOp() error        { m.ops++; return nil }
func (m *testMeter) CountRead(n int) error { m.read += n; return nil }
func (m *testMeter) WriteLeft() int64      { return 1 << 30 }

func (m *testMeter) CountWrite(n int) error {
	m.written += n
	if m.maxWritten > 0 && m.written > m.maxWritten {
		return errOverBudget
	}
	return nil
}

// run runs a command, and returns its standard output and error together.
func (w *world) run(spec Spec) (string, wake.Exit, error) {
	spec.Combined = true
	p, err := w.launcher.Start(&spec, w.call)
	if err != nil {
		return "", wake.Exit{}, err
	}
	var out []byte
	for e := p.Next(time.Hour); e.Kind != Ended; e = p.Next(time.Hour) {
		out = append(out, e.Data...)
	}
	exit, err := p.Wait()
	return string(out), exit, err
}

func shell(script string, args ...string) Spec {
	return Spec{Args: append([]string{"sh", "-ec", script, "sh"}, args...)}
}

func act(args ...string) Spec { return Spec{Args: append([]string{"self", "act"}, args...)} }

// ok runs a command that must succeed, and returns its output.
func (w *world) ok(spec Spec) string {
	w.t.Helper()
	out, exit, err := w.run(spec)
	if err != nil || exit.Code != 0 {
		w.t.Fatalf("%q: %+v, %v\n%s", spec.Args, exit, err, out)
	}
	return out
}

// refused runs a command that must start and fail.
func (w *world) refused(spec Spec) wake.Exit {
	w.t.Helper()
	out, exit, err := w.run(spec)
	if err != nil || exit.Code <= 0 {
		w.t.Errorf("%q was not refused: %+v, %v\n%s", spec.Args, exit, err, out)
	}
	return exit
}
