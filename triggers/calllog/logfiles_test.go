package calllog

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// A search finds each matching entry once and in order, however much was logged since, and after a
// restart.
func TestLogBeyondMemory(t *testing.T) {
	name := path.Join(t.TempDir(), "functions.jsonl")
	l, err := OpenLog(name)
	must(t, err)
	at := time.Now()
	add := func(trigger string, n int) {
		for range n {
			at = at.Add(time.Microsecond)
			must(t, l.Add(funcapi.Entry{Time: at, Trigger: trigger, Invocation: uint64(at.UnixNano()), Result: "done"}))
		}
	}
	add("rare", 3)
	add("busy", 4000)
	must(t, l.file.Rotate())
	add("rare", 2)
	add("busy", 3000)
	add("rare", 1)
	for _, when := range []string{"running", "started again"} {
		for trigger, want := range map[string]int{"rare": 6, "busy": keepEntries} {
			list, next := l.Since(0, func(e *funcapi.Entry) bool { return e.Trigger == trigger })
			if trigger == "busy" && len(list) < want || trigger != "busy" && len(list) != want {
				t.Errorf("%s: %d entries of %s", when, len(list), trigger)
			}
			for i := range list[1:] {
				if !list[i].Time.Before(list[i+1].Time) {
					t.Fatalf("%s: entry %d of %s is not before the next", when, i, trigger)
				}
			}
			if more, _ := l.Since(next, func(*funcapi.Entry) bool { return true }); len(more) != 0 {
				t.Errorf("%s: %d entries are new", when, len(more))
			}
		}
		must(t, l.Close())
		l, err = OpenLog(name)
		must(t, err)
	}
	must(t, l.Close())
}

// The paths of batches are searchable, and their memory is bounded.
func TestLogOfBatches(t *testing.T) {
	l, err := OpenLog(path.Join(t.TempDir(), "functions.jsonl"))
	must(t, err)
	defer l.Close()
	const calls, files = 300, 1000
	at := time.Now()
	for i := range calls {
		e := funcapi.Entry{Time: at.Add(time.Duration(i)), Trigger: "t", Invocation: uint64(i*files + 1), Result: "done"}
		for k := range files {
			e.Batch, e.Paths = append(e.Batch, uint64(i*files+k+1)), append(e.Paths, fmt.Sprint("/in/", i*files+k+1))
		}
		must(t, l.Add(e))
	}
	kept, next, _ := l.inMemory(0, func(*funcapi.Entry) bool { return true })
	if n := len(kept); n < keepNames/files || n > keepNames/files*5/4 || next != calls {
		t.Errorf("%d calls are in memory, the next is %d", n, next)
	}
	list, _ := l.Since(0, func(e *funcapi.Entry) bool { return slices.Contains(e.Paths, "/in/1500") })
	if len(list) != 1 || list[0].Invocation != 1001 {
		t.Errorf("%d entries name a file", len(list))
	}
}

func anyEntry(*funcapi.Entry) bool { return true }

// A search stops at the last entry that is wanted, also in the files.
func TestSearchReadsOnlyWhatItMust(t *testing.T) {
	l, err := OpenLog(path.Join(t.TempDir(), "functions.jsonl"))
	must(t, err)
	defer l.Close()
	for i := range uint64(500) {
		must(t, l.Add(funcapi.Entry{Time: time.Now(), Trigger: "f", Invocation: i + 1}))
	}
	l.first, l.ring = 500, nil

	for _, trigger := range []string{"", "f"} {
		examined := 0
		list, _, err := l.Search(trigger, 2, func(*funcapi.Entry) bool {
			examined++
			return true
		})
		if err != nil || examined != 2 || len(list) != 2 || list[0].Invocation != 499 || list[0].Gap {
			t.Errorf("for %q, %d entries were examined: %+v, %v", trigger, examined, list, err)
		}
	}
}

// Memory and a search are bounded in bytes, and the results say what they leave out.
func TestLargeEntriesAreCut(t *testing.T) {
	l, err := OpenLog("")
	must(t, err)
	output := strings.Repeat("x", 1<<20)
	for i := range uint64(48) {
		must(t, l.Add(funcapi.Entry{Time: time.Now(), Trigger: "f", Invocation: i + 1, Output: output}))
	}

	if ring, _ := l.snapshot(); len(ring) > 40 {
		t.Errorf("%d MiB are in memory", len(ring))
	}
	if list, _, _ := l.Search("f", 0, anyEntry); len(list) != 32 || !list[0].Gap || list[31].Invocation != 48 {
		t.Errorf("a search finds %d entries, and the first has Gap %v", len(list), list[0].Gap)
	}
	if list, _ := l.Since(1, anyEntry); !list[0].Gap {
		t.Error("a follower that has fallen behind is not told")
	}
}

// A function keeps its entries when the shared files are rotated away, and its outcomes when its
// own output rotates its entries.
func TestOutputPushesNothingElseOut(t *testing.T) {
	name := path.Join(t.TempDir(), "functions.jsonl")
	l, err := OpenLog(name)
	must(t, err)
	must(t, l.Add(funcapi.Entry{Time: time.Now(), Trigger: "book", Invocation: 1, Path: "/in/a", Result: funcapi.ResultDone, Output: "booked"}))
	for i := range uint64(3) {
		must(t, l.Add(funcapi.Entry{
			Time: time.Now(), Trigger: "talk", Invocation: i + 2, Path: fmt.Sprint("/videos/", i), Result: funcapi.ResultDone,
			Output: strings.Repeat("x", ownFile/2),
		}))
	}
	must(t, l.Close())
	must(t, os.Remove(name))

	l, err = OpenLog(name)
	must(t, err)
	defer l.Close()
	if list, _, err := l.Search("book", 0, anyEntry); err != nil || len(list) != 1 || list[0].Output != "booked" {
		t.Errorf("the entries of book: %+v, %v", list, err)
	}
	if trace, err := l.Trace("talk", "/videos/0"); err != nil || trace.Last == nil || trace.Last.Invocation != 2 {
		t.Errorf("the first call of talk: %+v, %v", trace, err)
	}
}

func TestTrace(t *testing.T) {
	dir := t.TempDir()
	lines := `{"time":"2026-01-01T00:00:00Z","trigger":"f","invocation":1,"path":"/earlier","result":"done"}
{"trigger":"f","result":"removed"}
{"trigger":"f","invocation":2,"batch":[2,3],"path":"/a","paths":["/a","/\ufffd\ufffd"],"result":"done"}
{"trigger":"f","invocation":4,"path":"/a","result":"dead","error":"no"}
{"trigger":"g","invocation":5,"path":"/c","result":"done"}
`
	l, err := OpenLog(path.Join(dir, "functions.jsonl"))
	must(t, err)
	defer l.Close()
	for line := range strings.Lines(lines) {
		e := funcapi.Entry{Time: time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)}
		must(t, json.Unmarshal([]byte(line), &e))
		must(t, l.Add(e))
	}

	for file, want := range map[string]uint64{"/a": 4, "/\xff\xfe": 3, "/earlier": 1} {
		if trace, err := l.Trace("f", file); err != nil || trace.Last == nil || trace.Last.Invocation != want {
			t.Errorf("%q: %+v, %v; want #%d", file, trace.Last, err, want)
		}
	}
	if trace, err := l.Trace("f", "/c"); err != nil || trace.Last != nil || trace.Done != 2 || trace.Oldest.Year() != 2026 {
		t.Errorf("another function's file: %+v, %v", trace, err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
