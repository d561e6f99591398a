//go:build sim

package node

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/wake"
)

// The function "bookkeeper" has no directive but its rule, and adds each file that arrives to a
// ledger. Accountants write, rename, link, overwrite, delete and restore the files, and record what
// became of each version (sim_jobs_accountants_test.go). By that record:
//
//   - no version is booked twice, and nothing else is booked;
//   - a version that is still in the function's folder is booked;
//   - a version that was overwritten or moved away is booked, or else needs a person;
//   - no version needs a person although it is booked;
//   - the path that a message gives for the trash has that version.

const (
	booksIn     = "/books/in"
	booksAway   = "/books/away" // outside the rule
	booksLedger = "/books/ledger"
)

// TestJobsLedger runs that part of TestJobs alone, which is several times faster.
//
// WAKEFS_SEED sets the first seed and WAKEFS_SEEDS their number.
func TestJobsLedger(t *testing.T) {
	count := uint64(20)
	if testkit.Race {
		count = 1
	}
	simulateSeeds(t, 1, count, "WAKEFS_SEEDS", "ledger", func(s *simulation) { newWorkshop(s).runBooks() })
}

func (w *workshop) runBooks() {
	stopWatchdog := w.spawn(w.watchdog)
	w.startCluster()

	o := operator{w.simulation, split(w.rng)}
	w.prepareBooks(o.rng)
	w.awaitIdle(o)
	w.books.start()
	w.startClients(1, w.interruptLeaders)
	w.clients.Wait()
	w.books.judge(o)

	for _, x := range slices.Backward(w.allMachines()) {
		x.stop()
	}
	w.background.Wait()
	stopWatchdog()
	w.passed = true
}

type books struct {
	w        *workshop
	rewrites bool // the function reads and rewrites the ledger, and does not append

	mu       sync.Mutex
	invoices []*invoice // an element belongs to its accountant until the programs have ended
}

// An invoice is one version of a file. No two have the same size, so an event identifies one.
type invoice struct {
	content string
	arrived bool // it has had a name in the function's folder
	fate    fate
}

// A fate is what has last happened to an invoice that has arrived.
type fate string

const (
	isPresent      fate = "is still there"
	wasDeleted     fate = "was deleted"
	wasOverwritten fate = "was overwritten"
	wasMovedAway   fate = "was moved away"
)

func (i *invoice) String() string { return strings.TrimRight(i.content, ".\n") }

func (w *workshop) prepareBooks(rng *rand.Rand) {
	w.books = &books{w: w, rewrites: rng.IntN(4) == 0}
	w.saveScript(rng, "bookkeeper", "on ready "+booksIn+"/**")
}

func (b *books) newInvoice() *invoice {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := len(b.invoices)
	i := &invoice{content: fmt.Sprintf("invoice-%03d%s\n", n, strings.Repeat(".", n))}
	b.invoices = append(b.invoices, i)
	return i
}

func (b *books) start() {
	for n := range 2 {
		b.w.startClients(1, func(rng *rand.Rand) { b.newAccountant(rng, n).work() })
	}
	b.w.startClients(1, b.causeBacklogs)
}

// causeBacklogs pauses the function now and then, perhaps before its first call, and renames it.
func (b *books) causeBacklogs(rng *rand.Rand) {
	o := operator{b.w.simulation, split(rng)}
	for range rng.IntN(4) {
		b.w.setDisabled(o, "bookkeeper", true)
		time.Sleep(upTo(rng, busyTime))
		b.w.setDisabled(o, "bookkeeper", false)
		time.Sleep(upTo(rng, busyTime/2))
	}
	b.w.maybeRename(rng, "bookkeeper")
}

// book is the body of the function.
func (b *books) book(rng *rand.Rand, c *wake.Context, e wake.Event) error {
	dawdle(rng)
	content, err := c.ReadText(e.Path)
	if err != nil {
		return err
	}

	dawdle(rng)
	if !b.rewrites {
		return addLine(c, booksLedger, strings.TrimSuffix(content, "\n"))
	}
	earlier, err := c.ReadText(booksLedger)
	if err != nil && !errors.Is(err, iofs.ErrNotExist) {
		return err
	}
	return c.WriteFile(booksLedger, []byte(earlier+content))
}

// judge runs when the programs have ended.
func (b *books) judge(o operator) {
	// Only a call shows that the function books its files, and all others may have gone in time.
	b.newAccountant(split(o.rng), 2).create(booksIn + "/2/last")
	b.w.awaitIdle(o)

	ledger, _ := b.w.read(booksLedger)
	booked := make(map[string]int)
	for line := range strings.Lines(ledger) {
		booked[line]++
	}
	reported := make(map[int]int) // by size
	letters := b.letters(o)
	for _, letter := range letters {
		reported[int(letter.Event.Size)]++
		b.followToTrash(&letter)
	}

	var faults []string
	for _, i := range b.invoices {
		if fault := i.judge(booked[i.content], reported[len(i.content)]); fault != "" {
			faults = append(faults, fmt.Sprintf("%v (%d bytes) %s", i, len(i.content), fault))
		}
		delete(booked, i.content)
		delete(reported, len(i.content))
	}
	if len(booked)+len(reported) > 0 {
		faults = append(faults, fmt.Sprintf("nobody wrote the lines %#v, or files of the sizes %v", booked, reported))
	}
	if len(faults) > 0 {
		b.w.fatalf("the ledger is wrong:\n%s\nthe dead letters are %s", strings.Join(faults, "\n"), describeEvents(letters))
	}
	b.judgeAlarm(o, len(letters) > 0)
}

// judge says what is wrong with the numbers of an invoice's lines and dead letters, or returns "".
func (i *invoice) judge(booked, reported int) string {
	switch {
	case booked > 1:
		return fmt.Sprintf("is booked %d times", booked)
	case reported > 1:
		return fmt.Sprintf("is reported %d times", reported)
	case !i.arrived && booked+reported > 0:
		return "has never arrived, but is booked or reported"
	case booked > 0 && reported > 0:
		return "is booked, and needs a person too"
	case booked > 0, !i.arrived, i.fate == wasDeleted:
		return ""
	case i.fate == isPresent:
		return "is still there, and is not booked"
	case reported == 0:
		return string(i.fate) + ", and is neither booked nor reported"
	}
	return ""
}

func (b *books) letters(o operator) []admin.Invocation {
	return slices.DeleteFunc(b.w.deadLetters(o.rng), func(l admin.Invocation) bool { return roleOf(l.Trigger) != "bookkeeper" })
}

var pathInTrash = regexp.MustCompile(`/\.past/deleted/[\w/~.]*\w`)

// followToTrash checks that a path in a letter's message has the letter's version.
func (b *books) followToTrash(letter *admin.Invocation) {
	kept := pathInTrash.FindString(letter.Error)
	if kept == "" {
		return
	}
	if content, _ := b.w.read(kept); int64(len(content)) != letter.Event.Size {
		b.w.fatalf("the letter for %d bytes says %q, but that file has %q", letter.Event.Size, letter.Error, content)
	}
}

// judgeAlarm checks that `function list` and `function files` ask for a person only for a reason.
func (b *books) judgeAlarm(o operator, want bool) {
	if row := b.w.function(b.w.nameOf("bookkeeper"), o.rng); row.NeedsPerson() != want {
		b.w.fatalf("that bookkeeper needs a person is %v, want %v: %+v", !want, want, row)
	}

	states, got := b.w.statesOf(o.rng, "bookkeeper"), false
	for _, state := range states {
		got = got || state.NeedsPerson()
	}
	if got != want {
		b.w.fatalf("that a file of bookkeeper needs a person is %v, want %v: %v", got, want, states)
	}
}
