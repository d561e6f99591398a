package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestLoop descends from one of two files until a cycle is found.
func TestLoop(t *testing.T) {
	w := newWorld(t)
	w.trigger("f", fs.EventCreate, "/**")
	w.trigger("bystander", fs.EventCreate, "/**")
	split := func(name string) {
		list := w.waiting()
		inv := list[slices.IndexFunc(list, func(i fs.Invocation) bool { return i.Trigger == "f" && i.Event.Path == "/"+name })]
		tx := w.tx(
			&fs.Create{Parent: 1, Name: name + "a", Ino: w.newIno(), Mode: fs.ModeRegular},
			&fs.Create{Parent: 1, Name: name + "b", Ino: w.newIno(), Mode: fs.ModeRegular},
			&fs.Ack{ID: inv.ID})
		tx.Chain = append(inv.Event.Chain, "f")
		_, err := w.apply(tx)
		w.must(err)
	}
	w.file(1, "x")
	w.file(1, "y")
	split("y")
	for name := "x"; len(name) <= fs.MaxChain; name += "a" {
		split(name)
	}

	left := map[string][]string{}
	for _, inv := range w.waiting() {
		left[inv.Trigger] = append(left[inv.Trigger], inv.Event.Path)
	}
	if fmt.Sprint(left["f"]) != "[/ya /yb]" || len(left["bystander"]) != 4+2*7 {
		t.Errorf("still waiting: %v", left)
	}
	dead, err := DeadLetters(w.v, "f", 0, 100)
	w.must(err)
	if len(dead) != 7+2 || slices.ContainsFunc(dead, func(i fs.Invocation) bool { return i.Event.Loop != 0 }) {
		t.Errorf("dead letters: %+v", dead)
	}
	w.check()
}
