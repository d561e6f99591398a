//go:build sim

package node

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// fileStates maps the paths of a function's files to their states.
type fileStates map[string]fs.FileState

// statesOf asks a node, which need not lead, what has become of a function's files.
func (m *mailroom) statesOf(rng *rand.Rand, function string) (states fileStates) {
	o := operator{m.simulation, split(rng)}
	m.until("the files of "+function+" are listed", func() error {
		p := o.anyNode(o.rng)
		if p == nil {
			return errors.New("no node is running")
		}
		socket := admin.Dial(admin.Socket(p.dir))
		defer socket.Close()

		states = make(fileStates)
		return admin.ListFiles.Each(p.ctx, socket, admin.FilesRequest{Trigger: m.nameOf(function), All: true}, func(r admin.FilesReport) error {
			for _, f := range r.Files {
				states[f.Path] = f.State
			}
			return nil
		})
	})
	return states
}

// judgeStates compares the states of a function's files with the model's.
func (m *mailroom) judgeStates(function string, want fileStates) {
	got := m.statesOf(m.rng, function)
	for _, path := range slices.Concat(slices.Sorted(maps.Keys(want)), slices.Sorted(maps.Keys(got))) {
		if got[path] != want[path] {
			m.fatalf("%s lists %s as %q, want %q", function, path, got[path], want[path])
		}
	}
}

// judgeMailroomStates runs when only the lonely records wait. All other files have been archived
// and removed.
func (m *mailroom) judgeMailroomStates(lonely []*record) {
	want := map[string]fileStates{"inbox": {}, "runs": {}, "mates": {}}
	for _, r := range lonely {
		want["mates"][r.mate(0)] = fs.FileWaiting
	}

	for _, function := range slices.Sorted(maps.Keys(want)) {
		m.judgeStates(function, want[function])
	}
}

// judgeWorkshopStates runs when the ledgers have been found right. It then loses an event, as a bug
// would: its file must be listed, and be the only one that a run over the missing files handles.
func (w *workshop) judgeWorkshopStates(o operator) {
	allDone := func(paths ...string) fileStates {
		states := make(fileStates)
		for _, p := range paths {
			states[p] = fs.FileDone
		}
		return states
	}
	w.judgeStates("steps", allDone(w.filesIn("/steps")...))
	w.judgeStates("second", allDone(w.filesIn("/stage")...))

	others := map[string]fileStates{"pairs": {}, "quiet": {}, "taken": {}, "picky": {}}
	for _, s := range w.shipments.all {
		if s.function != "taken" {
			others[s.function][s.head] = fs.FileDone
		}
	}
	for _, name := range w.filesIn("/bad") {
		others["picky"][name] = fs.FileFailed
	}
	for _, function := range slices.Sorted(maps.Keys(others)) {
		w.judgeStates(function, others[function])
	}

	// The writers have changed some of the files of the passes after their calls.
	marked := allDone(w.arrived...)
	wantNightly := allDone(w.old...)
	for _, name := range w.old {
		marked[name] = fs.FileDone
		if w.hasChangedSinceCall("mark", name) {
			marked[name] = fs.FileUnknown
		}
		if w.hasChangedSinceCall("nightly", name) {
			wantNightly[name] = fs.FileWaiting
		}
	}
	w.judgeStates("nightly", wantNightly)
	w.judgeStates("mark", marked)

	const lost = "/new/lost"
	w.loseArrival(o, lost)
	marked[lost] = fs.FileMissing
	w.judgeStates("mark", marked)

	w.until("the missing files are queued", func() error {
		p := o.anyNode(o.rng)
		socket := admin.Dial(admin.Socket(p.dir))
		defer socket.Close()
		return admin.RunMissing.Each(p.ctx, socket, admin.RunRequest{Trigger: w.nameOf("mark")}, func(admin.RunReport) error { return nil })
	})
	w.awaitIdle(o)
	w.arrived = append(w.arrived, lost)
	w.judgeLedgers()
	marked[lost] = fs.FileDone
	w.judgeStates("mark", marked)
}

// loseArrival writes a file for "mark", and deletes its event without a trace.
func (w *workshop) loseArrival(o operator, name string) {
	w.setDisabled(o, "mark", true)
	w.put(o.rng, name, "new")

	var queue admin.Waiting
	w.until(name+" arrives", func() error {
		queue, _ = ask[admin.Waiting](o, string(admin.ListWaiting), admin.WaitingRequest{Trigger: w.nameOf("mark"), Limit: 1})
		if len(queue.Invocations) == 0 {
			return fs.KindNotFound
		}
		return nil
	})

	p := w.awaitLeader().proc.Load()
	drop := &fs.Requeue{IDs: []fs.InvocationID{queue.Invocations[0].ID}, Drop: true}
	_, err := p.node.session.Propose(p.ctx, &fs.Tx{Time: time.Now().UnixNano(), Ops: []fs.Op{drop}}, fs.Committed)
	w.must("losing an event", err)
	w.setDisabled(o, "mark", false)
}

// hasChangedSinceCall compares a file with the content that its one call has read.
func (w *workshop) hasChangedSinceCall(function, name string) bool {
	now, _ := w.read(name)
	then, _ := w.read(copyOf(function, name))
	return now != then
}
