package writelog

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
)

// Load returns the Log in m, which is empty unless m is inherited. Errors: KindCorrupt.
func Load(m *kept.Memory) (*Log, error) {
	l := &Log{memory: m, files: map[fs.Ino]*File{}, lost: map[fs.Ino]*kept.Cell{}}
	for _, cell := range m.Inherit(kept.File) {
		d := fs.Decoder{B: cell.Bytes()}
		f := l.inherit(fs.Ino(d.Uint()))
		f.state, f.record = decodeState(&d), cell
		if d.Err != nil {
			return nil, kept.Damaged("an open file")
		}
	}
	unused := map[uint64]*kept.Cell{}
	for _, cell := range m.Inherit(kept.Buffer) {
		unused[cell.ID()] = cell
	}
	for _, cell := range m.Inherit(kept.Write) {
		if !l.loadWrite(cell, unused) {
			return nil, kept.Damaged("a buffered write")
		}
	}
	for _, cell := range unused {
		m.Free(cell)
	}
	for _, cell := range m.Inherit(kept.LostFile) {
		d := fs.Decoder{B: cell.Bytes()}
		ino := fs.Ino(d.Uint())
		l.lost[ino] = cell
		l.Lose(ino) // the previous process may have died in that call
	}
	return l, nil
}

func (l *Log) inherit(ino fs.Ino) *File {
	f := l.fileLocked(ino)
	if f.inherited == nil {
		f.inherited = map[uint64]*kept.Cell{}
	}
	return f
}

// loadWrite moves a write, and its buffers among unused, to its file. It reports whether the write
// is valid.
func (l *Log) loadWrite(cell *kept.Cell, unused map[uint64]*kept.Cell) bool {
	d := fs.Decoder{B: cell.Bytes()}
	f := l.inherit(fs.Ino(d.Uint()))
	w := decodeWrite(&d)
	if d.Err != nil || len(w.Pieces) == 0 {
		return false
	}
	for _, p := range w.Pieces {
		if p.Buffer <= f.state.through {
			continue
		}
		if b := unused[p.Buffer]; b != nil {
			f.inherited[p.Buffer] = b
			delete(unused, p.Buffer)
		}
		b := f.inherited[p.Buffer]
		if b == nil || p.Pos+p.Len > len(b.Bytes()) {
			return false
		}
	}
	f.writes = append(f.writes, writeRecord{w, cell})
	l.memory.Settle(w.Request, 0)
	return true
}

// Inherited reports whether the file has yet to be restored.
func (f *File) Inherited() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.inherited != nil
}

// Restore returns what the previous process has not committed: the state, the writes in order, and
// their buffers by ID, which the caller then owns.
func (f *File) Restore() (State, []Write, map[uint64]*kept.Cell) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var writes []Write
	for _, r := range f.writes {
		r.Pieces = slices.DeleteFunc(slices.Clone(r.Pieces), func(p Piece) bool { return p.Buffer <= f.state.through })
		if len(r.Pieces) > 0 {
			writes = append(writes, r.Write)
		}
	}
	buffers := f.inherited
	f.inherited = nil
	for id, b := range buffers {
		if id <= f.state.through {
			f.log.memory.Free(b)
			delete(buffers, id)
		}
	}
	return f.state, writes, buffers
}

// Restored drops and returns the inherited files that have not been opened, and forgets which were
// lost.
func (l *Log) Restored() (dropped []fs.Ino) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.files {
		if !f.open {
			l.removeLocked(f)
			dropped = append(dropped, f.ino)
		}
	}
	for _, cell := range l.lost {
		l.memory.Free(cell)
	}
	clear(l.lost)
	return dropped
}

// Discard takes the writes of all inherited files, and returns their bytes for each that has some.
func (l *Log) Discard() map[fs.Ino]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	bytes := map[fs.Ino]int64{}
	for ino, f := range l.files {
		_, writes, _ := f.Restore()
		for _, w := range writes {
			for _, p := range w.Pieces {
				bytes[ino] += int64(p.Len)
			}
		}
	}
	return bytes
}
