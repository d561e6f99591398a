// Package writelog keeps a client's uncommitted changes of files in kept memory: the write buffers,
// the writes that they hold, deferred attributes, and whether a file is still to be announced.
//
// A Log has a File for each file that is open for writing. The client reports each write before it
// acknowledges it, and the session reports each Tx (Log.Applied). The successor calls Load, lets
// the session replay its Txs, and rebuilds its files from File.Restore.
//
// Invariant: a write is either in a buffer after State.through, or in a Tx that is recorded or
// committed. While it is in both, that Tx's record is unmarked, so the successor reports it again.
//
// Lock order: the client's locks, Log.mu, File.mu.
package writelog

import (
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/session"
	"github.com/wakefs/wakefs/fs/kept"
)

// Log is safe for concurrent use. It implements session.Files.
type Log struct {
	memory *kept.Memory

	mu    sync.Mutex
	files map[fs.Ino]*File
	lost  map[fs.Ino]*kept.Cell
}

// Open returns the File of an inode, which the caller must close.
func (l *Log) Open(ino fs.Ino) *File {
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.fileLocked(ino)
	f.open = true
	return f
}

func (l *Log) fileLocked(ino fs.Ino) *File {
	if l.files[ino] == nil {
		l.files[ino] = &File{log: l, ino: ino}
	}
	return l.files[ino]
}

// Close removes the records of a file, but not the buffers that the caller owns.
func (f *File) Close() {
	if f == nil {
		return
	}
	f.log.mu.Lock()
	defer f.log.mu.Unlock()
	f.log.removeLocked(f)
}

func (l *Log) removeLocked(f *File) {
	f.Update(func(s *State) { s.through = f.newestLocked() })
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.inherited {
		l.memory.Free(b)
	}
	l.memory.Free(f.record)
	delete(l.files, f.ino)
}

// update changes the state of a file, if it is open.
func (l *Log) update(ino fs.Ino, change func(f *File, s *State)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f := l.files[ino]; f != nil {
		f.Update(func(s *State) { change(f, s) })
	}
}

// Applied implements session.Files. It does to the records what the client is about to do to its
// own state.
func (l *Log) Applied(tx *fs.Tx, res *fs.Result, note session.Note) {
	if tx.OnlyRecordsUse() {
		return
	}
	last := &res.Ops[len(res.Ops)-1]
	outcome, finished := uint64(last.Attr.Ino), true
	for _, op := range tx.Ops {
		switch op := op.(type) {
		case *fs.Commit:
			l.update(op.Ino, func(_ *File, s *State) { s.commit(op, note) })
		case *fs.SetAttr:
			finished = op.Set&fs.SetStep == 0 || last.ID == 0
			l.update(op.Ino, func(f *File, s *State) {
				s.setAttr(op, note)
				if finished && op.Set&fs.SetSize != 0 && op.Size == 0 {
					s.through = f.newestLocked()
					s.Unfinished = ""
				}
			})
		case *fs.Punch:
			finished = false // a Commit follows
		case *fs.Clone:
			outcome, finished = uint64(op.DstOff+op.Len), last.ID == 0
			l.update(op.Dst, func(_ *File, s *State) { s.Unannounced = true })
		}
	}
	if finished && note.Request != 0 {
		l.memory.Settle(note.Request, outcome)
	}
}

// Lose implements session.Files. The file's buffered writes would overwrite those of the other
// holder of the lock, so they are dropped.
func (l *Log) Lose(ino fs.Ino) {
	l.mu.Lock()
	l.lost[ino] = l.memory.Put(l.lost[ino], kept.LostFile, fs.AppendUint(nil, ino))
	l.mu.Unlock()
	l.update(ino, func(f *File, s *State) { s.through = f.newestLocked() })
}

// Settled ends the effect of Lose, once the records of the file's handles say that they have
// failed.
func (l *Log) Settled(ino fs.Ino) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.memory.Free(l.lost[ino])
	delete(l.lost, ino)
}

// Lost implements session.Files.
func (l *Log) Lost(ino fs.Ino) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lost[ino] != nil
}
