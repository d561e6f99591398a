//go:build sim

package node

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A shipment is a pair or a folder that is delivered several times, slowly and in any order. Its
// function appends a line to a file of results for each call. Each file in such a line must be
// whole, and the last line must be that of the last delivery.
type shipment struct {
	name     string
	function string
	head     string   // the path of its events
	files    []string // in the order of a result
	delivery int      // the number of the last one
	isOld    bool     // it was there before its function, and gets one call from a pass
}

// shipmentList has the shipments of a run. One belongs to its sender until the programs have ended.
type shipmentList struct {
	mu  sync.Mutex
	all []*shipment
}

// quietTime is the settle time of folders. A sender's pauses are often longer.
const quietTime = 100 * time.Millisecond

func (w *workshop) newShipment(function string) *shipment {
	w.shipments.mu.Lock()
	defer w.shipments.mu.Unlock()

	s := &shipment{name: fmt.Sprint("s", len(w.shipments.all)), function: function}
	s.head = "/" + function + "/" + s.name
	s.files = []string{s.head + "/1", s.head + "/2", s.head + "/below/3"}
	if function == "pairs" {
		s.files = []string{s.head + ".r1", s.head + ".r2"}
		s.head = s.files[0]
	}
	w.shipments.all = append(w.shipments.all, s)
	return s
}

// prepareUnits writes folders that span several pages of a pass.
func (w *workshop) prepareUnits(rng *rand.Rand) {
	for range 3 {
		s := w.newShipment("quiet")
		s.isOld = true
		w.send(rng, s, "")
	}

	time.Sleep(time.Second) // or the function would catch up with the last
}

func (w *workshop) saveUnitFunctions(rng *rand.Rand) {
	pace := func() string { return pick(rng, "batch 4 30ms", "concurrency 1", "concurrency 3", "order trigger") }
	w.saveScript(rng, "pairs", "on ready /pairs/*.r1", "needs {stem}.r2", pick(rng, pace(), "settle 20ms"))
	w.saveScript(rng, "quiet", "on ready /quiet/*/", "overwrite /results", fmt.Sprint("settle ", quietTime), pace())
	w.saveScript(rng, "taken", "on ready /taken/*/ /taken/today/", fmt.Sprint("settle ", quietTime), pace())
}

func halvesOf(file string, delivery int) (first, second string) {
	return fmt.Sprintf("%s<%d", path.Base(file), delivery), fmt.Sprintf(":%d> ", delivery)
}

// result returns the line for the last delivery.
func (s *shipment) result() (line string) {
	for _, file := range s.files {
		first, second := halvesOf(file, s.delivery)
		line += first + second
	}
	return line
}

// report is the body of the functions for shipments. "taken" also removes its folder.
func report(rng *rand.Rand, c *wake.Context, e wake.Event) error {
	name := strings.TrimSuffix(e.Name, ".r1")
	files := []string{e.Path, "/pairs/" + name + ".r2"}
	if roleOf(c.Trigger()) != "pairs" {
		files = nil
		err := c.Walk(e.Path, func(p string, info wake.FileInfo) error {
			if !info.IsDir() && path.Ext(p) != ".part" {
				files = append(files, p)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}

	var line []byte
	for _, file := range files {
		dawdle(rng)
		content, err := c.ReadFile(file)
		if err != nil {
			return err
		}
		line = append(line, content...)
	}
	if roleOf(c.Trigger()) == "taken" {
		if err := c.RemoveAll(e.Path); err != nil {
			return err
		}
	}

	return addLine(c, resultsPath(c.Trigger(), name), string(line))
}

// resultsPath returns where a function notes its calls for a shipment. "pairs" stands for a
// converter, which runs again for each part, so it logs in its state, which does not add up.
func resultsPath(function, shipment string) string {
	if roleOf(function) == "pairs" {
		return "/state/" + function + "/" + shipment + ".log"
	}
	return "/results/" + shipment
}

// send delivers all files of a shipment.
func (w *workshop) send(rng *rand.Rand, s *shipment, endings ...string) {
	s.delivery++
	for _, i := range rng.Perm(len(s.files)) {
		time.Sleep(upTo(rng, pick(rng, quietTime/10, quietTime, 3*quietTime)))
		w.sendFile(rng, s, s.files[i], pick(rng, endings...))
	}
}

// sendFile writes a file in its place, or first under its name with an ending.
func (w *workshop) sendFile(rng *rand.Rand, s *shipment, file, ending string) {
	w.onAnyMachine(rng, func(p *process) {
		first, second := halvesOf(file, s.delivery)
		w.openBelow(rng, p, file+ending).writeHalves(rng, first, second)
		if ending != "" {
			w.must("renaming to "+file, rename(p.ctx, p.files, file+ending, file))
		}
	})
}

// openBelow opens a file for writing, in a folder that a function may remove at any time.
func (w *workshop) openBelow(rng *rand.Rand, p *process, name string) *outputFile {
	rng = split(rng) // the number of attempts depends on timing
	for {
		_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, path.Dir(name), 0o777)
		if err == nil {
			f := &outputFile{m: w.mailroom, p: p, name: name}
			if f.handle, err = lookUpAndOpen(rng, p, name, overwriting); err == nil {
				return f
			}
		}
		if kind := fs.KindOf(err); kind != fs.KindNotFound && kind != fs.KindExists {
			w.must("opening "+name, err)
		}
		dawdle(rng)
	}
}

// sendAgain delivers a pair or a quiet folder up to three times. A delivery may break off, which
// must be listed until it is repeated.
func (w *workshop) sendAgain(function string) func(*rand.Rand) {
	return func(rng *rand.Rand) {
		s := w.newShipment(function)
		if function == "pairs" && rng.IntN(16) == 0 {
			w.sendLoneMate(rng, s)
		}

		for range 1 + rng.IntN(3) {
			if s.delivery > 0 && rng.IntN(4) == 0 {
				w.writeHalfAndDie(rng, pick(rng, s.files...))
				w.until(s.head+" is listed", func() error { return w.listedAsUnfinished(rng, s) })
			}
			w.send(rng, s, "", ".part")
		}
		if function == "quiet" {
			w.cleanUp(rng, s)
		}
	}
}

// cleanUp removes a file from a folder that has been handled, which must not change its result.
func (w *workshop) cleanUp(rng *rand.Rand, s *shipment) {
	listing := split(rng)
	w.until(s.head+" is done", func() error {
		if state := w.statesOf(listing, "quiet")[s.head]; state != fs.FileDone {
			return fmt.Errorf("it is %q", state)
		}
		return nil
	})
	w.deleteFile(rng, pick(rng, s.files...))
}

func (w *workshop) cleanUpOldFolders(rng *rand.Rand) {
	w.shipments.mu.Lock()
	all := slices.Clone(w.shipments.all)
	w.shipments.mu.Unlock()

	for _, s := range all {
		if s.isOld {
			w.cleanUp(rng, s)
		}
	}
}

// sendDaily delivers one folder after the other, under the name that the rule has.
func (w *workshop) sendDaily(rng *rand.Rand) {
	s := &shipment{name: "today", head: "/taken/today", files: []string{"/taken/today/1"}}
	for range 2 {
		w.send(rng, s, "")

		reading := split(rng)
		w.until(s.head+" is handled", func() error {
			if results := w.resultsOf(reading, s); len(results) != s.delivery || results[s.delivery-1] != s.result() {
				return fmt.Errorf("its results are %q", results)
			}
			return nil
		})
	}
}

func (w *workshop) listedAsUnfinished(rng *rand.Rand, s *shipment) error {
	queue, accepted := ask[admin.Waiting](operator{w.simulation, split(rng)}, string(admin.ListWaiting), admin.WaitingRequest{Limit: 100})
	if !accepted {
		w.fatalf("the queue cannot be listed")
	}

	events := append(w.deadLetters(split(rng)), queue.Invocations...)
	saysSo := func(e admin.Invocation) bool {
		return e.Event.Path == s.head && (e.Unfinished() || strings.Contains(e.Reason, "unfinished"))
	}
	if !slices.ContainsFunc(events, saysSo) {
		return fmt.Errorf("the events are %s", describeEvents(events))
	}
	return nil
}

// sendLoneMate delivers only the second file of a pair, which must be listed after a while.
func (w *workshop) sendLoneMate(rng *rand.Rand, s *shipment) {
	w.sendFile(rng, s, s.files[1], "")
	time.Sleep(time.Minute)

	w.until(s.files[1]+" is listed", func() error {
		strays := w.function(w.nameOf("pairs"), rng).Strays
		if !slices.ContainsFunc(strays, func(x admin.Stray) bool { return x.Path == s.files[1] }) {
			return fmt.Errorf("the strays are %v", strays)
		}
		return nil
	})
}

func (w *workshop) function(name string, rng *rand.Rand) admin.Function {
	list, _ := ask[[]admin.Function](operator{w.simulation, split(rng)}, string(admin.ListFunctions), admin.None{})
	for _, f := range list {
		if f.Name == name {
			return f
		}
	}
	return admin.Function{}
}

// sendToTaker delivers a folder to the function that removes it. If a pause lets that take only
// some files, the rest must be held. A person then sends all again, and retries.
func (w *workshop) sendToTaker(rng *rand.Rand) {
	s := w.newShipment("taken")
	w.send(rng, s, "")

	held := func() (ids []fs.InvocationID) {
		for _, letter := range w.deadLetters(split(rng)) {
			if letter.Event.Path == s.head && strings.Contains(letter.Error, "late part") {
				ids = append(ids, letter.ID)
			}
		}
		return ids
	}

	isWhole := false
	w.until(s.head+" is handled whole, or is held", func() error {
		results := w.resultsOf(split(rng), s)
		if len(results) > 1 {
			w.fatalf("a late part of %s has replaced its result: %q", s.head, results)
		}
		isWhole = slices.Contains(results, s.result())
		if !isWhole && len(held()) == 0 {
			return fmt.Errorf("its results are %q", results)
		}
		return nil
	})
	if isWhole {
		return
	}

	w.send(rng, s, "")
	w.until(s.head+" is handled after a retry", func() error {
		if ids := held(); len(ids) > 0 {
			ask[any](operator{w.simulation, split(rng)}, string(admin.Requeue), admin.RequeueRequest{Trigger: w.nameOf("taken"), IDs: ids})
		}
		if results := w.resultsOf(split(rng), s); !slices.Contains(results, s.result()) {
			return fmt.Errorf("its results are %q", results)
		}
		return nil
	})
}

func (w *workshop) resultsOf(rng *rand.Rand, s *shipment) (lines []string) {
	w.onAnyMachine(rng, func(p *process) {
		text, err := readFile(p.ctx, p.files, resultsPath(w.nameOf(s.function), s.name))
		if fs.KindOf(err) != fs.KindNotFound {
			w.must("reading the results of "+s.head, err)
		}
		lines = strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	})
	return lines
}

// dropLostParts checks the letters of lost versions in the folders of shipments, and drops them.
// Each needs a version of its own that no call has read.
func (w *workshop) dropLostParts(o operator) {
	reported := make(map[string]int)
	for _, letter := range w.deadLetters(o.rng) {
		i := slices.IndexFunc(w.shipments.all, func(s *shipment) bool { return slices.Contains(s.files, letter.Event.Path) })
		if i < 0 || !letter.Lost() || w.shipments.all[i].function == "pairs" {
			continue
		}

		s, file := w.shipments.all[i], letter.Event.Path
		results := strings.Join(w.resultsOf(split(o.rng), s), " ")
		var unread []string
		for delivery := 1; delivery <= s.delivery; delivery++ {
			if first, second := halvesOf(file, delivery); !strings.Contains(results, first+second) {
				unread = append(unread, first+second)
			}
		}

		if kept := pathInTrash.FindString(letter.Error); kept != "" {
			if content, _ := w.read(kept); !slices.Contains(unread, content) {
				w.fatalf("%s is reported as lost, but it has %q, and the results are %q", kept, content, results)
			}
		}
		reported[file]++
		if reported[file] > len(unread) {
			w.fatalf("%s has %d letters, but the results are %q", file, reported[file], results)
		}

		drop := admin.RequeueRequest{Trigger: letter.Trigger, IDs: []fs.InvocationID{letter.ID}, Drop: true}
		ask[any](o, string(admin.Requeue), drop)
	}
}

// judgeShipments runs when no event is left.
func (w *workshop) judgeShipments() {
	for _, s := range w.shipments.all {
		whole := make(map[string]bool)
		for _, file := range s.files {
			for delivery := range s.delivery + 1 {
				first, second := halvesOf(file, delivery)
				whole[strings.TrimSpace(first+second)] = true
			}
		}

		results := w.resultsOf(split(w.rng), s)
		for _, content := range strings.Fields(strings.Join(results, " ")) {
			if !whole[content] {
				w.fatalf("a call for %s has read a file that was not whole: %q", s.head, results)
			}
		}
		if s.isOld && len(results) != 1 {
			w.fatalf("the pass has called %s %d times: %q", s.head, len(results), results)
		}
		if len(results) == 0 || results[len(results)-1] != s.result() {
			w.fatalf("the last result of %s is not %q, and nothing is listed: %q", s.head, s.result(), results)
		}
	}
}
