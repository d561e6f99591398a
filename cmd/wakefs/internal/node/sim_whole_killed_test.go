//go:build sim

package node

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// killWriter leaves half a file in the inbox, and then does what its user would do.
func (m *mailroom) killWriter(rng *rand.Rand) {
	time.Sleep(upTo(rng, busyTime))
	name := fmt.Sprint("/in/killed", rng.Uint32())
	r := m.records.add(0, 0)

	m.onAnyMachine(rng, func(p *process) {
		m.dieHalfway(rng, p, name, r)

		switch rng.IntN(6) {
		case 0:
			reported := make(chan struct{})
			m.clients.Go(func() { m.writeAgainAtOnce(rng, name, reported) })
			m.must("reporting the end of the writer of "+name, syncAll(p.ctx, p.files))
			close(reported)
		case 1:
			m.clients.Go(func() {
				dawdle(rng)
				m.deleteFile(rng, name)
			})
		default:
			m.clients.Go(func() { m.resolveUnfinished(rng, name, r) })
		}
	})
}

// writeHalfAndDie plays a program that a signal ends. Its record must not be archived.
func (m *mailroom) writeHalfAndDie(rng *rand.Rand, name string) *record {
	r := m.records.add(0, 0)
	m.onAnyMachine(rng, func(p *process) { m.dieHalfway(rng, p, name, r) })
	return r
}

func (m *mailroom) dieHalfway(rng *rand.Rand, p *process, name string, r *record) {
	f := m.openFile(rng, p, name, overwriting)
	f.write(r.part(0))
	pick(rng, f.flush, f.sync, func() {})()
	dawdle(rng)

	m.logf("the writer of %s is killed", name)
	f.handle.BreakOff("its writer was killed")
	f.close()
}

// writeAgainAtOnce writes a file whose dead letter may not be there yet. reported is closed when
// the cluster knows of the kill. If that is before the last write, the file must get its call.
// Otherwise the killed writer has outlived this one, for all that the cluster knows. The file may
// then be listed, and a retry must archive the new record whole.
func (m *mailroom) writeAgainAtOnce(rng *rand.Rand, name string, reported <-chan struct{}) {
	r := m.records.add(2, m.saved.Load())
	var overlapped bool
	m.onAnyMachine(rng, func(p *process) {
		f := m.openFile(rng, p, name, overwriting)
		f.writeFirstHalf(rng, r.part(0))
		select {
		case <-reported:
		default:
			overlapped = true
		}
		f.write(r.part(1))
		f.close()
	})

	<-reported
	if overlapped && m.isMarked(rng, name) {
		m.retry(rng, name, m.awaitLetter(rng, name))
	}
}

func (m *mailroom) isMarked(rng *rand.Rand, name string) (marked bool) {
	m.onAnyMachine(rng, func(p *process) {
		a, err := p.files.Resolve(p.ctx, name, false)
		if err == nil {
			_, err = p.files.Meta().GetXattr(p.ctx, a.Ino, fs.UnfinishedXattr)
		}
		if kind := fs.KindOf(err); kind != fs.KindNotFound && kind != fs.KindNoAttr {
			m.must("reading the mark of "+name, err)
			marked = true
		}
	})
	return marked
}

func (m *mailroom) awaitLetter(rng *rand.Rand, name string) (letter fs.InvocationID) {
	m.until(name+" is listed", func() (err error) {
		letter, err = m.letterOf(rng, name)
		return err
	})
	return letter
}

func (m *mailroom) retry(rng *rand.Rand, name string, letter fs.InvocationID) {
	m.logf("%s is retried", name)
	request := admin.RequeueRequest{Trigger: "inbox", IDs: []fs.InvocationID{letter}}
	ask[any](operator{m.simulation, rng}, string(admin.Requeue), request)
}

// resolveUnfinished checks that the file with half of r is listed and stays. It then writes the
// file again, deletes it, or lets the function take it as it is.
func (m *mailroom) resolveUnfinished(rng *rand.Rand, name string, r *record) {
	m.until(name+" is listed", func() error {
		m.checkUntouched(split(rng), name, r)
		_, err := m.letterOf(rng, name)
		return err
	})

	time.Sleep(upTo(rng, busyTime))
	m.checkUntouched(rng, name, r)
	letter, err := m.letterOf(rng, name)
	m.must(name+" does not stay listed", err)

	switch rng.IntN(3) {
	case 0:
		m.writeRecord(rng, name, overwriting)
	case 1:
		m.deleteFile(rng, name)
	case 2:
		r.parts = 1
		m.retry(rng, name, letter)
	}
}

func (m *mailroom) checkUntouched(rng *rand.Rand, name string, r *record) {
	m.onAnyMachine(rng, func(p *process) {
		content, err := readFile(p.ctx, p.files, name)
		if err != nil || string(content) != r.part(0) {
			m.fatalf("the unfinished file %s was taken: it has %q; %v", name, content, err)
		}
	})
}

// letterOf returns the dead letter which says that a file is unfinished.
func (m *mailroom) letterOf(rng *rand.Rand, name string) (fs.InvocationID, error) {
	letters := m.deadLetters(rng)
	for _, l := range letters {
		if l.Event.Path == name && strings.HasPrefix(l.Error, "unfinished:") {
			return l.ID, nil
		}
	}
	return 0, fmt.Errorf("the dead letters are %s", describeEvents(letters))
}

func (m *mailroom) deleteFile(rng *rand.Rand, name string) {
	m.onAnyMachine(rng, func(p *process) {
		m.logf("%s deletes %s", p.addr, name)
		dir, base, err := p.files.Parent(p.ctx, name)
		m.must("finding "+name, err)

		_, err = p.files.Unlink(p.ctx, &fs.Cred{}, dir.Ino, base, false)
		m.must("deleting the unfinished file "+name, err)
		m.must("storing the deletion of "+name, syncAll(p.ctx, p.files))
	})
}
