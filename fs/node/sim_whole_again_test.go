//go:build sim

package node

import (
	"errors"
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
// function appends a line to /results/NAME for each call. Each file in such a line must be whole,
// and the last line must be that of the last delivery.
type shipment struct {
	name     string
	function string
	head     string   // the path of its events
	files    []string // in the order of a result
	delivery int      // the number of the last one
}

// shipmentList has the shipments of a run. One belongs to its sender until the programs have ended.
type shipmentList struct {
	mu  sync.Mutex
	all []*shipment
}

// quietTime is the settle time of folders. A sender's pauses are often longer.
const quietTime = 100 * time.Millisecond

func (m *mailroom) newShipment(function string) *shipment {
	m.shipments.mu.Lock()
	defer m.shipments.mu.Unlock()

	s := &shipment{name: fmt.Sprint("s", len(m.shipments.all)), function: function}
	s.head = "/" + function + "/" + s.name
	s.files = []string{s.head + "/1", s.head + "/2", s.head + "/below/3"}
	if function == "pairs" {
		s.files = []string{s.head + ".r1", s.head + ".r2"}
		s.head = s.files[0]
	}
	m.shipments.all = append(m.shipments.all, s)
	return s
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
	if c.Trigger() != "pairs" {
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
	if c.Trigger() == "taken" {
		if err := c.RemoveAll(e.Path); err != nil {
			return err
		}
	}

	w, err := c.Append("/results/" + name)
	if err != nil {
		return err
	}
	_, err = w.Write(append(line, '\n'))
	return errors.Join(err, w.Close())
}

// send delivers all files of a shipment.
func (m *mailroom) send(rng *rand.Rand, s *shipment, endings ...string) {
	s.delivery++
	for _, i := range rng.Perm(len(s.files)) {
		time.Sleep(upTo(rng, pick(rng, quietTime/10, quietTime, 3*quietTime)))
		m.sendFile(rng, s, s.files[i], pick(rng, endings...))
	}
}

// sendFile writes a file in its place, or first under its name with an ending.
func (m *mailroom) sendFile(rng *rand.Rand, s *shipment, file, ending string) {
	m.onAnyMachine(rng, func(p *process) {
		first, second := halvesOf(file, s.delivery)
		m.openBelow(rng, p, file+ending).writeHalves(rng, first, second)
		if ending != "" {
			m.must("renaming to "+file, rename(p.ctx, p.files, file+ending, file))
		}
	})
}

// openBelow opens a file for writing, in a folder that a function may remove at any time.
func (m *mailroom) openBelow(rng *rand.Rand, p *process, name string) *outputFile {
	rng = split(rng) // the number of attempts depends on timing
	for {
		_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, path.Dir(name), 0o777)
		if err == nil {
			f := &outputFile{m: m, p: p, name: name}
			if f.handle, err = lookUpAndOpen(rng, p, name, overwriting); err == nil {
				return f
			}
		}
		if kind := fs.KindOf(err); kind != fs.KindNotFound && kind != fs.KindExists {
			m.must("opening "+name, err)
		}
		dawdle(rng)
	}
}

// sendAgain delivers a pair or a quiet folder up to three times. A delivery may break off, which
// must be listed until it is repeated.
func (m *mailroom) sendAgain(function string) func(*rand.Rand) {
	return func(rng *rand.Rand) {
		s := m.newShipment(function)
		if function == "pairs" && rng.IntN(16) == 0 {
			m.sendLoneMate(rng, s)
		}

		for range 1 + rng.IntN(3) {
			if s.delivery > 0 && rng.IntN(4) == 0 {
				m.writeHalfAndDie(rng, pick(rng, s.files...))
				m.until(s.head+" is listed", func() error { return m.listedAsUnfinished(rng, s) })
			}
			m.send(rng, s, "", ".part")
		}
	}
}

func (m *mailroom) listedAsUnfinished(rng *rand.Rand, s *shipment) error {
	queue, accepted := ask[admin.Waiting](operator{m.simulation, split(rng)}, string(admin.ListWaiting), admin.WaitingRequest{Limit: 100})
	if !accepted {
		m.fatalf("the queue cannot be listed")
	}

	events := append(m.deadLetters(split(rng)), queue.Invocations...)
	saysSo := func(e admin.Invocation) bool {
		return e.Event.Path == s.head && (e.Unfinished() || strings.Contains(e.Reason, "unfinished"))
	}
	if !slices.ContainsFunc(events, saysSo) {
		return fmt.Errorf("the events are %s", describeEvents(events))
	}
	return nil
}

// sendLoneMate delivers only the second file of a pair, which must be listed after a while.
func (m *mailroom) sendLoneMate(rng *rand.Rand, s *shipment) {
	m.awaitLive("pairs", rng)
	m.sendFile(rng, s, s.files[1], "")
	time.Sleep(time.Minute)

	m.until(s.files[1]+" is listed", func() error {
		strays := m.function("pairs", rng).Strays
		if !slices.ContainsFunc(strays, func(x admin.Stray) bool { return x.Path == s.files[1] }) {
			return fmt.Errorf("the strays are %v", strays)
		}
		return nil
	})
}

func (m *mailroom) awaitLive(function string, rng *rand.Rand) {
	m.until(function+" is live", func() error {
		if state := m.function(function, rng).State; state != admin.StateLive {
			return fmt.Errorf("its state is %q", state)
		}
		return nil
	})
}

func (m *mailroom) function(name string, rng *rand.Rand) admin.Function {
	list, _ := ask[[]admin.Function](operator{m.simulation, split(rng)}, string(admin.ListFunctions), admin.None{})
	for _, f := range list {
		if f.Name == name {
			return f
		}
	}
	return admin.Function{}
}

// sendToTaker delivers a folder to the function that removes it. If a pause lets that take only
// some files, the rest must be held. A person then sends all again, and retries.
func (m *mailroom) sendToTaker(rng *rand.Rand) {
	s := m.newShipment("taken")
	m.send(rng, s, "")

	held := func() (ids []fs.InvocationID) {
		for _, letter := range m.deadLetters(split(rng)) {
			if letter.Event.Path == s.head && strings.Contains(letter.Error, "late part") {
				ids = append(ids, letter.ID)
			}
		}
		return ids
	}

	isWhole := false
	m.until(s.head+" is handled whole, or is held", func() error {
		results := m.resultsOf(split(rng), s)
		if len(results) > 1 {
			m.fatalf("a late part of %s has replaced its result: %q", s.head, results)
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

	m.send(rng, s, "")
	m.until(s.head+" is handled after a retry", func() error {
		if ids := held(); len(ids) > 0 {
			ask[any](operator{m.simulation, split(rng)}, string(admin.Requeue), admin.RequeueRequest{Trigger: "taken", IDs: ids})
		}
		if results := m.resultsOf(split(rng), s); !slices.Contains(results, s.result()) {
			return fmt.Errorf("its results are %q", results)
		}
		return nil
	})
}

func (m *mailroom) resultsOf(rng *rand.Rand, s *shipment) (lines []string) {
	m.onAnyMachine(rng, func(p *process) {
		text, err := readFile(p.ctx, p.files, "/results/"+s.name)
		if fs.KindOf(err) != fs.KindNotFound {
			m.must("reading the results of "+s.head, err)
		}
		lines = strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	})
	return lines
}

// judgeShipments runs when no event is left.
func (m *mailroom) judgeShipments() {
	for _, s := range m.shipments.all {
		whole := make(map[string]bool)
		for _, file := range s.files {
			for delivery := range s.delivery + 1 {
				first, second := halvesOf(file, delivery)
				whole[strings.TrimSpace(first+second)] = true
			}
		}

		results := m.resultsOf(split(m.rng), s)
		for _, content := range strings.Fields(strings.Join(results, " ")) {
			if !whole[content] {
				m.fatalf("a call for %s has read a file that was not whole: %q", s.head, results)
			}
		}
		if len(results) == 0 || results[len(results)-1] != s.result() {
			m.fatalf("the last result of %s is not %q, and nothing is listed: %q", s.head, s.result(), results)
		}
	}
}
