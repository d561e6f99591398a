package overlay

import (
	"errors"
	"fmt"
	"path"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

const here = wake.FilesDir

// current begins a record that is newer than release 0.8.0.
const current = "names \"./names\"\n"

// A call uses the current folder as the file system of a sandbox does.
type call struct {
	*Layers
	t      *testing.T
	guards *Guards
}

func newCall(t *testing.T, w *waketest.World) *call {
	t.Helper()
	terminal, err := LoadTerminal(w.Host, &wake.Terminal{Record: "record"}, false)
	if err != nil {
		t.Fatal(err)
	}

	c := &call{t: t, Layers: New(Options{Host: w.Host, Owner: testhost.Owner, Terminal: terminal, State: "/state"})}
	c.guards = NewGuards(c.Layers)
	c.must(c.Enter(here))
	return c
}

func (c *call) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func placeOf(name string) Place { return Place{Dir: here, Name: name, Seen: path.Join(here, name)} }

func (c *call) write(name, text string) {
	const id = 1
	_, err := c.Lookup(here, name)
	c.must(err)
	if c.Lower(here, name) != nil {
		c.must(c.CopyUp(here, name, 0o644))
	} else {
		c.must(c.MakeUpper(here))
		c.guards.NoteNamed(id, name, false)
	}

	c.must(c.c.WriteFile(c.Resolve(here, name), []byte(text)))
	c.guards.NoteWritten(id)
	c.must(c.guards.Finish(id, placeOf(name), &wake.Attr{}))
}

// read returns the content of a file, or why the program does not get that.
func (c *call) read(name string) string {
	e, err := c.Lookup(here, name)
	c.must(err)
	if e != nil {
		return string(c.guards.ForMissing(placeOf(name), e).Cause)
	}

	a, err := c.o.Host.Stat(c.Resolve(here, name), false)
	if err != nil {
		return "absent"
	}
	g, err := c.guards.For(placeOf(name), &a)
	c.must(err)
	switch {
	case g != nil && g.Hidden:
		return "hidden"
	case g != nil:
		return string(g.Cause)
	}

	text, err := c.c.ReadFile(c.Resolve(here, name))
	c.must(err)
	return string(text)
}

func TestWhatALaterCallReads(t *testing.T) {
	for _, tt := range []struct{ record, name, want string }{
		{current, "seen.log", "sent"}, // the script's text does not count
		{current + `keep "seen.log"`, "seen.log", "text"},
		{current + `keep "seen.log"`, "seen.log.1", "text"},
		{current + `keep "all.db"`, "all.db-wal", "text"},
		{current + `keep "*.csv"`, "may.csv", "text"},
		{current + `keep "*.csv"`, ".may.csv", "sent"},
		{current + `keep "*.py"`, "json.py", "hidden"},
		{current + `keep "plot.py"`, "plot.py", "sent"},
		{current + `own "./plot.py"`, "plot.py", "text"},
		{current + `keep "run.sh"`, "run.sh", "changed code"},
		{current, ".run.sh", "sent"},
		{current, "state.sh", "sent"},
		{current + `left-out "./old.txt" 0 5`, "old.txt", "left out"},

		// Release 0.8.0 wrote no globs.
		{"", "seen.log", "text"},
		{"", "other.log", "text"},
		{"", "counter", "text"},
		{"", ".toolrc", "sent"},
	} {
		w := waketest.New(t, map[string]string{here + "/record": tt.record, here + "/run.sh": "cat seen.log ${1:-counter}"})
		first := newCall(t, w)
		first.guards.NoteRead("/in/a")
		first.write(tt.name, "text")

		if got := newCall(t, w).read(tt.name); got != tt.want {
			t.Errorf("%s with the record %q: %s, want %s", tt.name, tt.record, got, tt.want)
		}
	}
}

func TestWhatANewVersionReplaces(t *testing.T) {
	for written, want := range map[string]string{"changed": "changed", "first": "second"} {
		w := waketest.New(t, map[string]string{here + "/record": "", here + "/n": "first"})
		newCall(t, w).write("n", written)
		w.Write(here+"/n", "second")

		for range 2 {
			if got := newCall(t, w).read("n"); got != want {
				t.Errorf("after a call has written %q, the next version reads %q", written, got)
			}
		}
		newCall(t, w).write("n", "first")
		if got := newCall(t, w).read("n"); got != "first" {
			t.Errorf("after %q, a further change reads as %q", written, got)
		}
	}
}

func TestPrivateNamesAreOptional(t *testing.T) {
	w := waketest.New(t, map[string]string{here + "/record": `names "./names"`})
	if got := newCall(t, w).read("notes"); got != "absent" {
		t.Errorf("without them: %s", got)
	}

	w.Write(here+"/names", `left-out "./notes" 0 5`)
	for name, want := range map[string]string{"notes": "left out", "names": "absent", "record": "absent"} {
		if got := newCall(t, w).read(name); got != want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestSharedStateIsRefused(t *testing.T) {
	w := waketest.New(t, map[string]string{"/state/x": ""})
	err := New(Options{Host: w.Host, Owner: testhost.Owner, State: "/state"}).Enter(here)
	if r, ok := errors.AsType[*Refusal](err); !ok || r.Cause != StateShared {
		t.Errorf("the error is %v", err)
	}
}

func TestTerminalsNameDoesNotLockOutLiveFile(t *testing.T) {
	w := waketest.New(t, map[string]string{here + "/record": current})
	first := newCall(t, w)
	first.write("catalog.db", "live")
	first.guards.NoteRead("/in/a")
	first.write(".toolrc", "")
	first.write("json.py", "")

	for name, want := range map[string]string{"catalog.db": "live", ".toolrc": "sent", "json.py": "hidden"} {
		w.Write(here+"/names", fmt.Sprintf("left-out %q 0 5", "./"+name))
		if got := newCall(t, w).read(name); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}

	w.Write("/state/logs/a", "")
	w.Write(here+"/names", `left-out-folder "./logs"`)
	if e, err := newCall(t, w).Lookup(here, "logs"); e != nil || err != nil {
		t.Errorf("the live folder is hidden by %v, %v", e, err)
	}
}

func TestRemovedFileStaysRemoved(t *testing.T) {
	w := waketest.New(t, map[string]string{here + "/record": current, here + "/todo": "first"})
	c := newCall(t, w)
	c.must(c.NoteGone(here, "todo"))

	w.Write(here+"/todo", "second")
	if got := newCall(t, w).read("todo"); got != "absent" {
		t.Errorf("the next version reads %q", got)
	}
}

func TestVersionAddsNothingToLiveCollection(t *testing.T) {
	const record = current + "keep \"*.csv\"\nkeep \"*.rule\"\nkeep \"rates.csv\"\n"
	w := waketest.New(t, map[string]string{here + "/record": record, here + "/seed.csv": "text"})
	newCall(t, w).write("live.csv", "live")

	for name, want := range map[string]string{
		"trial.csv": "absent", "live.csv": "live", "seed.csv": "text", "rates.csv": "text", "2.rule": "text", "plugin.py": "text",
	} {
		w.Write(here+"/"+name, "text")
		if got := newCall(t, w).read(name); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

func TestOwnFilesHaveTheTerminalsTimes(t *testing.T) {
	record := current + `stamp "./old/a" 1234 ` + terminal.Digest([]byte("text"))
	w := waketest.New(t, map[string]string{here + "/record": record, here + "/old/a": "text"})
	c := newCall(t, w)
	c.must(c.Enter(here + "/old"))
	for dir, name := range map[string]string{here: "old", here + "/old": "a"} {
		if got, _ := c.ModTime(dir, name); !got.Equal(time.Unix(0, 1234)) {
			t.Errorf("%s: %v", name, got)
		}
	}

	w.Write(here+"/old/a", "edited")
	if got, isKnown := c.ModTime(here+"/old", "a"); isKnown {
		t.Errorf("an edited copy has the time %v", got)
	}
}
