package triggers

import (
	"fmt"
	"path"
	"slices"
	"testing"
	"time"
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
			must(t, l.Add(Entry{Time: at, Trigger: trigger, Invocation: uint64(at.UnixNano()), Result: "done"}))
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
			list, next := l.Since(0, func(e *Entry) bool { return e.Trigger == trigger })
			if trigger == "busy" && len(list) < want || trigger != "busy" && len(list) != want {
				t.Errorf("%s: %d entries of %s", when, len(list), trigger)
			}
			for i := range list[1:] {
				if !list[i].Time.Before(list[i+1].Time) {
					t.Fatalf("%s: entry %d of %s is not before the next", when, i, trigger)
				}
			}
			if more, _ := l.Since(next, func(*Entry) bool { return true }); len(more) != 0 {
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
		e := Entry{Time: at.Add(time.Duration(i)), Trigger: "t", Invocation: uint64(i*files + 1), Result: "done"}
		for k := range files {
			e.Batch, e.Paths = append(e.Batch, uint64(i*files+k+1)), append(e.Paths, fmt.Sprint("/in/", i*files+k+1))
		}
		must(t, l.Add(e))
	}
	kept, next, _ := l.inMemory(0, func(*Entry) bool { return true })
	if n := len(kept); n < keepNames/files || n > keepNames/files*5/4 || next != calls {
		t.Errorf("%d calls are in memory, the next is %d", n, next)
	}
	list, _ := l.Since(0, func(e *Entry) bool { return slices.Contains(e.Paths, "/in/1500") })
	if len(list) != 1 || list[0].Invocation != 1001 {
		t.Errorf("%d entries name a file", len(list))
	}
}
