package writelog

import (
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/session"
	"github.com/wakefs/wakefs/fs/kept"
)

// File has the records of one file. Changes of a nil File do nothing.
type File struct {
	log  *Log
	ino  fs.Ino
	open bool // guarded by Log.mu

	mu        sync.Mutex
	state     State
	record    *kept.Cell // of state; nil before the first Update
	writes    []writeRecord
	inherited map[uint64]*kept.Cell // buffers by ID; nil after Restore
	scratch   []byte
}

// State is what is uncommitted about a file, besides its data.
type State struct {
	Unannounced bool   // it has changed since it was last announced
	Held        bool   // the leader announces it if the session ends
	KeepTimes   bool   // a utimens came after the last write
	Deferred    string // an encoded Tx with the deferred attributes, or empty
	Unfinished  string // why its writer has broken off, or empty

	through uint64 // the buffers up to this ID are committed or discarded
}

func (s *State) commit(op *fs.Commit, note session.Note) {
	s.Unannounced = !op.Close
	if op.Held {
		s.Held = !op.Close
	}
	if note.File == op.Ino {
		s.Deferred, s.through = "", max(s.through, note.Through)
	}
}

func (s *State) setAttr(op *fs.SetAttr, note session.Note) {
	switch {
	case note.File == op.Ino:
		s.Deferred = ""
	case op.Set&fs.SetSize != 0:
		s.Unannounced = true
	case op.Set&(fs.SetMtime|fs.SetMtimeNow) != 0:
		s.KeepTimes = true
	}
}

// Write describes a buffered write.
type Write struct {
	Request uint64
	Time    int64 // ns
	// Appends says that all writes so far are one run at the end of the file. Such a run moves as
	// others append, and Moved is the sum of those moves, in bytes.
	Appends bool
	Moved   int64
	Pieces  []Piece // none if it has only overwritten buffered bytes
}

// Piece is Len bytes for the file's offset Off, at the position Pos of a buffer.
type Piece struct {
	Buffer   uint64
	Off      int64
	Pos, Len int
}

type writeRecord struct {
	Write
	cell *kept.Cell
}

func (w *Write) lastPiece() *Piece { return &w.Pieces[len(w.Pieces)-1] }

// absorb extends w by the next write, and reports whether that is possible.
func (w *Write) absorb(next *Write) bool {
	if len(next.Pieces) > 1 || next.Moved != w.Moved {
		return false
	}
	for _, p := range next.Pieces {
		last := w.lastPiece()
		if p.Buffer != last.Buffer || p.Pos != last.Pos+last.Len || p.Off != last.Off+int64(last.Len) {
			return false
		}
		last.Len += p.Len
	}
	w.Request, w.Time, w.Appends = next.Request, next.Time, next.Appends
	return true
}

// Wrote records a write whose data is in the buffers, and settles its request. It returns the
// number of the file's records.
func (f *File) Wrote(w Write) int {
	if f == nil {
		return 0
	}
	f.Update(func(s *State) {
		s.KeepTimes = false
		s.Unfinished = ""
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	n := len(f.writes)
	if len(w.Pieces) == 0 {
		if n == 0 { // a concurrent truncation is discarding the buffer
			return 0
		}
		last := f.writes[n-1].lastPiece()
		end := last.Off + int64(last.Len) + w.Moved - f.writes[n-1].Moved
		w.Pieces = []Piece{{Buffer: last.Buffer, Off: end, Pos: last.Pos + last.Len}}
	}
	if n == 0 || !f.writes[n-1].absorb(&w) {
		f.writes = append(f.writes, writeRecord{Write: w})
	}
	r := &f.writes[len(f.writes)-1]
	f.scratch = r.append(fs.AppendUint(f.scratch[:0], f.ino))
	r.cell = f.log.memory.Put(r.cell, kept.Write, f.scratch)
	f.log.memory.Settle(w.Request, 0)
	return len(f.writes)
}

// Update changes the state atomically.
func (f *File) Update(change func(*State)) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.state
	change(&f.state)
	if f.state != before || f.record == nil {
		f.scratch = f.state.append(fs.AppendUint(f.scratch[:0], f.ino))
		f.record = f.log.memory.Put(f.record, kept.File, f.scratch)
	}
	for len(f.writes) > 0 && f.writes[0].lastPiece().Buffer <= f.state.through {
		f.log.memory.Free(f.writes[0].cell)
		f.writes = f.writes[1:]
	}
}

// Discard drops the writes in the buffers up to an ID.
func (f *File) Discard(through uint64) {
	f.Update(func(s *State) { s.through = max(s.through, through) })
}

// newestLocked returns the ID of the last buffer that was written.
func (f *File) newestLocked() uint64 {
	if len(f.writes) == 0 {
		return f.state.through
	}
	return max(f.state.through, f.writes[len(f.writes)-1].lastPiece().Buffer)
}
