package state

import (
	"fmt"
	"maps"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

func (w *world) put(tr fs.Trigger) {
	w.t.Helper()
	tr.Version = "v1"
	w.do(&fs.PutTrigger{Trigger: tr, Source: []byte("package main")})
}

func (w *world) waiting() []fs.Invocation {
	w.t.Helper()
	list, err := Waiting(w.v, "", 0, 1000)
	if err != nil {
		w.t.Fatal(err)
	}
	return list
}

func (w *world) statsOf(name string) fs.TriggerStats {
	w.t.Helper()
	list, err := Triggers(w.v)
	if err != nil {
		w.t.Fatal(err)
	}
	for _, tr := range list {
		if tr.Name == name {
			return tr.Stats
		}
	}
	w.t.Fatalf("there is no trigger %s", name)
	return fs.TriggerStats{}
}

// TestReassign moves a trigger's pending invocations and dead letters to another trigger.
func TestReassign(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"a", "b"} {
		w.put(fs.Trigger{Name: name, Settle: 1e6, On: []fs.Match{{Events: fs.EventArrive, Globs: []string{"/" + name}}}})
	}
	write := func(ino fs.Ino) {
		w.do(&fs.Commit{Ino: ino, Extents: []fs.Extent{{Len: 1, Inline: []byte("x")}}, Close: true})
	}
	f := w.file(1, "a")
	write(f)
	w.do(&fs.Fail{ID: 1, Dead: true})
	write(f)
	w.fails(fs.KindNotFound, &fs.Requeue{IDs: []fs.InvocationID{1, 2}, To: "nobody"})
	if r := w.do(&fs.Requeue{IDs: []fs.InvocationID{1, 2, 99}, To: "b"}); r.Ops[0].ID != 2 || w.eff.Queued != 1 {
		t.Errorf("%d reassigned, %d queued", r.Ops[0].ID, w.eff.Queued)
	}
	w.fails(fs.KindConflict, &fs.Ack{ID: 2}) // a run for trigger a can no longer be acknowledged
	if list := w.waiting(); len(list) != 1 || list[0].Trigger != "b" || list[0].ID != 3 || list[0].Event.Ino != f {
		t.Errorf("waiting %+v", list)
	}
	if a, b := w.statsOf("a"), w.statsOf("b"); a.Dead+a.Backlog != 0 || b.Dead != 1 || b.Backlog != 1 {
		t.Errorf("stats %+v and %+v", a, b)
	}
	w.check()
	// it is still being debounced
	w.do(&fs.Rename{Parent: 1, Name: "a", NewParent: 1, NewName: "b"})
	if list := w.waiting(); len(list) != 1 || list[0].ID != 4 {
		t.Errorf("pending after another event for the file: %+v", list)
	}
	w.check()
}

// TestSettle checks debouncing: while a file keeps changing, only its newest event stays queued.
func TestSettle(t *testing.T) {
	w := newWorld(t)
	const settle = 5000 // the test clock advances by 1000 per Tx
	w.put(fs.Trigger{Name: "t", Settle: settle, On: []fs.Match{{Events: fs.EventArrive, Globs: []string{"/**"}}}})
	write := func(ino fs.Ino) fs.InvocationID {
		t.Helper()
		w.do(&fs.Commit{Ino: ino, Extents: []fs.Extent{{Len: 1, Inline: []byte("x")}}, Close: true})
		list := w.waiting()
		return list[len(list)-1].ID
	}
	f, g := w.file(1, "f"), w.file(1, "g")
	first := write(f)
	if list := w.waiting(); len(list) != 1 || list[0].RetryAt != w.now+settle {
		t.Fatalf("waiting %+v at %d", list, w.now)
	}
	write(g)
	second := write(f)
	list := w.waiting()
	if len(list) != 2 || list[0].Event.Ino != g || list[1].ID != second || list[1].RetryAt != w.now+settle {
		t.Fatalf("after a second write of f: %+v", list)
	}
	if w.eff.Queued != 1 {
		t.Fatalf("%d queued: the effects must report the new invocation", w.eff.Queued)
	}
	if s := w.statsOf("t"); s.Queued != 2 || s.Backlog != 2 {
		t.Fatalf("stats %+v", s)
	}
	w.check()
	w.fails(fs.KindConflict, &fs.Ack{ID: first})

	// An invocation that is due is not replaced, because it may be running.
	w.now += settle
	third := write(f)
	if list := w.waiting(); len(list) != 3 || list[1].ID != second || list[2].ID != third {
		t.Fatalf("after the second became due: %+v", list)
	}
	w.check()
	w.do(&fs.Ack{ID: second}) // acknowledging it keeps the third one's index entry
	fourth := write(f)
	if list := w.waiting(); len(list) != 2 || list[1].ID != fourth {
		t.Fatalf("a fourth write: %+v", list)
	}
	// One with a failed attempt is not replaced either: it has its own retry time.
	w.do(&fs.Fail{ID: fourth, RetryAt: w.now + 1e6})
	fifth := write(f)
	if list := w.waiting(); len(list) != 3 || list[1].ID != fourth || list[2].ID != fifth {
		t.Fatalf("after a failure: %+v", list)
	}
	w.check()
	w.do(&fs.DropTrigger{Name: "t"})
	w.check()
	if err := scan(w.v, []byte{tagSettling}, tagEnd(tagSettling), false, func(k, _ []byte) (bool, error) {
		return false, fmt.Errorf("%q remains after the trigger was dropped", k)
	}); err != nil {
		t.Error(err)
	}
}

// TestSettleHidesNoName changes names at random, with a trigger that settles and one that does not.
// A function that looks at the paths of its events must learn of the same names from both.
func TestSettleHidesNoName(t *testing.T) {
	r := testkit.Rand(t)
	for range 300 {
		w := newWorld(t)
		on := []fs.Match{{Events: fs.EventArrive | fs.EventRemove | fs.EventRename, Globs: []string{"/*"}}}
		w.put(fs.Trigger{Name: "plain", On: on})
		w.put(fs.Trigger{Name: "settles", On: on, Settle: 1e9})
		files := map[string]fs.Ino{}
		var steps []string
		for range 8 {
			from := string(rune('a' + r.IntN(4)))
			to := string(rune('a' + r.IntN(4)))
			if files[from] == 0 {
				files[from] = w.file(1, from)
			}
			step := []string{"write", "link", "move", "remove"}[r.IntN(4)]
			switch {
			case step == "link" && files[to] == 0:
				w.do(&fs.Link{Ino: files[from], Parent: 1, Name: to})
				files[to] = files[from]
			case step == "move" && files[to] != files[from]:
				w.do(&fs.Rename{Parent: 1, Name: from, NewParent: 1, NewName: to})
				files[to] = files[from]
				delete(files, from)
			case step == "remove":
				w.do(&fs.Unlink{Parent: 1, Name: from})
				delete(files, from)
			default:
				step = "write"
				w.do(&fs.Commit{Ino: files[from], Extents: []fs.Extent{{Len: 1, Inline: []byte("x")}}, Close: true})
			}
			steps = append(steps, step+" "+from+" "+to)
		}
		names := map[string]map[string]bool{"plain": {"": true}, "settles": {"": true}}
		for _, inv := range w.waiting() {
			names[inv.Trigger][inv.Event.Path] = true
			names[inv.Trigger][inv.Event.OldPath] = true
		}
		if !maps.Equal(names["plain"], names["settles"]) {
			t.Fatalf("after %q, the events name %v", steps, names)
		}
		w.check()
	}
}

// TestSettleLeavesNothing checks that finished invocations leave the debounce index.
func TestSettleLeavesNothing(t *testing.T) {
	w := newWorld(t)
	w.put(fs.Trigger{Name: "t", Settle: 1, On: []fs.Match{{Events: fs.EventCreate, Globs: []string{"/**"}}}})
	for i := range 10 {
		w.file(1, fmt.Sprint(i))
	}
	for i, inv := range w.waiting() {
		switch i % 3 {
		case 0:
			w.do(&fs.Ack{ID: inv.ID})
		case 1:
			w.do(&fs.Fail{ID: inv.ID, Dead: true})
		case 2:
			w.do(&fs.Requeue{IDs: []fs.InvocationID{inv.ID}, Drop: true})
		}
	}
	w.check()
	n := 0
	if err := scan(w.v, []byte{tagSettling}, tagEnd(tagSettling), false,
		func(_, _ []byte) (bool, error) { n++; return true, nil }); err != nil || n != 0 {
		t.Fatalf("%d entries are left, %v", n, err)
	}
}

func TestEnqueue(t *testing.T) {
	w := newWorld(t)
	w.fails(fs.KindNotFound, &fs.Enqueue{Trigger: "t"})
	w.do(&fs.SetTrigger{Name: "refused", Refused: "why"})
	w.fails(fs.KindNotFound, &fs.Enqueue{Trigger: "refused"})
	w.put(fs.Trigger{Name: "t", Every: "@hourly", Settle: 99})
	e := fs.Event{Type: fs.EventEvery, Time: 50}
	r := w.do(&fs.Enqueue{Trigger: "t", Due: 50, Event: e})
	list := w.waiting()
	if len(list) != 1 || uint64(list[0].ID) != r.Ops[0].ID || fmt.Sprint(list[0].Event) != fmt.Sprint(e) ||
		list[0].RetryAt != 0 || w.eff.Queued != 1 {
		t.Fatalf("waiting %+v", list)
	}
	// Each scheduled time is queued once, whichever node proposes it.
	w.fails(fs.KindConflict, &fs.Enqueue{Trigger: "t", Due: 50, Event: e})
	w.fails(fs.KindConflict, &fs.Enqueue{Trigger: "t", Due: 49, Event: e})
	w.do(&fs.Enqueue{Trigger: "t", Due: 51, Event: e})
	w.do(&fs.Enqueue{Trigger: "t", Event: fs.Event{Type: fs.EventArrive, Path: "/f", Ino: 7}})
	if s := w.statsOf("t"); s != (fs.TriggerStats{Queued: 3, Backlog: 3, Due: 51}) {
		t.Fatalf("stats %+v", s)
	}
	// A new version remembers how far the schedule has run.
	w.put(fs.Trigger{Name: "t", Every: "@hourly"})
	w.fails(fs.KindConflict, &fs.Enqueue{Trigger: "t", Due: 51, Event: e})
	tx := w.tx(&fs.Enqueue{Trigger: "t", Event: e})
	tx.Check, tx.Cred = true, fs.Cred{UID: 1000}
	w.txFails(fs.KindPermission, tx)
	w.check()
}

func TestAttributesReplaceNoArrival(t *testing.T) {
	w := newWorld(t)
	w.put(fs.Trigger{Name: "t", Settle: 1e9, On: []fs.Match{{Events: fs.EventArrive | fs.EventAttrib, Globs: []string{"/a"}}}})
	for range 2 {
		w.deliver("/a")
		w.do(&fs.SetAttr{Ino: w.resolve("/a"), Set: fs.SetMode, Mode: 0o600})
	}

	var arrivals []fs.Version
	for _, inv := range w.waiting() {
		if inv.Event.Type == fs.EventArrive {
			arrivals = append(arrivals, inv.Event.Version)
		}
	}
	if len(arrivals) != 1 || arrivals[0] < w.attr(w.resolve("/a")).DataVersion {
		t.Errorf("the arrivals have the versions %v, want only that of the last content", arrivals)
	}
	w.check()
}
