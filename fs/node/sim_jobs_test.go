//go:build sim

package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/wake"
)

// TestJobs runs a scheduled pass, a pass by hand and work in steps, amid writers, saves, rollbacks
// and failovers. Each call appends to a ledger, and the ledgers are the judge: a file is handled
// once by each pass, steps neither repeat nor skip, and each new file is handled once. The
// state that is listed for each file must agree (sim_states_test.go).
//
// WAKEFS_SEED sets the first seed and WAKEFS_SEEDS their number.
func TestJobs(t *testing.T) {
	count := uint64(12)
	if testkit.Race {
		count = 1
	}
	simulateSeeds(t, 1, count, "WAKEFS_SEEDS", "jobs", func(s *simulation) { newWorkshop(s).run() })
}

// A workshop is a simulation of jobs. It borrows the cluster of a mailroom.
type workshop struct {
	*mailroom
	old []string

	mu      sync.Mutex
	arrived []string // the new files
}

const (
	oldFiles  = 40
	stepFiles = 2
	lastStep  = 15
)

func newWorkshop(s *simulation) *workshop {
	w := &workshop{mailroom: newMailroom(s)}
	s.handler = w.handle
	s.window = pick(s.rng, 4, 8, 16, 0)
	return w
}

func (w *workshop) run() {
	stopWatchdog := w.spawn(w.watchdog)
	w.startCluster()
	w.prepare()

	o := operator{w.simulation, split(w.rng)}
	w.saveVersion(o.rng, 0)
	w.saveScript(o.rng, "nightly", "every @yearly /old/** !/old/*/*.skip", pick(o.rng, "concurrency 1", "batch 3 20ms"))
	w.saveScript(o.rng, "steps", "on ready /steps/*")
	w.awaitIdle(o)
	w.begin(admin.RunRequest{Trigger: "nightly"})
	w.begin(admin.RunRequest{Trigger: "mark", Over: "/old/*/*.dat"})
	for i := range stepFiles {
		w.put(o.rng, fmt.Sprint("/steps/", i), "")
	}

	w.startClients(2, w.deliver)
	w.startClients(1, w.keepBusy)
	w.startClients(1, w.changeVersions)
	w.startClients(1, w.interruptLeaders)
	w.clients.Wait()

	w.awaitIdle(o)
	w.judge()
	w.judgeWorkshopStates(o)

	for _, x := range slices.Backward(w.allMachines()) {
		x.stop()
	}
	w.background.Wait()
	stopWatchdog()
	w.passed = true
}

func (w *workshop) prepare() {
	p := w.running()[0]
	for _, dir := range []string{"/old/0", "/old/1", "/old/2", "/new", "/steps", "/ledgers"} {
		_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, dir, 0o777)
		w.must("creating "+dir, err)
	}
	for i := range oldFiles {
		w.old = append(w.old, fmt.Sprintf("/old/%d/%d.dat", i%3, i))
		w.must("writing an old file", p.files.WriteFile(p.ctx, &fs.Cred{}, w.old[i], []byte("old"), 0o644))
	}
	w.must("writing an old file", p.files.WriteFile(p.ctx, &fs.Cred{}, "/old/1/left.skip", nil, 0o644))
	w.must("storing the files", syncAll(p.ctx, p.files))
}

// put writes a file durably.
func (w *workshop) put(rng *rand.Rand, name, content string) {
	w.onAnyMachine(rng, func(p *process) {
		w.must("writing "+name, p.files.WriteFile(p.ctx, &fs.Cred{}, name, []byte(content), 0o644))
		w.must("storing "+name, syncAll(p.ctx, p.files))
	})
}

func (w *workshop) saveScript(rng *rand.Rand, name string, directives ...string) {
	w.put(rng, "/triggers/"+name+".go", string(scriptWith(directives...)))
}

func (w *workshop) saveVersion(rng *rand.Rand, version int) {
	w.saveScript(rng, "mark", "on ready /new/*", fmt.Sprint("budget ops=", baseOps+version), pick(rng, "concurrency 1", "concurrency 3"))
}

// begin starts a pass. No fault has happened yet, so the request needs no repetition.
func (w *workshop) begin(q admin.RunRequest) {
	p := w.awaitLeader().proc.Load()
	socket := admin.Dial(admin.Socket(p.dir))
	defer socket.Close()
	w.must("beginning a pass", admin.RunFunction.Each(p.ctx, socket, q, func(admin.RunReport) error { return nil }))
}

func (w *workshop) awaitIdle(o operator) {
	ask[admin.None](o, string(admin.AwaitIdle), admin.WaitRequest{Timeout: 30 * time.Second})
}

func (w *workshop) deliver(rng *rand.Rand) {
	for range 10 {
		time.Sleep(upTo(rng, busyTime/5))
		name := fmt.Sprint("/new/", rng.Uint64())
		w.put(rng, name, "new")

		w.mu.Lock()
		w.arrived = append(w.arrived, name)
		w.mu.Unlock()
	}
}

// keepBusy rewrites the files of the passes.
func (w *workshop) keepBusy(rng *rand.Rand) {
	for range 30 {
		time.Sleep(upTo(rng, busyTime/10))
		w.put(rng, pick(rng, w.old...), fmt.Sprint("changed ", rng.Uint64()))
	}
}

func (w *workshop) changeVersions(rng *rand.Rand) {
	for version := range rng.IntN(4) {
		time.Sleep(upTo(rng, busyTime/2))
		w.saveVersion(rng, version+1)
		if rng.IntN(2) == 0 {
			time.Sleep(upTo(rng, busyTime/2))
			ask[any](operator{w.simulation, rng}, string(admin.RollBackFunction), admin.FunctionRequest{Trigger: "mark"})
		}
	}
}

func (w *workshop) interruptLeaders(rng *rand.Rand) {
	for range rng.IntN(3) {
		time.Sleep(upTo(rng, busyTime))
		pick(rng, w.cutPower, w.cutPower, w.stopNode, w.isolateNode)(split(rng), w.awaitLeader())
	}
}

func (w *workshop) cutPower(rng *rand.Rand, x *machine) {
	w.programs[x].Lock()
	defer w.programs[x].Unlock()

	w.logf("%s is killed", x.addr)
	x.kill(rng)
	w.background.Wait()
	time.Sleep(upTo(rng, longestOutage))
	x.restart()
}

func ledgerOf(function, file string) string { return "/ledgers/" + function + "-" + path.Base(file) }

// copyOf names the copy of what a function has last read from a file.
func copyOf(function, file string) string { return ledgerOf(function, file) + ".read" }

// handle adds a line to the ledger of a file. In steps, the ledger is also the cursor.
func (w *workshop) handle(c *wake.Context, e wake.Event) error {
	w.callsMu.Lock()
	rng := split(w.callsRNG)
	w.callsMu.Unlock()

	content, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	time.Sleep(upTo(rng, busyTime/8))

	name := ledgerOf(c.Trigger(), e.Path)
	ledger, _ := c.ReadFile(name) // an error makes a wrong ledger
	line := strings.Count(string(ledger), "\n") + 1
	w.logf("%s writes line %d for %s", c.Trigger(), line, e.Path)
	err = errors.Join(c.WriteFile(name, fmt.Appendln(ledger, line)), c.WriteFile(copyOf(c.Trigger(), e.Path), content))
	if c.Trigger() == "steps" && line < lastStep {
		err = errors.Join(err, c.Again())
	}
	return errors.Join(err, stumble(rng, c))
}

func (w *workshop) judge() {
	want := make(map[string]int)
	for _, name := range w.old {
		want[ledgerOf("nightly", name)], want[ledgerOf("mark", name)] = 1, 1
	}
	for _, name := range w.arrived {
		want[ledgerOf("mark", name)] = 1
	}
	for i := range stepFiles {
		want[ledgerOf("steps", fmt.Sprint(i))] = lastStep
	}
	want[ledgerOf("nightly", "left.skip")] = 0

	p := w.awaitLeader().proc.Load()
	for name, lines := range want {
		var ledger []byte
		a, err := p.files.Resolve(p.ctx, name, false)
		if err == nil {
			ledger, err = p.files.ReadFile(p.ctx, a.Ino, a.Size)
		}
		if fs.KindOf(err) != fs.KindNotFound {
			w.must("reading "+name, err)
		}
		if got := strings.Count(string(ledger), "\n"); got != lines {
			w.fatalf("%s has %d lines, want %d", name, got, lines)
		}
	}
}
