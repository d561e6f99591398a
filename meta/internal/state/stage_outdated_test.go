package state

import (
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// withSummary returns a world in which "f" has converted /in/d/a and /in/d/b, and "sum" has handled
// their marker by a call that has only listed the results.
func withSummary(t *testing.T) *world {
	w := newUpgradedWorld(t)
	w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/*/?")})
	markers := fs.Match{Events: fs.EventArrive | fs.EventReady, Globs: []string{"/in/*/*.done"}, Needs: []string{"."}}
	w.put(fs.Trigger{Name: "sum", On: []fs.Match{markers}})
	out := w.place("/out", fs.ModeDir)

	w.deliver("/in/d/a", "/in/d/b", "/in/d/x.done")
	w.finish("", w.newFile(out, "a")...)
	w.finish("", w.newFile(out, "b")...)

	tx := w.tx(&fs.Ack{ID: w.waiting()[0].ID})
	tx.Chain, tx.Pre = []string{"sum"}, []fs.Pre{{Kind: fs.PreVersion, Ino: out, Version: w.attr(out).Version}}
	_, err := w.apply(tx)
	w.must(err)
	w.wantStates("sum", "/in/d/x.done:done")
	return w
}

// fillRing evicts all that a function has recorded about paths. The events have the inode of a
// file.
func (w *world) fillRing(trigger, file string) {
	a := w.attr(w.resolve(file))
	var ops []fs.Op
	for i := range sentRing {
		e := fs.Event{Type: fs.EventArrive, Path: fmt.Sprint("/elsewhere/", i), Ino: a.Ino, Version: a.Version}
		ops = append(ops, &fs.Enqueue{Trigger: trigger, Event: e}, &fs.Ack{ID: w.counters().NextInvocation + fs.InvocationID(i)})
	}
	w.do(ops...)
}

func TestListedResultsOutdateTheirUnitBeyondTheRing(t *testing.T) {
	w := withSummary(t)
	w.deliver("/in/e/y.done")
	w.finish("")
	w.fillRing("sum", "/in/e/y.done")

	a := w.attr(w.resolve("/in/d/a"))
	w.do(&fs.Enqueue{Trigger: "f", Event: fs.Event{Type: fs.EventArrive, Path: "/in/d/a", Ino: a.Ino, Version: a.Version}})
	w.finish("", inlineCommit(w.resolve("/out/a"), 0, "y"))
	w.wantStates("sum", "/in/d/x.done:missing(outdated) /in/e/y.done:done")
}

func TestWithdrawalOutlastsTheRing(t *testing.T) {
	w := withSummary(t)
	w.deliver("/in/d/b")
	w.finish("bad")
	w.do(w.removeOp("/in/d/a"), w.removeOp("/in/d/b")) // the first is only cleaned up

	for range 2 {
		for result, want := range map[string]bool{"/out/a": false, "/out/b": true} {
			n, err := getInode(w.v, w.resolve(result))
			w.must(err)
			if got, err := isOutdated(w.v, &n.Origin, nil); got != want || err != nil {
				t.Errorf("%s from %+v is outdated: %v, %v", result, n.Origin, got, err)
			}
		}
		w.fillRing("f", "/out/a")
	}
}
