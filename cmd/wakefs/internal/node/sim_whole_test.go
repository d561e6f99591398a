//go:build sim

package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
)

// TestWholeFiles checks that a function with a rule `ready` needs no guard. Programs write numbered
// records in halves (sim_whole_writers_test.go), also into several files that belong together
// (sim_whole_mates_test.go), and some are killed halfway (sim_whole_killed_test.go). Functions
// archive and remove whatever they are called for, fail now and then, and are saved again
// (sim_whole_functions_test.go). The leader fails meanwhile. In the end, each record must be
// archived once and whole, and nothing may be left (sim_whole_judge_test.go). The state that is
// listed for each file must agree (sim_states_test.go).
//
// WAKEFS_SEED sets the first seed and WAKEFS_SEEDS their number.
func TestWholeFiles(t *testing.T) {
	count := uint64(30)
	if testkit.Race {
		count = 2
	}
	simulateSeeds(t, 1, count, "WAKEFS_SEEDS", "whole-files", func(s *simulation) { newMailroom(s).run() })
}

// A mailroom is a simulation of programs that deliver files to functions.
type mailroom struct {
	*simulation
	records recordBook
	names   sync.Map // of the functions, by role; see nameOf

	// programs has a lock for each machine. A program holds it for reading, and the end of a node's
	// process for writing, so that the outcome of each program is known. Immutable after
	// startCluster.
	programs map[*machine]*sync.RWMutex
	clients  sync.WaitGroup // the programs, and the faults

	saved      atomic.Int64 // the version of the function "inbox" whose save has returned last
	failedOver atomic.Bool  // two leaders may have run calls at once

	callsMu  sync.Mutex
	callsRNG *rand.Rand
}

func newMailroom(s *simulation) *mailroom {
	m := &mailroom{simulation: s, programs: make(map[*machine]*sync.RWMutex), callsRNG: split(s.rng)}
	s.handler = m.archive
	s.window = pick(s.rng, 1, 2, 4, 4, 0)
	s.offsite = nil

	tune := s.tuneMeta
	s.tuneMeta = func(o *meta.Options) {
		tune(o)
		o.Stable = time.Second // an idle cluster takes CPU time too
	}
	return m
}

func (m *mailroom) run() {
	stopWatchdog := m.spawn(m.watchdog)
	m.startCluster()
	m.prepareFolders()
	m.saveFunctions(split(m.rng))
	lonely := m.writeLonelyFiles(split(m.rng))

	m.startClients(3, m.appendRecords)
	m.startClients(2, m.writeMates)
	m.startClients(1, m.writeFolder)
	m.startClients(2, m.killWriter)
	m.startClients(1, m.saveAgain)
	m.startClients(1, m.failLeaders)
	m.clients.Wait()

	m.awaitDrained(lonely)
	m.judgeMailroomStates(lonely)
	m.completeLonelyFiles(split(m.rng), lonely)
	m.awaitDrained(nil)
	m.judgeArchives()
	m.judgeMailroomStates(nil)

	for _, x := range slices.Backward(m.allMachines()) {
		x.stop()
	}
	m.background.Wait()
	stopWatchdog()
	m.passed = true
}

// startClients runs count copies of client, each with random numbers of its own.
func (m *mailroom) startClients(count int, client func(*rand.Rand)) {
	for range count {
		rng := split(m.rng)
		m.clients.Go(func() { client(rng) })
	}
}

// startCluster starts a single node, a node and a mount, or three nodes.
func (m *mailroom) startCluster() {
	o := operator{m.simulation, split(m.rng)}
	m.startMachines(o, 1+m.rng.IntN(3))
}

// startMachines starts the cluster that startCluster has with so many machines.
func (m *mailroom) startMachines(o operator, machines int) {
	first := m.newSmallNode()
	first.alone = machines == 1
	m.must("the first node does not start", first.start("", ""))
	m.add(first)

	switch machines {
	case 2:
		mount := &machine{s: m.simulation, addr: m.net.newAddress(), state: m.t.TempDir(), attachTo: first.addr}
		m.must("the mount does not start", mount.start("", o.token("mount")))
		m.add(mount)
	case 3:
		for range 2 {
			x := m.newSmallNode()
			o.admit(x)
			m.add(x)
		}
		m.awaitVoters(first)
	}

	for _, x := range m.allMachines() {
		m.programs[x] = new(sync.RWMutex)
	}
	m.logf("%d machines, of which %d are nodes; the window is %d", len(m.programs), len(m.nodes()), m.window)
}

func (m *mailroom) newSmallNode() *machine {
	x := m.newNodeMachine(m.rng)
	x.dir = m.newDir()
	x.setBays([]*disk.Mem{newDisk(m.rng, 90)})
	return x
}

func (m *mailroom) awaitVoters(first *machine) {
	m.until("all nodes vote", func() error {
		if !m.othersCanLead(first) {
			return errors.New("fewer than three do")
		}
		return nil
	})
}

// inboxes are the folders that the functions must empty.
var inboxes = []string{"/in", "/later", "/mates", "/runs"}

func (m *mailroom) prepareFolders() {
	p := m.running()[0]
	for _, dir := range append([]string{"/archive", "/tmp"}, inboxes...) {
		_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, dir, 0o777)
		m.must("creating "+dir, err)
	}
	m.must("storing the folders", syncAll(p.ctx, p.files))
}

// onAnyMachine runs a program on a machine, whose process does not end meanwhile.
func (m *mailroom) onAnyMachine(rng *rand.Rand, program func(*process)) {
	x := pick(rng, m.allMachines()...)
	m.programs[x].RLock()
	defer m.programs[x].RUnlock()
	defer m.expect("a program on " + x.addr + " ends")()

	program(x.proc.Load())
}

// busyTime is roughly how long the programs write.
const busyTime = time.Second

// failLeaders kills, stops or isolates the leader, up to twice.
func (m *mailroom) failLeaders(rng *rand.Rand) {
	for range rng.IntN(3) {
		time.Sleep(upTo(rng, busyTime))
		x := m.awaitLeader()
		m.failedOver.Store(true)
		pick(rng, m.killNode, m.killNode, m.stopNode, m.isolateNode)(split(rng), x)
		m.logf("%s is back", x.addr)
	}
}

func (m *mailroom) awaitLeader() (leader *machine) {
	m.until("a node leads", func() error {
		nodes := m.nodes()
		i := slices.IndexFunc(nodes, (*machine).leads)
		if i < 0 {
			return fmt.Errorf("none of %d does", len(nodes))
		}
		leader = nodes[i]
		return nil
	})
	return leader
}

// longestOutage leaves time for an election.
const longestOutage = 4 * time.Second

// killNode cuts the power of a node, on which half of a file has just been written.
func (m *mailroom) killNode(rng *rand.Rand, x *machine) {
	m.programs[x].Lock()
	defer m.programs[x].Unlock()

	r := m.records.add(0, 0)
	f := m.openFile(rng, x.proc.Load(), "/in/"+r.name, overwriting)
	f.write(r.part(0))
	f.sync()

	m.logf("%s is killed", x.addr)
	x.kill(rng)
	m.background.Wait()
	time.Sleep(upTo(rng, longestOutage))
	x.restart()
	m.clients.Go(func() { m.resolveUnfinished(rng, f.name, r) })
}

func (m *mailroom) stopNode(rng *rand.Rand, x *machine) {
	m.programs[x].Lock()
	defer m.programs[x].Unlock()

	m.logf("%s stops", x.addr)
	x.stop()
	time.Sleep(upTo(rng, longestOutage))
	x.restart()
}

func (m *mailroom) isolateNode(rng *rand.Rand, x *machine) {
	m.logf("%s is isolated", x.addr)
	heal := m.net.partition(x.addr, everybody()...)
	time.Sleep(upTo(rng, longestOutage))
	heal()
}
