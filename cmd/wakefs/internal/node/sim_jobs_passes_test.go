//go:build sim

package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/wake"
)

// "mark" has a pass by hand, gets new files, and passes each on to "second". "nightly" has a
// scheduled pass. Each call appends to a ledger, which must end with one line. "picky" fails the
// files of its passes.

const (
	oldFiles = 20
	badFiles = 3
	urgent   = "/old/2/urgent.dat" // the last of its pass, which is asked for with --now
	rushed   = "rushed"            // the name of the upload behind a backfill
)

func (w *workshop) prepareFiles() {
	p := w.running()[0]
	write := func(name string) {
		_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, path.Dir(name), 0o777)
		w.must("creating the folder of "+name, err)
		w.must("writing "+name, p.files.WriteFile(p.ctx, &fs.Cred{}, name, []byte("old"), 0o644))
	}

	for i := range oldFiles {
		w.old = append(w.old, fmt.Sprintf("/old/%d/%d.dat", i%3, i))
	}
	w.old = append(w.old, urgent)
	for _, name := range w.old {
		write(name)
	}
	write("/old/1/left.skip")
	for i := range badFiles {
		write(fmt.Sprint("/bad/", i))
	}

	for _, dir := range []string{"/new", "/late", "/stage", "/steps", "/imports", "/junk", "/ledgers", "/results"} {
		_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, dir, 0o777)
		w.must("creating "+dir, err)
	}
	w.must("storing the files", syncAll(p.ctx, p.files))
}

func (w *workshop) savePassFunctions(rng *rand.Rand) {
	w.saveVersion(rng, 0)
	w.saveScript(rng, "second", "on ready /stage/*", "concurrency 1")
	w.saveScript(rng, "nightly", "every @yearly /old/** !/old/*/*.skip", pick(rng, "concurrency 1", "batch 3 20ms"))
	w.saveScript(rng, "picky", "every @yearly /bad/*", "attempts 2")
}

func (w *workshop) saveVersion(rng *rand.Rand, version int) {
	w.saveScript(rng, "mark", "on ready /new/*", fmt.Sprint("budget ops=", baseOps+version), pick(rng, "concurrency 1", "concurrency 3"))
}

func (w *workshop) beginPasses(o operator) {
	w.begin(admin.RunRequest{Trigger: "nightly"})

	w.setDisabled(o, "mark", true)
	w.begin(admin.RunRequest{Trigger: "mark", Over: "/old/*/*.dat", OutsideRules: true})
	w.begin(admin.RunRequest{Trigger: "mark", Over: urgent, Now: true})
	w.setDisabled(o, "mark", false)
}

func (w *workshop) deliver(rng *rand.Rand) {
	for range 5 {
		time.Sleep(upTo(rng, busyTime/3))
		w.upload(rng, fmt.Sprint("/new/", rng.Uint64()))
	}
}

func (w *workshop) upload(rng *rand.Rand, name string) {
	w.put(rng, name, "new")

	w.mu.Lock()
	defer w.mu.Unlock()
	w.arrived = append(w.arrived, name)
}

// keepBusy rewrites the files of the passes. A new content of the urgent one would be due for a
// call of its own.
func (w *workshop) keepBusy(rng *rand.Rand) {
	for range 15 {
		time.Sleep(upTo(rng, busyTime/5))
		w.put(rng, pick(rng, w.old[:oldFiles]...), fmt.Sprint("changed ", rng.Uint64()))
	}
}

func (w *workshop) changeVersions(rng *rand.Rand) {
	for version := range rng.IntN(4) {
		time.Sleep(upTo(rng, busyTime/2))
		w.saveVersion(rng, version+1)
		if rng.IntN(2) == 0 {
			time.Sleep(upTo(rng, busyTime/2))
			ask[any](operator{w.simulation, rng}, string(admin.RollBackFunction), admin.FunctionRequest{Trigger: w.nameOf("mark")})
		}
		w.maybeRename(rng, "mark")
	}
}

// failTwice runs the passes of "picky".
func (w *workshop) failTwice(rng *rand.Rand) {
	for range 2 {
		o := operator{w.simulation, split(rng)}
		w.until("a pass of picky begins", func() error {
			p := o.anyNode(o.rng)
			if p == nil {
				return errors.New("no node is running")
			}
			return runFunction(p, admin.RunRequest{Trigger: w.nameOf("picky")})
		})

		time.Sleep(upTo(rng, busyTime))
		w.maybeRename(rng, "picky")
	}
}

func ledgerOf(role, file string) string { return "/ledgers/" + role + "-" + path.Base(file) }

// copyOf names the copy of what a function has last read from a file.
func copyOf(role, file string) string { return ledgerOf(role, file) + ".read" }

// enterInLedger adds a line to the ledger of a file, and the file's name to the function's state.
func enterInLedger(rng *rand.Rand, c *wake.Context, e wake.Event) error {
	content, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	time.Sleep(upTo(rng, busyTime/10))

	role := roleOf(c.Trigger())
	err = errors.Join(
		addLine(c, ledgerOf(role, e.Path), "once"), c.WriteFile(copyOf(role, e.Path), content),
		addLine(c, "/state/"+c.Trigger()+"/order.log", e.Name),
	)
	if role == "mark" {
		err = errors.Join(err, c.WriteFile("/stage/"+e.Name, content))
	}
	return err
}

func addLine(c *wake.Context, name, line string) error {
	file, err := c.Append(name)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, line)
	return errors.Join(err, file.Close())
}

// orderOf returns the names of the files that a function has handled, from its state.
func (w *workshop) orderOf(role string) []string {
	order, _ := w.read("/state/" + w.nameOf(role) + "/order.log")
	return strings.Fields(order)
}

// rushPastBackfill leaves the second stage with more results of a pass than it holds in memory. An
// upload must overtake them, and none may be lost when the pass is canceled.
func (w *workshop) rushPastBackfill(o operator) {
	w.setDisabled(o, "second", true)
	before := len(w.orderOf("second"))
	for i := range 4*min(w.window, 4) + 6 {
		w.upload(o.rng, fmt.Sprint("/late/late", i))
	}

	w.begin(admin.RunRequest{Trigger: w.nameOf("mark"), Over: "/late/*", OutsideRules: true})
	w.awaitIdle(o)
	ask[any](o, string(admin.CancelPasses), admin.CancelPassesRequest{Trigger: w.nameOf("mark")})
	w.upload(o.rng, "/new/"+rushed)
	w.awaitIdle(o)
	if o.rng.IntN(4) == 0 {
		w.stopNode(o.rng, w.awaitLeader())
	}

	w.setDisabled(o, "second", false)
	w.awaitIdle(o)
	const turnsOfJobs = 2 // that of the function, and that of the node
	if order := w.orderOf("second")[before:]; !slices.Contains(order[:turnsOfJobs+1], rushed) {
		w.fatalf("the upload has waited behind the backfill: %q", order)
	}
}

func (w *workshop) judgeLedgers() {
	marked := slices.Concat(w.old, w.arrived)
	for role, files := range map[string][]string{"mark": marked, "second": marked, "nightly": w.old} {
		for _, name := range files {
			if ledger, _ := w.read(ledgerOf(role, name)); ledger != "once\n" {
				w.fatalf("the ledger of %s for %s is %q", role, name, ledger)
			}
		}
		if order := w.orderOf(role); len(order) != len(files) {
			w.fatalf("the state of %s has %d of %d files: %q", w.nameOf(role), len(order), len(files), order)
		}
	}
}

// judgeLetters runs when only "picky" may have any: one for each file. The desk and the books have
// their own judges.
func (w *workshop) judgeLetters(o operator) {
	var got, want []string
	for _, letter := range w.deadLetters(o.rng) {
		if role := roleOf(letter.Trigger); role != "clerk" && role != "bookkeeper" {
			got = append(got, letter.Trigger+" "+letter.Event.Path)
		}
	}
	for _, name := range w.filesIn("/bad") {
		want = append(want, w.nameOf("picky")+" "+name)
	}

	slices.Sort(got)
	if !slices.Equal(got, want) {
		w.fatalf("the dead letters are %s, want %q", describeEvents(w.deadLetters(o.rng)), want)
	}
}
