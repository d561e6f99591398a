package mounts

import (
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/rpc"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// AgentVariable is the environment variable that makes a process the agent with that number.
const AgentVariable = "WAKEFS_TEST_AS_AGENT"

// Main returns at once unless this process is an agent. An agent serves net/rpc on the socket that
// is its standard input, and exits when that is closed.
func Main() {
	number, err := strconv.Atoi(os.Getenv(AgentVariable))
	if err != nil {
		return
	}
	syscall.Umask(0)
	if err := rpc.Register(&Agent{mount: number % Count, program: program(number / Count)}); err != nil {
		log.Fatal(err)
	}
	rpc.ServeConn(os.Stdin)
	os.Exit(0)
}

// Agent runs one program of a mount. Its methods are called one at a time, in the order of this
// file. Prepare and Strike are called on one main program, Hold on the agents of one mount, and the
// others on all. The calls from Hold to AwaitSteps are repeated for each fault.
type Agent struct {
	mount    int
	program  program
	config   *Config
	records  *os.File
	workers  []*worker
	stopping atomic.Bool
	running  sync.WaitGroup // the workers
	claiming sync.WaitGroup // the claims of the current fault
}

// None is the argument or the result of a method that has none.
type None struct{}

// Configure describes the cluster.
func (a *Agent) Configure(c *Config, _ *None) (err error) {
	a.config = c
	a.records, err = os.OpenFile(c.recordsOf(a.mount), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	return err
}

// Prepare creates the files that the mounts share.
func (a *Agent) Prepare(None, *None) error {
	for _, dir := range []string{"claims", "counters", "sqlite", "logs", "images", "scans", "archive", "tmp"} {
		if err := os.MkdirAll(a.path(dir), 0o755); err != nil {
			return err
		}
	}
	return errors.Join(a.createCounters(), a.createLogs(), a.createImages())
}

// Open prepares the workers.
func (a *Agent) Open(None, *None) error {
	for _, load := range workloads() {
		if load.start == nil || load.in != a.program || !load.runsOn(a.config, a.mount) {
			continue
		}
		w := newWorker(a, load)
		next, err := load.start(w)
		if err != nil {
			return fmt.Errorf("starting %s: %w", load.name, err)
		}
		w.next = next
		a.workers = append(a.workers, w)
	}
	return nil
}

// Start starts the workers.
func (a *Agent) Start(None, *None) error {
	for _, w := range a.workers {
		a.running.Go(w.run)
	}
	return nil
}

// Hold stops the workers in their critical sections.
func (a *Agent) Hold(None, *None) error {
	for _, w := range a.workers {
		w.mustHold.Store(w.load.holds)
	}
	return a.await("reached their critical sections", func(w *worker) bool {
		return w.holding.Load() || !w.mustHold.Load()
	})
}

// Aim describes how a fault begins.
type Aim struct {
	Fault  int // its number
	Pid    int
	Signal syscall.Signal
}

// Strike signals a process just after this mount has acknowledged a claim.
func (a *Agent) Strike(aim Aim, _ *None) error {
	if err := a.offerClaims(aim.Fault); err != nil {
		return err
	}
	created := a.claimEach(aim.Fault, 0)
	err := syscall.Kill(aim.Pid, aim.Signal)
	a.claiming.Go(func() { a.closeClaimed(created) })
	return err
}

// Struck begins the race for the names of a fault. Every other worker that holds goes on, so that
// its requests are in flight when the fault ends. The rest learn of the fault only afterwards.
func (a *Agent) Struck(fault int, _ *None) error {
	for i, w := range a.workers {
		if (i+fault)%2 == 0 {
			w.release()
		}
		w.hurry() // even a brief fault meets each workload
	}
	if a.program != mainProgram {
		return nil
	}
	a.claiming.Go(func() {
		for job := range jobsPerFault {
			a.closeClaimed(a.claimEach(fault, job))
		}
	})
	return nil
}

// Healed lets all workers go on.
func (a *Agent) Healed(None, *None) error {
	for _, w := range a.workers {
		w.release()
	}
	return nil
}

// AwaitClaims returns when this mount has tried all names of the fault.
func (a *Agent) AwaitClaims(None, *None) error {
	a.claiming.Wait()
	return nil
}

// AwaitSteps returns when each worker has had a step acknowledged after an instant.
func (a *Agent) AwaitSteps(after Instant, _ *None) error {
	return a.await("completed a step", func(w *worker) bool { return Instant(w.succeeded.Load()) > after })
}

// Stop ends the workers.
func (a *Agent) Stop(None, *None) error {
	a.stopping.Store(true)
	for _, w := range a.workers {
		w.hurry()
	}
	a.running.Wait()
	return nil
}

// ReadLogs lets the readers see what the writers wrote last.
func (a *Agent) ReadLogs(None, *None) error {
	for _, w := range a.workers {
		if w.load.follows {
			w.take(w.next)
		}
	}
	return nil
}

// await hurries the workers until a condition holds for all of them.
func (a *Agent) await(what string, done func(*worker) bool) error {
	for began := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		var late []string
		for _, w := range a.workers {
			if !done(w) {
				w.hurry()
				late = append(late, fmt.Sprintf("%s (last error: %v)", w.load.name, w.lastError.Load()))
			}
		}
		if len(late) == 0 {
			return nil
		}
		if time.Since(began) > a.config.Patience {
			return fmt.Errorf("the workers %q have not %s within %v", late, what, a.config.Patience)
		}
	}
}

// perform makes and records one operation.
func (a *Agent) perform(workload string, number int, do step) record {
	r := record{Workload: workload, Mount: a.mount, Step: number, Began: Now()}
	if err := do(&r); err != nil {
		r.Error = err.Error()
	}
	r.Ended = Now()
	if err := json.NewEncoder(a.records).Encode(r); err != nil {
		log.Fatal(err)
	}
	return r
}

// path returns the path on this mount of a file below Shared.
func (a *Agent) path(file string) string {
	return filepath.Join(a.config.Mounts[a.mount], Shared, file)
}
