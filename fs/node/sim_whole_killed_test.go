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
	r := m.writeHalfAndDie(rng, name)

	switch rng.IntN(6) {
	case 0: // the dead letter may not be there yet
		m.writeRecord(rng, name, overwriting)
	case 1:
		dawdle(rng)
		m.deleteFile(rng, name)
	default:
		m.resolveUnfinished(rng, name, r)
	}
}

// writeHalfAndDie plays a program that a signal ends. Its record must not be archived.
func (m *mailroom) writeHalfAndDie(rng *rand.Rand, name string) *record {
	r := m.records.add(0, 0)
	m.onAnyMachine(rng, func(p *process) {
		f := m.openFile(rng, p, name, overwriting)
		f.write(r.part(0))
		pick(rng, f.flush, f.sync, func() {})()
		dawdle(rng)

		m.logf("the writer of %s is killed", name)
		f.handle.BreakOff("its writer was killed")
		f.close()
	})
	return r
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
		m.logf("%s is retried", name)
		r.parts = 1
		retry := admin.RequeueRequest{Trigger: "inbox", IDs: []fs.InvocationID{letter}}
		ask[any](operator{m.simulation, rng}, string(admin.Requeue), retry)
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
