package state

import (
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestRestoredUnitIsNotBookedAgain(t *testing.T) {
	pairs := fs.Match{Events: readyEvents, Globs: []string{"/in/**/*.csv"}, Needs: []string{"{stem}.xml"}}
	for name, test := range map[string]struct {
		rule        fs.Match
		head        string
		overwritten []string
	}{
		"a pair":         {pairs, "/in/d/a.csv", []string{"/in/d/a.xml", "/in/d/a.csv"}},
		"a head":         {pairs, "/in/d/a.csv", []string{"/in/d/a.csv"}},
		"a mate":         {pairs, "/in/d/a.csv", []string{"/in/d/a.xml"}},
		"a quiet folder": {quietFolders, "/in/d", []string{"/in/d/a.xml"}},
	} {
		for _, isHandled := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", isHandled), func(t *testing.T) {
				c := newClerk(t, test.rule)
				c.send("/in/d/a.xml", "monday")
				c.send("/in/d/a.csv", "monday")
				c.wantCalls(test.head)

				var records []fs.TxNum // of the truncations
				for _, p := range test.overwritten {
					c.send(p, "mistake")
					records = append(records, c.history().TxNum-1)
				}
				if isHandled {
					c.work()
					c.calls = nil
				}
				for _, record := range records {
					c.do(&fs.Undo{Record: record, Force: true})
				}
				c.wantCalls("")

				c.send("/in/d/a.xml", "friday")
				c.send("/in/d/a.csv", "friday")
				c.wantCalls(test.head)
			})
		}
	}
}

func TestPathOfAFileThatIsFreedBetweenSteps(t *testing.T) {
	for reason, want := range map[string]string{"": "f /in/a:done gone", "withdrawn": "f /in/a:rejected(withdrawn) gone"} {
		w := withOutcomes(t)
		w.deliver("/in/a")
		w.finish("earlier")
		w.deliver("/in/a")
		id := w.waiting()[0].ID
		w.do(&fs.Ack{ID: id, Again: true})
		w.now += 3600e9
		w.do(w.removeOp("/in/a"))
		w.reapAll()

		last := w.tx(&fs.Ack{ID: id, Step: 1, Report: fs.Report{Error: reason}})
		last.Chain = []string{"f"}
		_, err := w.apply(last)
		w.must(err)
		w.wantSent("/in/a", want)
		w.check()
	}
}

func TestUndoneFileCanBeDismissed(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a")
	w.finish("", w.newFile(w.resolve("/out"), "r")...)
	w.undoLast()
	w.dismiss("/in/a")
	w.wantStates("f", "/in/a:skipped(dismissed)")
	w.undoLast()
	w.wantStates("f", "/in/a:done")
}

func TestUndoKeepsTheRecordOfAnotherFile(t *testing.T) {
	c := newClerk(t, readyBelowIn(0))
	c.send("/in/booked", "monday")
	c.wantCalls("/in/booked")
	c.send("/in/a", "monday")
	c.finish("", c.removeOp("/in/booked"))
	c.undoLast()
	c.wantStates("f", "/in/a:missing(undone) /in/booked:done")

	c.move("/in/booked", "/in/paid")
	c.wantCalls("")
}
