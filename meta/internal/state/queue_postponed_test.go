package state

import (
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// withBatches returns a world with a batch function "f", which has postponed the arrival of /in/a.
func withBatches(t *testing.T) *world {
	w := withOutcomes(t)
	w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/*"), Batch: 10})
	w.deliver("/in/a")
	w.postpone(w.waiting()[0])
	return w
}

func (w *world) postpone(inv fs.Invocation) {
	w.t.Helper()
	tx := w.tx(&fs.Ack{ID: inv.ID, Attempt: inv.Attempt, Step: inv.Event.Step, Again: true})
	tx.Chain = []string{inv.Trigger}
	_, err := w.apply(tx)
	w.must(err)
}

func (w *world) wantFollowers(want int) {
	w.t.Helper()
	keys, err := firstKeys(w.v, []byte{tagFollower}, tagEnd(tagFollower), want+1)
	if err != nil || len(keys) != want {
		w.t.Errorf("the index has %d entries, want %d: %v", len(keys), want, err)
	}
}

func TestDeletionOfAPostponedFile(t *testing.T) {
	remove := func(p string) func(*world) { return func(w *world) { w.do(w.removeOp(p)) } }
	move := func(from, to string) func(*world) { return func(w *world) { w.do(w.moveOp(from, to)) } }
	write := func(p string) func(*world) { return func(w *world) { w.deliver(p) } }
	link := func(w *world) { w.link("/in/a", "/out/a") }
	moveFolder := func(w *world) {
		w.do(&fs.Rename{Parent: fs.RootIno, Name: "in", NewParent: fs.RootIno, NewName: "old"})
	}
	newFolder := func(w *world) { w.place("/in", fs.ModeDir) }
	nextStep := func(w *world) { w.postpone(w.waiting()[0]) }
	die := func(w *world) { w.do(&fs.Fail{ID: w.waiting()[0].ID, Dead: true}) }
	archive, replace := move("/in/a", "/out/a"), move("/out/b", "/in/a")

	type steps []func(*world)
	for name, c := range map[string]struct {
		steps     steps
		isDeleted bool
	}{
		"deleted":                    {steps{remove("/in/a")}, true},
		"deleted during a call":      {steps{remove("/in/a"), nextStep}, true},
		"deleted as a dead letter":   {steps{die, remove("/in/a")}, true},
		"moved back and deleted":     {steps{archive, nextStep, move("/out/a", "/in/a"), remove("/in/a")}, true},
		"its successor is deleted":   {steps{write("/out/b"), replace, remove("/in/a")}, true},
		"replaced":                   {steps{write("/out/b"), replace}, false},
		"deleted elsewhere":          {steps{archive, remove("/out/a")}, false},
		"replaced elsewhere":         {steps{archive, write("/out/b"), move("/out/b", "/out/a"), remove("/out/a")}, false},
		"successor deleted there":    {steps{write("/out/b"), replace, archive, remove("/out/a")}, false},
		"a later file is deleted":    {steps{archive, write("/in/a"), nextStep, remove("/in/a")}, false},
		"moved by link and unlink":   {steps{link, remove("/in/a"), remove("/out/a")}, false},
		"deleted in a moved folder":  {steps{moveFolder, remove("/old/a")}, false},
		"deleted in the next folder": {steps{moveFolder, newFolder, write("/in/a"), remove("/in/a")}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := withBatches(t)
			id := w.waiting()[0].ID
			for _, step := range c.steps {
				step(w)
			}
			if inv, err := GetInvocation(w.v, id); err != nil || inv.Deleted != c.isDeleted {
				t.Errorf("the invocation is %+v: %v", inv, err)
			}

			w.do(&fs.Requeue{IDs: []fs.InvocationID{id}, Drop: true})
			w.wantFollowers(0)
			w.check()
		})
	}
}

func TestUndoDeletesAPostponedFile(t *testing.T) {
	w := withOutcomes(t)
	w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/*"), Batch: 10})
	w.put(fs.Trigger{Name: "maker", On: arrivalsAt("/out/*")})
	w.deliver("/out/order")
	w.finish("", w.newFile(w.resolve("/in"), "a")...)
	record := w.history().TxNum
	w.postpone(w.waiting()[0])

	w.do(&fs.Undo{Record: record})
	if inv := w.waiting()[0]; inv.Trigger != "f" || !inv.Deleted {
		t.Errorf("the invocation is %+v", inv)
	}
}

func TestAnyNumberOfPostponedFilesCanBeDeleted(t *testing.T) {
	w := withBatches(t)
	first := w.waiting()[0].ID
	for i := range sentRing + 1 {
		w.deliver(fmt.Sprint("/in/", i))
		w.postpone(fs.Invocation{ID: w.counters().NextInvocation - 1, Trigger: "f"})
	}

	w.do(w.removeOp("/in/a"))
	if inv, err := GetInvocation(w.v, first); err != nil || !inv.Deleted {
		t.Errorf("the invocation is %+v: %v", inv, err)
	}
	w.wantFollowers(sentRing + 1)

	w.do(&fs.DropTrigger{Name: "f"})
	w.wantFollowers(0)
}

// Release 0.9.0 rewrites or deletes an invocation without knowing of the index.
func TestFollowersAfterAnEarlierRelease(t *testing.T) {
	w := withBatches(t)
	inv := w.waiting()[0]
	w.v.Set(keyFollower(inv.Follows, inv.ID+100), nil)
	inv.Follows = 0
	w.v.Set(key1(nil, tagInvocation, inv.ID), inv.Append(nil))

	w.do(w.removeOp("/in/a"))
	if inv := w.waiting()[0]; inv.Deleted {
		t.Errorf("the invocation is %+v", inv)
	}
	if found, err := Inspect(w.v); err != nil || found.Count > 0 || len(found.strays) != 1 {
		t.Errorf("the check finds %+v: %v", found, err)
	}
}
