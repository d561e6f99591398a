package model

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// The function in testdata/watcher.go appends each arrival in a world to /events/WORLD.
const watcher = "watcher"

// An arrival is a file at a path.
type arrival struct {
	path string
	ino  uint64
}

// eventCounts has how often each file must have arrived so far.
type eventCounts struct {
	least, most map[arrival]int
	flushes     int
	seen        int // the arrivals in the log
}

func newEventCounts() eventCounts {
	return eventCounts{least: map[arrival]int{}, most: map[arrival]int{}}
}

// judgeEvents checks that each file arrives once that the step has written, moved or linked, alone
// or with its folder, and no other file.
func (w *world) judgeEvents(c *change) error {
	counts := &w.events
	due, foldersMoved := false, false
	if c.undo {
		// It takes back one change after another, so a file can return and then be replaced.
		for _, l := range w.losses[w.mark.losses:] {
			counts.most[arrival{l.path, l.entry().ino}]++
		}
	}
	for p, e := range c.after {
		old := c.before[p]
		foldersMoved = foldersMoved || e.isDir() && movedHere(c, p)
		written := old != nil && old.ino == e.ino && old.content != e.content
		touched := old != nil && old.ino == e.ino && old.ctime != e.ctime
		named := old == nil || old.ino != e.ino
		a := arrival{p, e.ino}
		switch {
		case !e.isFile():
		case c.undo && (named || touched):
			counts.most[a] += 1 + len(w.mark.causes) // once for each change that it takes back
		case (written || named) && !c.unsure && !isTemporary(p):
			counts.least[a]++
			counts.most[a]++
			due = true
		case written || named || touched && (c.unsure || old.mtime != e.mtime):
			counts.most[a]++ // the same content may have been written again
		}
	}
	if foldersMoved { // their files have no events yet, so a flush could overtake those
		if err := w.awaitIdle(watcher); err != nil {
			return err
		}
	}
	if !due {
		return nil
	}
	return w.awaitEvents("")
}

// movedHere reports whether a folder had another path before the change.
func movedHere(c *change, dir string) bool {
	for p, e := range c.before {
		if e.ino == c.after[dir].ino {
			return p != dir
		}
	}
	return false
}

// flushEvents waits until the watcher has had all events so far, which it gets in order.
func (w *world) flushEvents() error {
	w.events.flushes++
	name := fmt.Sprint(w.name, ".", w.events.flushes)
	outcome, err := root.shell(w.mounted("flush"), sh("echo >%s", name))
	if err != nil || !outcome.ok {
		return errors.Join(err, fmt.Errorf("writing to /flush %v", outcome))
	}
	return w.awaitEvents("/flush/" + name)
}

// awaitEvents waits for the arrivals that are due, and for the flush unless that is "".
func (w *world) awaitEvents(flush string) error {
	var got map[arrival]int
	err := await(w.timeout, func() error {
		log, err := os.ReadFile(w.mounted("events", w.name))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		got = w.parseEvents(string(log))
		for a, least := range w.events.least {
			if got[a] < least {
				return faultf("events: an arrival is missing after "+w.kind(), "%s has %d of %d", a.path, got[a], least)
			}
		}
		if flush != "" && !strings.Contains(string(log), " "+flush+"\n") {
			return faultf("events: an arrival is missing", "%s", flush)
		}
		return nil
	})
	if err != nil {
		return err
	}
	w.events.seen = 0
	for a, n := range got {
		w.events.seen += n
		unseen := w.unsure && w.events.most[a] == 0
		if n > w.events.most[a] && !isTemporary(a.path) && !unseen {
			return faultf("events: a file arrives too often", "%s: %d times, not %d", a.path, n, w.events.most[a])
		}
	}
	return nil
}

func (w *world) parseEvents(log string) map[arrival]int {
	counts := map[arrival]int{}
	for line := range strings.Lines(log) {
		number, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		var a arrival
		_, err := fmt.Sscan(number, &a.ino)
		p, inWorld := strings.CutPrefix(name, w.abs(".")+"/")
		if err == nil && inWorld {
			a.path = p
			counts[a]++
		}
	}
	return counts
}
