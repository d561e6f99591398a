//go:build sim

package node

import (
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/wake"
)

// TestSimulation runs whole clusters in virtual time, on simulated disks and a simulated network.
// Nodes and mounts start through the same code as `wakefs up` and `wakefs mount`. Users work
// (sim_users_test.go), overwrite files in place (sim_overwrite_test.go), take snapshots
// (sim_history_test.go) and undo a function's damage (sim_undo_test.go) while machines fail
// (sim_faults_test.go) and an operator does chores (sim_operator_test.go, sim_disks_test.go).
// What the status says is compared with the shards on the disks (sim_judge_test.go), and a lack of
// space with what the users keep (sim_space_test.go). In the end nothing acknowledged may be lost,
// and everything must work again (sim_check_test.go). Every third seed also keeps a copy off site,
// and restores it (sim_offsite_test.go).
//
// A seed fixes the cluster, its faults and its chores, but not the order of goroutines that are
// ready at the same instant, so a failure replays often but not always. WAKEFS_SEED sets the first
// seed and WAKEFS_SCHEDULES their number. WAKEFS_LOG=1 adds the nodes' logs and, on failure, the
// stacks of all goroutines and the placement of the data.
func TestSimulation(t *testing.T) {
	first, count := uint64(1), uint64(quickSeeds)
	if testkit.Race {
		first, count = 3, 2 // two short ones
	}
	simulateSeeds(t, first, count, "WAKEFS_SCHEDULES", "schedules", (*simulation).run)
}

// simulateSeeds runs count simulations with consecutive seeds. WAKEFS_SEED overrides first, and the
// variable countVar overrides count. target is the Makefile's target that repeats a seed.
func simulateSeeds(t *testing.T, first, count uint64, countVar, target string, run func(*simulation)) {
	for name, v := range map[string]*uint64{"WAKEFS_SEED": &first, countVar: &count} {
		if s := os.Getenv(name); s != "" {
			var err error
			if *v, err = strconv.ParseUint(s, 10, 64); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
	}
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			simulate(t, seed, func(s *simulation) {
				fmt.Printf("to repeat: WAKEFS_SEED=%d %s=1 make %s\n", seed, countVar, target)
				run(s)
			})
		})
	}
}

// simulate calls run with a new simulation, in a process of its own.
func simulate(t *testing.T, seed uint64, run func(*simulation)) {
	var s *simulation
	defer func() {
		// Pebble's goroutines outlive a database whose disk has failed, which synctest reports.
		if r := recover(); r != nil && (s == nil || !s.passed || !s.hadBadDisk()) {
			panic(r)
		}
	}()
	testkit.Simulate(t, func(t *testing.T) {
		runtime.GOMAXPROCS(1) // faster, and closer to deterministic
		debug.SetGCPercent(400)
		s = newSimulation(t, seed)
		run(s)
	})
}

// quickSeeds is the number of seeds that `make test` runs.
const quickSeeds = 20

// simulation is one cluster with its users, faults and operator.
type simulation struct {
	t            *testing.T
	rng          *rand.Rand // owned by the test's goroutine
	begun        time.Time
	passed       bool
	log          slog.Handler
	net          *network
	syncTime     time.Duration
	longestFault time.Duration
	movesAfter   time.Duration // how long a disk may be away before its shards move
	tuneMeta     func(*meta.Options)
	tuneChunks   func(*chunks.Options)
	brokeDisk    bool // the operator has destroyed a disk that was in use
	keepsHistory bool
	mixesClasses bool // the first disks are fast or bulk at random
	archivist    *archivist
	overwriter   *overwriter
	offsite      *offsiteKeeper // nil without an off-site copy

	handler func(*wake.Context, wake.Event) error // the body of every function
	window  int                                   // see dispatch.Options

	calm       sync.RWMutex // each fault holds it for reading
	idle       sync.RWMutex // each operation of a user holds it for reading
	faults     sync.WaitGroup
	background sync.WaitGroup
	processes  atomic.Int64 // started so far
	workload

	mu       sync.Mutex
	machines []*machine
	leaving  map[*machine]bool // may be fenced
	faultLog []*faultRecord
	pending  map[*expectation]bool
	hardware hardwareLog
}

func pick[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }

// lighter caps a size under the race detector, which makes a seed take seven times as long.
func lighter(n, most int) int {
	if testkit.Race {
		return min(n, most)
	}
	return n
}

// split returns a generator that is independent of later uses of rng.
func split(rng *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(rng.Uint64(), 0)) }

func upTo(rng *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(rng.Int64N(int64(most)))
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	rng := rand.New(rand.NewPCG(seed, 0))
	s := &simulation{
		t: t, rng: rng, begun: time.Now(), log: slog.DiscardHandler,
		net:      newNetwork(pick(rng, 100*time.Microsecond, 2*time.Millisecond)),
		syncTime: pick(rng, 200*time.Microsecond, 5*time.Millisecond),
		leaving:  make(map[*machine]bool), pending: make(map[*expectation]bool),
		hardware: hardwareLog{vacated: make(map[*machine]int)},
	}
	s.handler = s.handle
	s.longestFault = time.Hour
	if seed <= quickSeeds { // an hour takes half a minute of CPU time
		s.longestFault = 3 * time.Minute
	}
	s.keepsHistory = seed%4 != 0
	s.mixesClasses = seed%5 >= 3
	s.workload.init()
	if hasOffsiteCopy(seed) {
		s.offsite = newOffsiteKeeper(s, seed)
	}
	wire.Simulate(s.net)
	if os.Getenv("WAKEFS_LOG") != "" {
		s.log = slog.NewTextHandler(os.Stdout, nil)
	}
	away := pick(rng, 30*time.Second, 10*time.Minute)
	s.movesAfter = away
	snapshot, retain, entries := int64(64<<10<<rng.IntN(6)), int64(16<<10<<rng.IntN(8)), uint64(1+rng.IntN(64))
	s.tuneChunks = func(*chunks.Options) {}
	s.tuneMeta = func(o *meta.Options) {
		o.ServerAway, o.SnapshotBytes, o.RetainBytes, o.Retention = away, snapshot, retain, entries
		o.Reserve, o.Cache, o.BlockCache = 1<<20, 1<<20, 1<<20
	}
	s.logf("shards move after %v; a raft snapshot every %d bytes", away, snapshot)
	return s
}

func (s *simulation) run() {
	// Each part has its own random numbers, so that timing cannot shift the decisions of another.
	users, status, faults, chores := s.rng.Uint64(), s.rng.Uint64(), split(s.rng), split(s.rng)
	stopWatchdog := s.spawn(s.watchdog)
	s.bootstrap()
	if s.mixesClasses {
		operator{s, rand.New(rand.NewPCG(users, status))}.drawClasses()
	}
	s.prepareFiles()
	stopUsers := s.spawn(s.runUsers(users))
	stopArchivist := s.spawn(s.runArchivist(users))
	stopOverwriter := s.spawn(s.runOverwriter(users))
	stopStatus := s.spawn(s.watchStatus(status))
	s.awaitWork()

	s.faults.Go(func() { s.injectFaults(faults) })
	s.operate(chores)
	s.faults.Wait()
	last := operator{s, split(chores)}
	pick(last.rng, last.rollBackDisk, last.moveAddresses, func() {})()
	if s.offsite != nil {
		s.offsite.stop()
	}
	s.logf("all faults and chores have ended")

	s.awaitWork()
	stopUsers()
	stopArchivist()
	stopOverwriter()
	stopStatus()
	s.check()
	afterFire := func() {}
	if s.offsite != nil {
		afterFire = s.offsite.finish()
	}
	for _, x := range slices.Backward(s.allMachines()) {
		x.stop()
	}
	afterFire()
	cleanedUp := s.expect("killed processes have freed their memory")
	s.background.Wait()
	cleanedUp()
	stopWatchdog()
	s.passed = true
	s.logf("passed with %d files, %d lines and %d operations on registers", len(s.files), len(s.lines), len(s.history))
}

// spawn runs f until stop is called, which waits for it.
func (s *simulation) spawn(f func(done <-chan struct{})) (stop func()) {
	done, returned := make(chan struct{}), make(chan struct{})
	go func() { defer close(returned); f(done) }()
	return func() { close(done); <-returned }
}

// bootstrap starts two to five nodes and a mount.
func (s *simulation) bootstrap() {
	first := s.newNodeMachine(s.rng)
	s.logf("%s starts in zone %s with %s", first.addr, first.zone, describe(first.disks()))
	s.must("the first node does not start", first.start("", ""))
	s.add(first)
	s.writeOldFiles()
	o := operator{s, split(s.rng)}
	for range lighter(pick(s.rng, 1, 2, 2, 2, 3, 4), 2) {
		o.join()
	}
	mount := &machine{s: s, addr: s.net.newAddress(), state: s.t.TempDir(), attachTo: pick(s.rng, s.nodes()...).addr}
	s.logf("%s mounts %s", mount.addr, mount.attachTo)
	s.must("the mount does not start", mount.start("", o.token("mount")))
	s.add(mount)
	if s.rng.IntN(4) > 0 {
		time.Sleep(15 * time.Second) // until the new nodes vote
	}
}

// logf prints a line of the trace, which the test shows on failure.
func (s *simulation) logf(format string, args ...any) {
	fmt.Printf("%s %s\n", time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// fatalf ends the simulation's process. Other goroutines may be blocked for good.
func (s *simulation) fatalf(format string, args ...any) {
	s.logf("FAILED: "+format, args...)
	if os.Getenv("WAKEFS_LOG") != "" {
		_ = pprof.Lookup("goroutine").WriteTo(os.Stdout, 1) // best effort
		go s.logPlacement()                                 // the leader may be stuck
		time.Sleep(100 * time.Millisecond)
	}
	os.Exit(1)
}

func (s *simulation) must(what string, err error) {
	if err != nil {
		s.fatalf("%s: %v", what, err)
	}
}

// recoveryTime is how long anything may take while the cluster has no fault.
const recoveryTime = 4 * time.Minute

// An expectation is something that must happen within recoveryTime of the last fault.
type expectation struct {
	what  string
	since time.Time
	last  atomic.Pointer[error] // why it has not happened yet
}

func (s *simulation) newExpectation(what string) (e *expectation, met func()) {
	e = &expectation{what: what, since: time.Now()}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending[e] = true
	return e, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.pending, e)
	}
}

// expect fails the simulation unless met is called in time.
func (s *simulation) expect(what string) (met func()) {
	_, met = s.newExpectation(what)
	return met
}

// until calls f until it succeeds, which must happen in time.
func (s *simulation) until(what string, f func() error) {
	e, met := s.newExpectation(what)
	defer met()
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, 3*time.Second) {
		err := f()
		if err == nil {
			return
		}
		e.last.Store(&err)
		time.Sleep(pause)
	}
}

// watchdog checks liveness: expectations are met, and no node is fenced without a reason.
func (s *simulation) watchdog(done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case <-time.After(time.Second):
		}
		limit := time.Now().Add(-recoveryTime)
		calm := !s.hadFault(limit, func(*faultRecord) bool { return true })
		s.mu.Lock()
		for _, x := range s.machines {
			if p := x.proc.Load(); p != nil && !s.leaving[x] && p.fenced() != nil {
				s.fatalf("%s is fenced: %v", p.addr, p.fenced())
			}
		}
		var overdue []string
		for e := range s.pending {
			if calm && e.since.Before(limit) {
				overdue = append(overdue, fmt.Sprintf("%s (%v)", e.what, *cmp.Or(e.last.Load(), new(error))))
			}
		}
		s.mu.Unlock()
		slices.Sort(overdue)
		if len(overdue) > 0 {
			s.fatalf("still waiting %v after the last fault until: %q", recoveryTime, overdue)
		}
	}
}

func (s *simulation) add(x *machine) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.machines = append(s.machines, x)
}

func (s *simulation) retire(x *machine) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.machines = slices.DeleteFunc(s.machines, func(o *machine) bool { return o == x })
}

func (s *simulation) expectFence(x *machine) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaving[x] = true
	x.proc.Load().ended.Store(true)
}

func (s *simulation) allMachines() []*machine {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.machines)
}

// nodes returns the machines that are nodes. Only the operator changes that set.
func (s *simulation) nodes() []*machine {
	return slices.DeleteFunc(s.allMachines(), func(x *machine) bool { return x.state != "" })
}

// running returns the processes that are serving.
func (s *simulation) running() (list []*process) {
	for _, x := range s.allMachines() {
		if p := x.proc.Load(); p != nil && !p.ended.Load() {
			list = append(list, p)
		}
	}
	return list
}

// anyNode returns a running node, or nil.
func (s *simulation) anyNode(rng *rand.Rand) *process {
	list := slices.DeleteFunc(s.running(), func(p *process) bool { return p.node == nil })
	if len(list) == 0 {
		return nil
	}
	return pick(split(rng), list...)
}

// pickMachine returns a running machine that satisfies fit, with its busy lock held, or nil if all
// are busy. It prefers the leader, whose failure matters most.
func (s *simulation) pickMachine(rng *rand.Rand, fit func(*machine) bool) *machine {
	list := s.allMachines()
	rng = split(rng) // how many numbers this takes depends on timing
	rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	if i := slices.IndexFunc(list, (*machine).leads); i > 0 && rng.IntN(3) == 0 {
		list[0], list[i] = list[i], list[0]
	}
	for _, x := range list {
		if x.busy.TryLock() {
			if x.proc.Load() != nil && fit(x) {
				return x
			}
			x.busy.Unlock()
		}
	}
	return nil
}

func (x *machine) leads() bool {
	p := x.proc.Load()
	return p != nil && p.node != nil && p.node.meta.Leads()
}
