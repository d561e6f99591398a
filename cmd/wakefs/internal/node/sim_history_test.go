//go:build sim

package node

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// archivist is a user who rewrites or deletes one file all the time, and takes snapshots in
// between. An acknowledged snapshot must show the file as it was, on every node, until it is
// deleted.
type archivist struct {
	user
	snapshots []string // each has contentOf its name in the file; oldest first
	mishap    mishap   // see sim_undo_test.go
	restored  []string // the files of earlier mishaps
}

const archived = "/own/archived"

func (s *simulation) runArchivist(seed uint64) func(done <-chan struct{}) {
	s.archivist = &archivist{user: user{s: s, id: users, rng: rand.New(rand.NewPCG(seed, users))}}
	return func(done <-chan struct{}) {
		for a := s.archivist; s.keepsHistory; a.step() {
			s.wmu.Lock()
			stirred := s.stirred
			s.wmu.Unlock()
			select {
			case <-done:
				return
			case <-stirred:
				time.Sleep(upTo(a.rng, 40*time.Millisecond))
			case <-time.After(upTo(a.rng, 20*time.Second)):
			}
		}
	}
}

func (a *archivist) step() {
	a.s.idle.RLock()
	defer a.s.idle.RUnlock()
	running := a.s.running()
	if len(running) == 0 {
		return
	}
	l := pick(a.rng, running...)
	a.n, a.begun = a.n+1, time.Now()
	defer a.s.expect(fmt.Sprintf("the archivist's operation %d on %s returns", a.n, l.addr))()
	a.advance(l)
	if len(a.snapshots) > 0 {
		name := pick(a.rng, a.snapshots...)
		if b, err := readFile(l.ctx, l.files, "/.past/"+name+archived); a.acked(l, "reading snapshot "+name, err) {
			a.compare(l, name, b)
		}
	}
	if len(a.snapshots) > 4 {
		name := a.snapshots[1] // the first stays through everything
		a.snapshots = append(a.snapshots[:1], a.snapshots[2:]...)
		change := a.s.ledger.begin(noValue, "/.past/"+name+archived)
		_, err := l.files.Unlink(l.ctx, &fs.Cred{}, fs.PastIno, name, true)
		if err == nil {
			err = syncAll(l.ctx, l.files)
		}
		if a.acked(l, "deleting snapshot "+name, err) {
			change.ack()
			a.s.named.Add(-1)
		}
	}
	name := fmt.Sprint("s", a.n)
	if !a.s.affords(name) || !a.acked(l, "writing "+archived, l.files.WriteFile(l.ctx, &fs.Cred{}, archived, contentOf(name), 0o666)) {
		return
	}
	a.s.named.Add(1)
	change := a.s.ledger.begin(string(contentOf(name)), "/.past/"+name+archived)
	_, err := l.files.Make(l.ctx, &fs.Cred{}, &fs.Create{Parent: fs.PastIno, Name: name, Mode: fs.ModeDir})
	if err == nil {
		err = syncAll(l.ctx, l.files)
	}
	if !a.acked(l, "taking snapshot "+name, err) {
		return
	}
	change.ack()
	a.snapshots = append(a.snapshots, name)
	if a.rng.IntN(2) == 0 {
		dir, base, err := l.files.Parent(l.ctx, archived)
		if err == nil {
			_, err = l.files.Unlink(l.ctx, &fs.Cred{}, dir.Ino, base, false)
		}
		if err == nil {
			err = syncAll(l.ctx, l.files)
		}
		a.acked(l, "removing "+archived, err)
	}
}

func (a *archivist) compare(l *process, name string, b []byte) {
	if !bytes.Equal(b, contentOf(name)) {
		a.s.fatalf("snapshot %s on %s: the %d bytes read differ from the %d written", name, l.addr, len(b), len(contentOf(name)))
	}
}

// check reads all snapshots and restored files on one node, after the archivist has stopped.
func (a *archivist) check(l *process) {
	for _, name := range a.snapshots {
		b, err := readFile(l.ctx, l.files, "/.past/"+name+archived)
		a.s.must("reading snapshot "+name+" on "+l.addr, err)
		a.compare(l, name, b)
	}
	a.checkRestored(l)
}
