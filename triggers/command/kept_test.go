package command

import (
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
)

// keptWorld is a world whose programs may share a sandbox. It lacks the test's own binary, which
// lies below /tmp.
func keptWorld(t *testing.T, files map[string]string) *world {
	t.Helper()
	if search("python3") == "" {
		t.Skip("needs python3: make programs")
	}
	w := newWorld(t, files)
	var err error
	if w.launcher.Policy, err = NewPolicy([]string{"sh", "python3"}, nil); err != nil {
		t.Fatal(err)
	}
	w.call.Version = "f@1"
	return w
}

// sleeper returns the sandbox that waits for a program, or nil.
func (w *world) sleeper() *sandbox {
	k := w.launcher.Kept
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.asleep) == 0 {
		return nil
	}
	return k.asleep[len(k.asleep)-1]
}

func python(script string, warm bool, args ...string) Spec {
	return Spec{
		Args: append([]string{"python3", script}, args...), Dir: wake.FilesDir, State: "/state",
		Terminal: &wake.Terminal{Warm: warm},
	}
}

// survey prints all that a program can find of an earlier one.
const survey = `import fcntl, os, resource, socket, sys
print(os.listdir("/tmp"), oct(os.stat("/tmp").st_mode), os.listxattr("/tmp"), os.statvfs("/tmp").f_blocks - os.statvfs("/tmp").f_bfree)
print([open("/proc/%s/comm" % p).read() for p in os.listdir("/proc") if p.isdigit() and int(p) not in (1, os.getpid(), os.getppid())])
print([resource.getrlimit(r) for r in range(16)], os.nice(0), os.sched_getaffinity(0), os.sched_getscheduler(0), os.umask(0))
print(socket.socket(socket.AF_UNIX).bind("\0name"), fcntl.flock(open("/usr/bin/env"), fcntl.LOCK_EX | fcntl.LOCK_NB) if sys.argv[2] else "")
print(open(sys.argv[1]).read(), os.path.exists("/in/first"), os.path.exists("/top"), oct(os.stat("/").st_mode), hasattr(os, "mark"))
`

// leavings are lines of Python that leave something behind, in each way that the sandbox allows.
var leavings = map[string]string{
	"nothing":          ``,
	"a process":        `os.fork() or (os.setsid(), os.close(1), os.close(2), time.sleep(1000))`,
	"files":            `os.makedirs("/tmp/d/e"); open("/tmp/d/.x", "w").write("x"); os.mkfifo("/tmp/f"); os.symlink("/", "/tmp/l")`,
	"a closed folder":  `os.mkdir("/tmp/d"); open("/tmp/d/x", "w").close(); os.chmod("/tmp/d", 0)`,
	"the mode of /tmp": `os.chmod("/tmp", 0o700)`,
	"an attribute":     `os.setxattr("/tmp", "user.x", b"x")`,
	"a socket and a lock": `a, b = socket.socketpair(); s = socket.socket(socket.AF_UNIX); s.bind("\0name")
    f = open("/usr/bin/env"); fcntl.flock(f, fcntl.LOCK_SH); socket.send_fds(a, [b"x"], [s.fileno(), f.fileno(), a.fileno(), b.fileno()])`,
	"a limit":        `resource.prlimit(os.getppid(), resource.RLIMIT_FSIZE, (1000, 1000))`,
	"a priority":     `os.setpriority(os.PRIO_PROCESS, os.getppid(), 19)`,
	"a policy":       `os.sched_setscheduler(os.getppid(), os.SCHED_IDLE, os.sched_param(0))`,
	"an affinity":    `os.sched_setaffinity(os.getppid(), [min(os.sched_getaffinity(0))])`,
	"a signal":       `os.kill(os.getppid(), signal.SIGUSR1)`,
	"cached pages":   `[open(name).read() for name in sys.argv[1:]]`,
	"a module":       `os.mark = 1; os.umask(0o77)`,
	"the top's mode": `os.chmod("/", 0o700)`,
}

// Whatever a program leaves behind, the next one finds what it finds in a new sandbox.
func TestKeptSandboxHasNothingOfTheLastProgram(t *testing.T) {
	t.Parallel()
	const job = "/.function/job.py"
	const first = "import fcntl, os, resource, signal, socket, sys, time\nif sys.argv[2] != '/top':\n    exec(open('/.function/survey').read())\n" +
		"    sys.exit()\ntry:\n    pass\n    %s\nexcept OSError:\n    pass\n"

	for _, warm := range []bool{false, true} {
		reused := 0
		want := ""
		for name, line := range leavings {
			files := map[string]string{job: strings.Replace(first, "%s", line, 1), "/.function/survey": survey}
			w := keptWorld(t, files)
			locks := map[bool]string{true: "lock"}[name == "a socket and a lock"]
			look := func() string {
				files["/in/a"] = "other"
				w.call.Host = testhost.Of(newWorld(t, files).Host)
				return strings.Replace(w.ok(python(job, warm, "/in/a", locks)), "None None", "None ", 1)
			}
			if want == "" {
				want = look()
				w.launcher.Kept.Clear()
			}

			w.call.Host = testhost.Of(w.Host)
			for _, name := range []string{"/in/a", "/in/first", "/top"} {
				w.Write(name, "first")
			}
			w.ok(python(job, warm, "/in/a", "/top", "/in/first"))
			before := w.sleeper()

			if got := look(); got != want {
				t.Errorf("warm %v, after %s:\n%s\nwant:\n%s", warm, name, got, want)
			}
			if before != nil && before == w.sleeper() {
				reused++
			}
			w.launcher.Kept.Clear()
		}
		if reused == 0 {
			t.Errorf("warm %v: no sandbox has served two programs", warm)
		}
	}
}

func TestKeptSandboxIsForOneVersion(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(w *world){
		"another version": func(w *world) { w.call.Version = "f@2" },
		"another owner":   func(w *world) { w.call.Owner = 7 },
		"another budget":  func(w *world) { w.call.Limits.Memory /= 2 },
		"other grants":    func(w *world) { w.launcher.Kept.Clear() },
		"a failure":       func(w *world) { w.refused(shell("false")) },
	} {
		w := keptWorld(t, nil)
		w.ok(shell("true"))
		first := w.sleeper()
		change(w)
		w.ok(shell("true"))
		if first == nil || w.sleeper() == first {
			t.Errorf("after %s, the first sandbox is %p, and the second %p", name, first, w.sleeper())
		}
	}
}

func TestKeptSandboxEndsWithItsGrants(t *testing.T) {
	t.Parallel()
	w := keptWorld(t, nil)
	p, err := w.launcher.Start(new(shell("true")), w.call)
	if err != nil {
		t.Fatal(err)
	}
	w.launcher.Kept.Clear()

	if _, err := p.Wait(); err != nil || w.sleeper() != nil || p.init.Signal(os.Kill) == nil {
		t.Errorf("the sandbox has outlasted its program: %v", err)
	}
}

func TestKeptSandboxCountsEachProgram(t *testing.T) {
	t.Parallel()
	const burn = "import sys, time\nstart = time.process_time()\nwhile time.process_time() < start + float(sys.argv[1]): pass\n"
	for _, warm := range []bool{false, true} {
		w := keptWorld(t, map[string]string{"/.function/burn.py": burn})
		_, long, err := w.run(python("burn.py", warm, "1"))
		_, short, errShort := w.run(python("burn.py", warm, "0.02"))
		if err != nil || errShort != nil || long.Used.CPU.Seconds() < 1 || short.Used.CPU.Seconds() < 0.02 || short.Used.CPU >= long.Used.CPU {
			t.Errorf("warm %v: they have used %v and %v: %v, %v", warm, long.Used.CPU, short.Used.CPU, err, errShort)
		}
	}
}

func TestKeptSandboxLingersIfWarm(t *testing.T) {
	t.Parallel()
	const rounds = int(maxWarmIdle / maxIdle)
	for name, c := range map[string]struct {
		warm, room, shrink bool
		rounds             int
		stays              bool
	}{
		"a cold one":          {room: true, rounds: 1},
		"a warm one":          {warm: true, room: true, rounds: rounds - 1, stays: true},
		"for too long":        {warm: true, room: true, rounds: rounds},
		"without memory":      {warm: true, rounds: 1},
		"a call needs memory": {warm: true, room: true, shrink: true, rounds: 1},
		"amid a backlog":      {warm: true, shrink: true, stays: true},
	} {
		w := keptWorld(t, map[string]string{"/.function/a.py": "import json\n"})
		w.ok(python("a.py", c.warm))

		kept, s := w.launcher.Kept, w.sleeper()
		for range c.rounds {
			kept.review(s, c.room)
		}
		if c.shrink {
			kept.Shrink()
		}
		if stays := w.sleeper() != nil; s == nil || stays != c.stays {
			t.Errorf("%s: the sandbox %p stays: %v", name, s, stays)
		}
	}
}
