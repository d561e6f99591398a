package state

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// mount starts a mount's session, which opens the files for writing.
func (w *world) mount(label string, files ...fs.Ino) fs.SessionID {
	w.t.Helper()
	id := fs.SessionID(w.do(&fs.OpenSession{Name: fs.SessionMount.Name(label)}).Ops[0].ID)
	for _, f := range files {
		open := w.tx(fs.UseOp(f))
		open.Session = id
		open.Use = fs.UseWrite
		if _, err := w.apply(open); err != nil {
			w.t.Fatal(err)
		}
	}
	return id
}

// crash is like mount, but leaves the session suspended.
func (w *world) crash(label string, files ...fs.Ino) fs.SessionID {
	w.t.Helper()
	id := w.mount(label, files...)
	w.do(&fs.CloseSession{ID: id, Suspend: true})
	return id
}

func TestMountReplacesItsSuspendedPredecessors(t *testing.T) {
	w := newWorld(t)
	first := w.file(fs.RootIno, "first")
	second := w.file(fs.RootIno, "second")
	other := w.file(fs.RootIno, "other")

	want := map[fs.SessionID]Presence{}
	want[w.mount("a", other)] = Live
	want[w.crash("a", first)] = Absent
	want[w.crash("a", second)] = Absent
	want[w.crash("b", other)] = Suspended
	want[w.mount("a")] = Live
	if !slices.Equal(w.eff.Released, []fs.Change{{Ino: first}, {Ino: second}}) {
		t.Errorf("the new mount has released %v, want %d and %d", w.eff.Released, first, second)
	}

	want[w.crash("a")] = Suspended
	got, err := Presences(w.v, maps.Keys(want))
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("the presences are %v, want %v: %v", got, want, err)
	}
}

func TestCrashesCostLinearTime(t *testing.T) {
	const crashes = 200

	w := newWorld(t)
	log := w.file(fs.RootIno, "log")
	var crashed []fs.SessionID
	for i := range crashes {
		crashed = append(crashed, w.crash("a", log, w.file(fs.RootIno, fmt.Sprint(i))))
	}
	w.mount("a")

	c := &recordCounter{Reader: w.v}
	check := func(_ any, err error) {
		t.Helper()
		if err != nil || c.records > 5*crashes {
			t.Errorf("read %d records after %d crashes: %v", c.records, crashes, err)
		}
		c.records = 0
	}

	check(SuspendedMounts(c))
	check(Presences(c, slices.Values(crashed)))
	check(OpenBy(c, log))
	check(Writing(c, log))

	restart := w.tx(&fs.OpenSession{Name: fs.SessionMount.Name("a")})
	result, _, err := w.m.Apply(kv.NewOverlay(c), restart)
	check(result, err)
}
