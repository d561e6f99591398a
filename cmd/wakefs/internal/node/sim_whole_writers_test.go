//go:build sim

package node

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// The flags of a shell's > and >>.
const (
	overwriting = client.Write | client.Truncate
	appending   = client.Write | client.Append
)

// dawdle sleeps for a time between an instant and several calls.
func dawdle(rng *rand.Rand) {
	time.Sleep(upTo(rng, pick(rng, time.Microsecond, time.Millisecond, 10*time.Millisecond, 100*time.Millisecond)))
}

// appendRecords appends records to a few files, which other programs append to as well.
func (m *mailroom) appendRecords(rng *rand.Rand) {
	names := 1 + rng.IntN(6)
	for range 12 {
		m.writeRecord(split(rng), fmt.Sprint("/in/log", rng.IntN(names)), appending)
		dawdle(rng)
	}
}

// writeRecord writes a new record for the function "inbox".
func (m *mailroom) writeRecord(rng *rand.Rand, name string, flags client.OpenFlags) {
	r := m.records.add(2, m.saved.Load())
	m.onAnyMachine(rng, func(p *process) {
		m.openFile(rng, p, name, flags).writeHalves(rng, r.part(0), r.part(1))
	})
}

// An outputFile is a file that a program has open for writing. An error fails the simulation.
type outputFile struct {
	m      *mailroom
	p      *process
	name   string
	handle *client.Handle
	offset int64
}

// openFile does what a kernel does for open(2) with O_CREAT.
func (m *mailroom) openFile(rng *rand.Rand, p *process, name string, flags client.OpenFlags) *outputFile {
	rng = split(rng) // the number of attempts depends on timing
	for {
		h, err := lookUpAndOpen(rng, p, name, flags)
		switch fs.KindOf(err) {
		case fs.KindNotFound, fs.KindExists: // the name has changed since the lookup
			continue
		}

		m.must("opening "+name, err)
		m.logf("%s opens %s, inode %d", p.addr, name, h.Ino())
		return &outputFile{m: m, p: p, name: name, handle: h}
	}
}

func lookUpAndOpen(rng *rand.Rand, p *process, name string, flags client.OpenFlags) (*client.Handle, error) {
	dawdle(rng)
	dir, base, err := p.files.Parent(p.ctx, name)
	if err != nil {
		return nil, err
	}

	a, err := p.files.Lookup(p.ctx, dir.Ino, base)
	if fs.KindOf(err) == fs.KindNotFound {
		h, _, err := p.files.Create(p.ctx, &fs.Cred{}, dir.Ino, base, 0o644, 0, flags)
		return h, err
	}
	if err != nil {
		return nil, err
	}

	dawdle(rng)
	h, _, err := p.files.OpenNamed(p.ctx, &fs.Cred{}, dir.Ino, base, a.Ino, flags)
	return h, err
}

// writeHalves writes two lines and closes the file. The first may be stored before the second.
func (f *outputFile) writeHalves(rng *rand.Rand, first, second string) {
	f.writeFirstHalf(rng, first)
	f.write(second)
	f.close()
}

func (f *outputFile) writeFirstHalf(rng *rand.Rand, line string) {
	dawdle(rng)
	f.write(line)
	pick(rng, f.flush, f.sync, func() {})()
	dawdle(rng)
}

func (f *outputFile) write(line string) {
	f.m.logf("%s writes %q to %s", f.p.addr, line, f.name)
	atEnd := f.handle.Flags()&client.Append != 0
	f.m.must("writing "+f.name, f.handle.WriteAt(f.p.ctx, []byte(line), f.offset, atEnd))
	f.offset += int64(len(line))
}

func (f *outputFile) sync() { f.m.must("syncing "+f.name, f.handle.Fsync(f.p.ctx)) }

// flush closes one of several descriptors.
func (f *outputFile) flush() { f.m.must("closing "+f.name, f.handle.Flush(f.p.ctx)) }

// close closes the last descriptor.
func (f *outputFile) close() {
	f.flush()
	f.m.must("releasing "+f.name, f.handle.Release(f.p.ctx))
	f.m.logf("%s has closed %s", f.p.addr, f.name)
}
