//go:build sim

package node

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A record is some lines, which must be archived once, and by one call.
type record struct {
	name    string
	parts   int   // the lines that must be archived; 0 if its writer was killed
	version int64 // of the function, saved before the record was written
}

func (r *record) part(i int) string { return fmt.Sprintln(r.name, "part", i) }

// A recordBook numbers the records. A record belongs to its writer until the programs have ended.
type recordBook struct {
	mu  sync.Mutex
	all []*record
}

func (b *recordBook) add(parts int, version int64) *record {
	b.mu.Lock()
	defer b.mu.Unlock()

	r := &record{name: fmt.Sprint("r", len(b.all)), parts: parts, version: version}
	b.all = append(b.all, r)
	return r
}

// entryHead begins what one call has archived for one event. The function's version follows.
const entryHead = "version "

type archiveEntry struct {
	version int64
	content string
}

// judgeArchives compares the archives with what the programs have written.
func (m *mailroom) judgeArchives() {
	places := make(map[string][]*archiveEntry) // by line
	entries := m.readArchives()
	for _, e := range entries {
		if e.content == "" {
			m.fatalf("a file was archived before its first write")
		}
		for line := range strings.Lines(e.content) {
			places[line] = append(places[line], e)
		}
	}

	for _, r := range m.records.all {
		first := places[r.part(0)]
		for i := range r.parts {
			switch found := places[r.part(i)]; {
			case len(found) != 1:
				m.fatalf("%q was archived %d times", r.part(i), len(found))
			case found[0] != first[0]:
				m.fatalf("%s was archived in pieces: %q and %q", r.name, first[0].content, found[0].content)
			case found[0].version < r.version:
				m.fatalf("%s was written after the save of version %d, but got %d", r.name, r.version, found[0].version)
			}
			delete(places, r.part(i))
		}
	}

	for line := range places {
		m.fatalf("%q was archived, although no writer has finished it", line)
	}
	m.logf("passed with %d records in %d entries", len(m.records.all), len(entries))
}

func (m *mailroom) readArchives() (entries []*archiveEntry) {
	p := m.running()[0]
	for _, name := range m.filesIn("/archive") {
		archive, err := readFile(p.ctx, p.files, name)
		m.must("reading "+name, err)

		for _, text := range strings.Split(string(archive), entryHead)[1:] {
			head, content, _ := strings.Cut(text, "\n")
			version, err := strconv.ParseInt(head, 10, 64)
			m.must("parsing "+name, err)
			entries = append(entries, &archiveEntry{version, content})
		}
	}
	return entries
}

// filesIn returns the sorted paths of the entries of some folders.
func (m *mailroom) filesIn(dirs ...string) (names []string) {
	p := m.running()[0]
	for _, dir := range dirs {
		a, err := p.files.Resolve(p.ctx, dir, true)
		m.must("finding "+dir, err)

		for entry, err := range fs.Entries(p.ctx, p.node.session, a.Ino, "") {
			m.must("listing "+dir, err)
			names = append(names, dir+"/"+entry.Name)
		}
	}
	slices.Sort(names)
	return names
}

// awaitDrained waits until only the files of the lonely records are left, each with one event that
// names a missing mate, and there is no dead letter.
func (m *mailroom) awaitDrained(lonely []*record) {
	var want []string
	for _, r := range lonely {
		want = append(want, r.mate(0))
	}
	slices.Sort(want)

	o := operator{m.simulation, split(m.rng)}
	m.until("the inboxes and the queue drain", func() error {
		left := m.filesIn(inboxes...)
		letters := m.deadLetters(o.rng)
		queue, accepted := ask[admin.Waiting](o, string(admin.ListWaiting), admin.WaitingRequest{Limit: 100})
		if !accepted {
			m.fatalf("the queue cannot be listed")
		}

		queueDrained := len(queue.Invocations) == len(want) && slices.Equal(awaitingMates(queue.Invocations), want)
		if slices.Equal(left, want) && queueDrained && len(letters) == 0 {
			return nil
		}
		return fmt.Errorf("left are %s, of which %s lack mates; waiting are %s; dead are %s",
			left, want, describeEvents(queue.Invocations), describeEvents(letters))
	})
}

// awaitingMates returns the sorted paths of the events whose reason names a mate.
func awaitingMates(events []admin.Invocation) (paths []string) {
	for _, e := range events {
		named := func(mate string) bool { return strings.Contains(e.Reason, mate) }
		if slices.ContainsFunc(filesOfUnit(e.Trigger, e.Event.Path)[1:], named) {
			paths = append(paths, e.Event.Path)
		}
	}
	slices.Sort(paths)
	return paths
}

func (m *mailroom) deadLetters(rng *rand.Rand) []admin.Invocation {
	o := operator{m.simulation, rng}
	letters, accepted := ask[[]admin.Invocation](o, string(admin.ListDeadLetters), admin.FunctionRequest{})
	if !accepted {
		m.fatalf("the dead letters cannot be listed")
	}
	return letters
}

func describeEvents(events []admin.Invocation) (lines []string) {
	for _, e := range events {
		lines = append(lines, fmt.Sprintf("{%d %s: %s; %s}", e.ID, e.Event.Path, e.Reason, e.Error))
	}
	return lines
}
