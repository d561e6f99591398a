package worker

import (
	"fmt"
	"os"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/guest"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
	"github.com/wakefs/wakefs/triggers/worker/rt"
)

// The arguments and environment with which a node starts a worker.
const (
	argv0       = "wakefs-worker"
	envWorker   = "WAKEFS_WORKER"
	envUID      = "WAKEFS_WORKER_UID"
	envMountNS  = "WAKEFS_WORKER_MOUNTNS"
	envProbe    = "WAKEFS_WORKER_PROBE"
	envCompiled = "WAKEFS_WORKER_COMPILED"
)

// runtimeEnv is the environment that a worker's Go runtime gets.
var runtimeEnv = []string{"GOMAXPROCS=1", "GOTRACEBACK=single", "GODEBUG=decoratemappings=0"}

// exitSandbox is the exit code of a worker whose sandbox could not be set up.
const exitSandbox = 4

// maxOOMScoreAdj makes a process the first choice of the OOM killer.
const maxOOMScoreAdj = "1000"

// probe, if set, runs in a worker instead of a script, once the sandbox is set up. Tests use it to
// check the sandbox.
var probe func(name string)

// fake, if set, handles invocations whose event has the type fakeEvent instead of the script. Tests
// use it to violate the protocol.
var fake func(name string, c *protocol.Conn)

const fakeEvent wake.EventType = "fake"

// Main turns the process into a worker if a node started it as one, and in that case never returns.
// Every binary that uses a Pool must call it first in main, and every test binary in TestMain.
func Main() {
	if len(os.Args) == 0 || os.Args[0] != argv0 || os.Getenv(envWorker) != "1" {
		return
	}

	// A blocking read would cost a thread switch, and runtime output that is never read must not
	// block the worker.
	for _, fd := range []int{1, 2, protocol.SocketFD} {
		if err := unix.SetNonblock(fd, true); err != nil {
			guest.Quit(err)
		}
	}

	w := &worker{Session: guest.NewSession(os.NewFile(protocol.SocketFD, "node"))}
	if err := w.start(); err != nil {
		fmt.Fprintln(os.Stderr, "worker:", err)
		os.Exit(exitSandbox)
	}
	guest.Quit(w.interpret())
}

// worker is the state of a worker process.
type worker struct {
	*guest.Session
	data uint64 // address space in use before a script is loaded, in bytes
}

// start enters the sandbox and sends the hello frame. A worker for a compiled function then becomes
// that, and does not return.
func (w *worker) start() error {
	env := sandboxEnv{mountNS: os.Getenv(envMountNS) == "1"}
	env.uid, _ = strconv.Atoi(os.Getenv(envUID))
	env.compiled, _ = strconv.ParseInt(os.Getenv(envCompiled), 10, 64)
	probing := os.Getenv(envProbe)
	os.Clearenv()
	w.SetDefaults() // before anything loads the host's time zone

	// The OOM killer picks the largest process, which is usually the node. Prefer the worker,
	// because a function can be retried.
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte(maxOOMScoreAdj), 0)

	// With pages of 16 KiB a huge page has 32 MiB, all of which would count toward the budget.
	if os.Getpagesize() > 4<<10 {
		_ = unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0) // Linux has it since 3.15
	}

	prepare := w.prepareInterpreter
	if env.compiled > 0 {
		prepare = prepareExec
	}
	if err := prepare(); err != nil {
		return err
	}

	layers, err := dropPrivileges(env)
	if err != nil {
		return err
	}
	if probing != "" && probe != nil {
		probe(probing)
	}

	w.Conn.Begin(protocol.KindHello)
	w.Conn.PutStrings(layers)
	if err := w.Conn.Send(); err != nil || env.compiled == 0 {
		return err
	}
	return execCompiled(env.compiled)
}

func (w *worker) prepareInterpreter() (err error) {
	if err := rt.CheckLayout(); err != nil {
		return err
	}
	runtime.GC()
	w.data, err = dataSize()
	return err
}

// interpret loads a script, and serves the node until it goes away.
func (w *worker) interpret() error {
	image, err := w.Receive()
	if err != nil {
		return err
	}
	if err := limitMemory(image.Memory, w.data); err != nil {
		return w.Refuse(fmt.Errorf("memory limit: %w", err))
	}
	handler, err := w.link(image.Data, image.Batch)
	if err != nil {
		return w.Refuse(err)
	}

	if fake != nil {
		w.Before = func(events []wake.Event) {
			if events[0].Type == fakeEvent {
				fake(events[0].Path, w.Conn)
			}
		}
	}
	return w.Serve(handler, image.Memory)
}
