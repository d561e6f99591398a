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

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/wake"
)

const (
	stepFiles = 2
	lastStep  = 6
)

// sendImports delivers the files for "steps", and then some of them again, in place or by a rename.
func (w *workshop) sendImports(rng *rand.Rand) {
	for delivery := range stepFiles + rng.IntN(4) {
		name := fmt.Sprint("/steps/", delivery%stepFiles)
		first := name + pick(rng, "", ".part")
		w.put(rng, first, fmt.Sprint("delivery", delivery))
		if first != name {
			w.onAnyMachine(rng, func(p *process) {
				w.must("renaming "+first, errors.Join(rename(p.ctx, p.files, first, name), syncAll(p.ctx, p.files)))
			})
		}
		w.logf("delivery %d is at %s", delivery, name)
		time.Sleep(upTo(rng, busyTime/2))
	}
}

// importInSteps adds the file's content to the event's import in each step. That is its cursor too.
func importInSteps(rng *rand.Rand, c *wake.Context, e wake.Event) error {
	dawdle(rng)
	content, err := c.ReadText(e.Path)
	if err != nil {
		return err
	}
	time.Sleep(upTo(rng, busyTime/8))

	name := fmt.Sprint("/imports/", e.Name, "-", e.Time.UnixNano())
	rows, _ := c.ReadText(name) // an error makes a wrong import
	if err := c.WriteFile(name, []byte(rows+content+"\n")); err != nil || strings.Count(rows, "\n")+1 == lastStep {
		return err
	}
	return c.Again()
}

// judgeSteps wants each import to have one content, and a dead letter if it is not complete. The
// last content of each file is imported once, also after a retry of those letters. A content that
// was overwritten before its first step has a letter too, and no import.
func (w *workshop) judgeSteps(o operator) {
	var interrupted []string
	retry := admin.RequeueRequest{Trigger: w.nameOf("steps")}
	drop := admin.RequeueRequest{Trigger: retry.Trigger, Drop: true}
	for _, letter := range w.deadLetters(o.rng) {
		name := fmt.Sprint("/imports/", path.Base(letter.Event.Path), "-", letter.Event.Time)
		switch {
		case letter.Trigger != retry.Trigger:
		case !letter.Lost():
			interrupted = append(interrupted, name)
		case slices.Contains(w.filesIn("/imports"), name):
			w.fatalf("%s exists, but its letter says: %s", name, letter.Error)
		default:
			drop.IDs = append(drop.IDs, letter.ID)
		}
	}
	if len(drop.IDs) > 0 {
		ask[any](o, string(admin.Requeue), drop)
	}
	w.logf("the interrupted steps are retried: %q", interrupted)
	ask[any](o, string(admin.Requeue), retry)
	w.awaitIdle(o)

	complete := make(map[string]int)
	for _, name := range w.filesIn("/imports") {
		text, _ := w.read(name)
		rows := strings.Fields(text)
		switch isComplete := len(rows) == lastStep; {
		case len(slices.Compact(slices.Clone(rows))) != 1:
			w.fatalf("the steps of %s have mixed two contents: %q", name, rows)
		case isComplete == slices.Contains(interrupted, name):
			w.fatalf("%s has %d rows, and the dead letters were those of %q", name, len(rows), interrupted)
		case isComplete:
			complete[rows[0]]++
		}
	}

	for _, name := range w.filesIn("/steps") {
		if last, _ := w.read(name); complete[last] != 1 {
			w.fatalf("%s of %s was imported %d times", last, name, complete[last])
		}
	}
}
