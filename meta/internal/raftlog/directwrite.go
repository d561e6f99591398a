package raftlog

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
)

// directWrites holds the entries that a single voter has written to its log before raft knows about
// them. Its own disk is a quorum, so such an entry is committed. This direct log write avoids two
// switches through raft's goroutine, which saves about 100 µs of the 400 µs that a small file
// takes.
//
// Raft later assigns the same indexes, because it receives the entries in the same order and
// nothing in between. The only other entries that it writes during a term are configuration
// changes, and Log.reconfigure pauses direct writes for those. After a crash, raft finds the
// entries at the end of the log like any others.
type directWrites struct {
	mu      sync.Mutex
	entries []*raft.Log // written but not yet adopted by raft, in order
	paused  bool
}

// adopt matches the entries that raft is storing with those already written, and returns the rest.
func (d *directWrites) adopt(logs []*raft.Log) ([]*raft.Log, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for len(d.entries) > 0 && len(logs) > 0 {
		was, now := d.entries[0], logs[0]
		if was.Index != now.Index || was.Term != now.Term || len(now.Data) == 0 || &was.Data[0] != &now.Data[0] {
			return nil, fs.Errorf("store log", fs.KindOther, "",
				"entry %d differs from the one already in the log; restart the node", now.Index)
		}
		d.entries, logs = d.entries[1:], logs[1:]
	}
	return logs, nil
}

func (d *directWrites) add(e *raft.Log) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.entries = append(d.entries, e)
}

func (d *directWrites) len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.entries)
}

func (d *directWrites) setPaused(on bool) (was bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	was, d.paused = d.paused, on
	return was
}

// DirectWritesPaused reports whether a configuration change is in progress, during which the host
// must not begin a direct write. Host.Resume is called afterwards.
func (l *Log) DirectWritesPaused() bool {
	l.direct.mu.Lock()
	defer l.direct.mu.Unlock()
	return l.direct.paused
}

// WriteDirect appends an entry to the log of a single voter and syncs it, which commits it. Calls
// must not overlap. The host must then pass the same slice to Append, even after an error: raft
// then fails too, which ends the term.
func (l *Log) WriteDirect(term uint64, data []byte) error {
	last, err := l.wal.LastIndex()
	if err != nil {
		return err
	}
	e := &raft.Log{Index: last + 1, Term: term, Type: raft.LogCommand, Data: data, AppendedAt: time.Now()}
	if err := l.write([]*raft.Log{e}, true); err != nil {
		l.awaitAdoption() // raft will fail on this entry, and must not batch it with earlier ones
		return err
	}
	l.direct.add(e)
	return nil
}

// awaitAdoption waits until raft has adopted all direct writes.
func (l *Log) awaitAdoption() {
	for l.direct.len() > 0 && l.ctx.Err() == nil {
		time.Sleep(100 * time.Microsecond)
	}
}

// reconfigure makes the configuration change f and waits for it. Raft writes the change to the log,
// so direct writes are paused until it has.
func (l *Log) reconfigure(f func() raft.IndexFuture) error {
	l.reconfiguring.Lock()
	defer l.reconfiguring.Unlock()
	if l.SoleVoter() {
		l.direct.setPaused(true)
		defer l.resumeDirectWrites() // StoreLogs resumes earlier if the change is written
		l.host.AwaitDirectWrites()
		l.awaitAdoption()
	}
	return l.await(f())
}

// resumeDirectWrites ends a pause, and notifies the host.
func (l *Log) resumeDirectWrites() {
	if l.direct.setPaused(false) {
		l.host.Resume()
	}
}
