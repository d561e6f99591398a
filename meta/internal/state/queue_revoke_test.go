package state

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestRevoke(t *testing.T) {
	w := newWorld(t)
	put := func(version string) {
		w.do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "t", Version: version}, Source: []byte(version)})
	}
	ack := func(version string) *fs.Ack {
		id := w.do(&fs.Enqueue{Trigger: "t", Event: fs.Event{Type: fs.EventEvery}}).Ops[0].ID
		return &fs.Ack{ID: fs.InvocationID(id), Version: version}
	}
	put("one")
	put("two")
	put("three")
	w.do(ack("one")) // a save lets it finish

	w.do(&fs.Revoke{Trigger: "t", Version: "tw"})
	refused := ack("two")
	w.fails(fs.KindConflict, refused)
	w.do(ack("one"))

	w.do(&fs.Revoke{Trigger: "t"}, &fs.Revoke{Trigger: "unknown"})
	w.fails(fs.KindConflict, ack("one"))
	w.do(ack("three"))

	put("one")
	w.do(ack("one"))
	w.fails(fs.KindConflict, refused)
	w.do(&fs.Ack{ID: refused.ID, Version: "one"}) // at its first attempt
	w.check()
}
