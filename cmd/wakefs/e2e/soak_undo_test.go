//go:build soak || soakcluster

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// wreckFiles is the number of a wreck's calls, and of the files in each of its three folders.
const wreckFiles = 100

// wreck is a folder that a function has damaged and from which a program has deleted. Both soaks
// undo that amid their faults.
type wreck struct {
	dir    string
	before string // what listing printed
	undos  [2]wreckUndo

	abandon func() // ends the commands of begin
}

// wreckUndo is one of the commands that take a wreck back.
type wreckUndo struct {
	args    []string
	records uint64
	ended   atomic.Bool // the command of begin has reported success
}

// undoCount counts the undos that a soak has checked.
type undoCount struct {
	all    int
	halved int // a fault left them partly done
}

func (c undoCount) String() string {
	return fmt.Sprintf("%d undos, of which a fault left %d partly done", c.all, c.halved)
}

// newWreck fills a new folder and damages it, durably. Every call appends to one file, so the calls
// can only be undone in order.
func newWreck(n *testNode, rng *rand.Rand, dir string) *wreck {
	n.t.Helper()
	w := &wreck{dir: dir, abandon: func() {}}
	for _, folder := range []string{"changed", "removed", "deleted/sub"} {
		for i := range wreckFiles {
			name, size := fmt.Sprint(dir, "/t/", folder, "/", i), 1
			if i%10 == 0 {
				size = 500 + rng.IntN(2000) // mostly too large to be inline
			}
			n.write(name, strings.Repeat(name, size))
		}
	}
	n.write(dir+"/t/journal", "before\n")
	n.prints("cd "+dir+"/t; ln deleted/sub/0 deleted/link; ln -s sub deleted/symlink; chmod 700 deleted/sub", "")
	var err error
	if w.before, err = n.shellAs(uint32(os.Geteuid()), w.listing()); err != nil {
		n.t.Fatal(w.before, err)
	}

	n.deploy("wreck", handler("//wake:on arrive /"+dir+"/go/*\n//wake:attempts 50", strings.ReplaceAll(`
		name := e.Path[len("/DIR/go/"):]
		if err := c.WriteFile("/DIR/t/changed/"+name, []byte("oops")); err != nil { return err }
		if err := c.WriteFile("/DIR/t/created/"+name, []byte("oops")); err != nil { return err }
		if err := c.Remove("/DIR/t/removed/" + name); err != nil { return err }
		journal, err := c.Append("/DIR/t/journal")
		if err != nil { return err }
		if _, err := journal.Write([]byte(name + "\n")); err != nil { return err }
		return journal.Close()`, "DIR", dir)))
	w.undos[0].args = []string{"function", "undo", "wreck", n.triggers()["wreck"].Version}
	w.undos[0].records = wreckFiles
	for i := range wreckFiles {
		n.write(fmt.Sprint(dir, "/go/", i), "x")
	}
	n.soonPrints("cd "+dir+"/t; ls removed; wc -l <journal", fmt.Sprintln(wreckFiles+1))

	// Only for now, or the trash would keep all that the soak's writers replace.
	n.ok("history", "on", "--min-age", "0s")
	n.prints("cd "+dir+"/t; rm -r deleted; sync .", "")
	n.ok("history", "on", "--min-age", "10s")
	w.undos[1].args = []string{"undo", "/" + dir, "--since", "240h"}
	w.undos[1].records = wreckFiles + 4
	return w
}

// listing returns a command line that describes all that an undo must give back.
func (w *wreck) listing() string {
	return "cd " + w.dir + `/t; find . -type d -printf '%p %i %m\n' -o -printf '%p %i %m %n %s %T@ %l\n' | sort
		find . -type f | sort | xargs cat | cksum`
}

// begin starts the undos on a node, and returns at about the time when they are under way.
func (w *wreck) begin(n *testNode, rng *rand.Rand) {
	n.t.Helper()
	began := time.Now()
	if r := jsonOf[admin.UndoReport](n, append(w.undos[0].args, "--dry-run")...); r.Undone != wreckFiles {
		n.t.Fatalf("a dry run in %s takes back %d calls, and leaves %d", w.dir, r.Undone, r.Left)
	}
	took := time.Since(began)
	ctx, cancel := context.WithCancel(n.t.Context())
	var wg sync.WaitGroup
	w.abandon = func() { cancel(); wg.Wait() }
	for i := range w.undos {
		u := &w.undos[i]
		wg.Go(func() { u.ended.Store(wakefsCommand(ctx, append(u.args, "--data", n.data)...).Run() == nil) })
	}
	time.Sleep(took/2 + time.Duration(rng.Int64N(int64(took)))) // a random moment for the fault
}

// finish runs the undos until they have ended, as an operator would after a fault, and checks the
// folder.
func (w *wreck) finish(n *testNode, count *undoCount) {
	n.t.Helper()
	defer w.abandon()
	for i := range w.undos {
		u := &w.undos[i]
		ended := u.ended.Load()
		var r admin.UndoReport
		n.eventually("a leader finishes the undo", func() error {
			stdout, stderr, _ := n.run(append(u.args, "--json")...)
			if stdout == "" { // no report
				n.t.Logf("wakefs %v: %s", u.args, stderr)
				return errors.New(stderr)
			}
			if err := json.Unmarshal([]byte(stdout), &r); err != nil {
				n.t.Fatal(err)
			}
			if r.Undone+r.Already != u.records || r.Left+r.Partly > 0 || ended && r.Undone > 0 {
				n.t.Fatalf("wakefs %v, of %d records (reported as done before: %v):\n%.3000s", u.args, u.records, ended, stdout)
			}
			return nil
		})
		count.all++
		if r.Undone > 0 && r.Already > 0 {
			count.halved++
		}
	}
	w.check(n)
}

// check waits until a node's mount shows the folder as it was before the damage.
func (w *wreck) check(n *testNode) {
	n.t.Helper()
	n.soonPrints(w.listing(), w.before)
}
