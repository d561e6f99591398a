package chargeback

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

const report = "/chargeback/2026-01-02.csv"

func TestHandleBatch(t *testing.T) {
	w := waketest.New(t, map[string]string{"/home/a": "12345", "/home/b,c/d": "123", "/top": "1", "/data/x/": ""})
	at := time.Date(2026, 1, 2, 3, 50, 0, 0, time.UTC)
	handle := func(after time.Duration, e wake.Event) {
		t.Helper()
		at = at.Add(after)
		e.Time = at
		if e.UID == 0 {
			e.UID = 7
		}
		if err := HandleBatch(w.Context, []wake.Event{e}); err != nil {
			t.Fatal(err)
		}
	}
	check := func(file, want string) {
		t.Helper()
		if got := w.Files()[file]; got != header+want {
			t.Errorf("%s: got\n%swant\n%s", file, got, header+want)
		}
	}
	handle(0, w.Event(wake.Close, "/home/a"))
	handle(10*time.Second, w.Event(wake.Close, "/home/b,c/d"))
	handle(0, w.Event(wake.Close, "/top"))
	handle(0, w.Event(wake.Remove, "/we,ird/x"))
	handle(0, w.Event(wake.Rename, "/data/x")) // a folder
	check(report, "03,1000,/,1,1,0\n03,1000,/data,1,0,0\n03,1000,/home,2,8,50\n03,7,\"/we,ird\",1,0,0\n")

	// Two hours and ten minutes pass; then the file shrinks.
	w.Write("/home/a", "12")
	handle(2*time.Hour+10*time.Minute-10*time.Second, w.Event(wake.Close, "/home/a"))
	check(report, "03,1000,/,1,1,590\n03,1000,/data,1,0,0\n03,1000,/home,2,8,4770\n03,7,\"/we,ird\",1,0,0\n"+
		"04,1000,/,0,0,3600\n04,1000,/home,0,0,28800\n05,1000,/,0,0,3600\n05,1000,/home,1,2,28800\n")

	// The file is moved, with an earlier timestamp; then it is removed in the first hour of the
	// next day.
	if err := w.Rename("/home/a", "/data/a"); err != nil {
		t.Fatal(err)
	}
	handle(-time.Minute, w.Event(wake.Rename, "/data/a"))
	gone := w.Event(wake.Remove, "/data/a")
	handle(18*time.Hour+time.Minute+time.Second, gone)
	check("/chargeback/2026-01-03.csv", "00,1000,/,0,0,1\n00,1000,/data,1,0,2\n00,1000,/home,0,0,3\n")
	handle(time.Second, gone)
	check("/chargeback/2026-01-03.csv", "00,1000,/,0,0,2\n00,1000,/data,2,0,2\n00,1000,/home,0,0,6\n")

	// The hourly event bills the rest of the hour.
	handle(time.Hour-2*time.Second, wake.Event{Type: wake.Every})
	check("/chargeback/2026-01-03.csv", "00,1000,/,0,0,3600\n00,1000,/data,2,0,2\n00,1000,/home,0,0,10800\n")
}

// TestBatchMatchesSingleEvents checks that a batch is billed like the same events one by one.
func TestBatchMatchesSingleEvents(t *testing.T) {
	files := map[string]string{"/a/1": "1", "/a/2": "22", "/b/3": "333", "/4": "4444"}
	one, all := waketest.New(t, files), waketest.New(t, files)
	names := []string{"/a/1", "/a/2", "/b/3", "/4"}
	at := time.Date(2026, 1, 2, 22, 59, 0, 0, time.UTC)
	rng := rand.New(rand.NewPCG(1, 0))
	var events []wake.Event
	for range 300 {
		// often exactly at the end of an hour
		at = at.Add(time.Duration(rng.IntN(12)) * 30 * time.Second)
		e := one.Event([]wake.EventType{wake.Close, wake.Rename, wake.Remove}[rng.IntN(3)], names[rng.IntN(4)])
		e.UID, e.Time = 1000+rng.Uint32N(2), at.Add(time.Duration(rng.IntN(3)-1)*time.Second)
		events = append(events, e)
		if err := HandleBatch(one.Context, events[len(events)-1:]); err != nil {
			t.Fatal(err)
		}
	}
	for len(events) > 0 {
		n := min(len(events), 1+rng.IntN(100))
		if err := HandleBatch(all.Context, events[:n]); err != nil {
			t.Fatal(err)
		}
		events = events[n:]
	}
	reports := 0
	for name, want := range one.Files() {
		// its lines are unordered
		if got := all.Files()[name]; got != want && !strings.HasSuffix(name, "/stored") {
			t.Errorf("%s: batched\n%sone by one\n%s", name, got, want)
		}
		if strings.HasSuffix(name, ".csv") {
			reports++
		}
	}
	if reports != 2 && reports != 3 {
		t.Errorf("%d reports", reports)
	}
}

// TestOddNames bills folders with newlines in their names. The state must stay readable afterwards.
func TestOddNames(t *testing.T) {
	w := waketest.New(t, map[string]string{"/a\n03,\r/x": "12345", "/ \"b\xff/-y": "1", "/ä/e": ""})
	for range 2 {
		for _, name := range []string{"/a\n03,\r/x", "/ \"b\xff/-y", "/ä/e"} {
			if err := HandleBatch(w.Context, []wake.Event{w.Event(wake.Close, name)}); err != nil {
				t.Fatal(err)
			}
		}
	}
	want := header + "03,1000,\"/ \"\"b\ufffd\",2,2,0\n03,1000,\"/a?03,?\",2,10,0\n03,1000,/ä,2,0,0\n"
	if got := w.Read(report); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestCorruptState(t *testing.T) {
	for file, text := range map[string]string{
		report: header + "03,1,/a,x,y,z\n", Out + "/" + stored: "yesterday\n",
	} {
		w := waketest.New(t, map[string]string{"/a/b": "x", file: text})
		if err := HandleBatch(w.Context, []wake.Event{w.Event(wake.Close, "/a/b")}); err == nil {
			t.Errorf("a damaged %s was accepted", file)
		}
	}
}

// A file is billed from when it is moved below In until it is moved out.
func TestMovesAcrossIn(t *testing.T) {
	In = "/projects"
	t.Cleanup(func() { In = "/" })
	w := waketest.New(t, map[string]string{"/projects/a/file": "12345"})
	in := w.Event(wake.Rename, "/projects/a/file")
	in.OldPath = "/elsewhere"
	out := in
	out.Path, out.OldPath, out.Time = in.OldPath, in.Path, in.Time.Add(10*time.Second)
	later := wake.Event{Type: wake.Every, Time: out.Time.Add(time.Minute)}
	if err := HandleBatch(w.Context, []wake.Event{in, out, later}); err != nil {
		t.Fatal(err)
	}
	if got, want := w.Read(report), header+"03,1000,/projects/a,2,0,50\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
