//go:build sim

package node

import (
	"fmt"
	"math/rand/v2"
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

// TestJobs runs these together, while the functions are renamed and the leader fails:
//
//	sim_jobs_passes_test.go  passes, mostly with a page of 2, amid saves, and a second stage
//	sim_jobs_steps_test.go   work in steps, on files that are sent again
//	sim_jobs_units_test.go   pairs and quiet folders: sent again, passed over, taken and cleaned up
//	sim_jobs_tidy_test.go    a clean-up with too wide a glob, which is corrected and undone
//	sim_jobs_desk_test.go    two functions on one folder, and a person who deals with their files
//	sim_jobs_books_test.go   a ledger of files that are renamed, linked, overwritten and restored
//
// The judge is what the calls have written. The state that is listed for each file must agree
// (sim_states_test.go).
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
	old       []string // the files of the first passes
	shipments shipmentList
	books     *books

	mu      sync.Mutex
	arrived []string // the other files for "mark"
	junk    []string
}

func newWorkshop(s *simulation) *workshop {
	w := &workshop{mailroom: newMailroom(s)}
	s.handler = w.handle
	s.window = pick(s.rng, 2, 4, 8, 0)
	s.keepsHistory = true
	return w
}

func (w *workshop) run() {
	stopWatchdog := w.spawn(w.watchdog)
	w.startCluster()

	o := operator{w.simulation, split(w.rng)}
	w.prepareFiles()
	w.prepareUnits(o.rng)
	w.savePassFunctions(o.rng)
	w.saveUnitFunctions(o.rng)
	w.saveScript(o.rng, "steps", "on ready /steps/*")
	desk := w.prepareDesk(o.rng)
	w.prepareBooks(o.rng)
	w.awaitIdle(o)
	w.beginPasses(o)
	w.begin(admin.RunRequest{Trigger: "quiet", Over: "/quiet/*/"})

	w.startClients(2, w.deliver)
	w.startClients(1, w.keepBusy)
	w.startClients(1, w.changeVersions)
	w.startClients(1, w.failTwice)
	w.startClients(1, w.sendImports)
	w.startClients(2, w.sendAgain("pairs"))
	w.startClients(1, w.sendAgain("quiet"))
	w.startClients(1, w.sendToTaker)
	w.startClients(1, w.sendDaily)
	w.startClients(1, w.cleanUpOldFolders)
	w.startClients(1, w.correctCleanUp)
	w.startClients(1, w.renameOthers)
	w.startClients(1, desk.work)
	w.books.start()
	w.startClients(1, w.interruptLeaders)
	w.clients.Wait()

	w.awaitIdle(o)
	w.judgeSteps(o)
	w.dropLostParts(o)
	w.judgeLetters(o)
	w.judgeShipments()
	w.judgeJunk()
	desk.askEveryReader()
	desk.judgeReceipts()
	w.books.judge(o)
	w.rushPastBackfill(o)
	w.judgeLedgers()
	w.judgeWorkshopStates(o)

	for _, x := range slices.Backward(w.allMachines()) {
		x.stop()
	}
	w.background.Wait()
	stopWatchdog()
	w.passed = true
}

// A function has a role, and a name that grows by a digit with each rename.
func roleOf(name string) string { return strings.TrimRight(name, "2") }

func (m *mailroom) nameOf(role string) string {
	name, _ := m.names.LoadOrStore(role, role)
	return name.(string)
}

// maybeRename renames a function, or not. Only one client may use its script.
func (w *workshop) maybeRename(rng *rand.Rand, role string) {
	if rng.IntN(2) == 0 {
		return
	}

	from := w.nameOf(role)
	w.onAnyMachine(rng, func(p *process) {
		w.must("renaming "+from, rename(p.ctx, p.files, "/triggers/"+from+".go", "/triggers/"+from+"2.go"))
		w.must("storing the rename of "+from, syncAll(p.ctx, p.files))
	})
	w.logf("%s is renamed", from)
	w.names.Store(role, from+"2")
}

func (w *workshop) renameOthers(rng *rand.Rand) {
	for range 4 {
		time.Sleep(upTo(rng, busyTime/2))
		w.maybeRename(rng, pick(rng, "nightly", "second", "steps", "pairs", "quiet", "taken"))
	}
}

// put writes a file durably.
func (w *workshop) put(rng *rand.Rand, name, content string) {
	w.onAnyMachine(rng, func(p *process) {
		w.must("writing "+name, p.files.WriteFile(p.ctx, &fs.Cred{}, name, []byte(content), 0o644))
		w.must("storing "+name, syncAll(p.ctx, p.files))
	})
}

// read returns the content of a file, and whether it exists. No fault may be under way.
func (w *workshop) read(name string) (content string, exists bool) {
	p := w.awaitLeader().proc.Load()
	data, err := readFile(p.ctx, p.files, name)
	if fs.KindOf(err) == fs.KindNotFound {
		return "", false
	}
	w.must("reading "+name, err)
	return string(data), true
}

// saveScript saves the script for a role, and returns it.
func (w *workshop) saveScript(rng *rand.Rand, role string, directives ...string) string {
	source := string(scriptWith(directives...)) + "\n//wake:param folder\nvar State = \"/state/${function}\"\n"
	w.put(rng, "/triggers/"+w.nameOf(role)+".go", source)
	return source
}

// begin starts a pass. No fault is under way, so the request needs no repetition.
func (w *workshop) begin(q admin.RunRequest) {
	w.must("beginning a pass", runFunction(w.awaitLeader().proc.Load(), q))
}

func runFunction(p *process, q admin.RunRequest) error {
	socket := admin.Dial(admin.Socket(p.dir))
	defer socket.Close()
	return admin.RunFunction.Each(p.ctx, socket, q, func(admin.RunReport) error { return nil })
}

func (w *workshop) awaitIdle(o operator) {
	ask[admin.None](o, string(admin.AwaitIdle), admin.WaitRequest{Timeout: 30 * time.Second})
}

func (w *workshop) setDisabled(o operator, role string, disabled bool) {
	if _, accepted := ask[admin.None](o, string(admin.SetFunction), admin.FunctionRequest{Trigger: w.nameOf(role), Drop: disabled}); !accepted {
		w.fatalf("%s is not there", w.nameOf(role))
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

// handle is the body of all functions.
func (w *workshop) handle(c *wake.Context, e wake.Event) (err error) {
	w.callsMu.Lock()
	rng := split(w.callsRNG)
	w.callsMu.Unlock()

	w.logf("%s is called for %s of %s, inode %d", c.Trigger(), e.Path, e.Time.Format("04:05.000"), e.Ino)
	switch roleOf(c.Trigger()) {
	case "clerk", "viewer":
		return handleLetter(rng, c, e)
	case "picky":
		return fmt.Errorf("%s is bad", e.Path)
	case "pairs", "quiet", "taken":
		err = report(rng, c, e)
	case "bookkeeper":
		err = w.books.book(rng, c, e)
	case "steps":
		err = importInSteps(rng, c, e)
	case "tidy":
		err = w.tidy(rng, c, e)
	default:
		err = enterInLedger(rng, c, e)
	}

	if err != nil || e.Name == rushed {
		return err
	}
	return stumble(rng, c)
}
