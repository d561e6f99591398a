package raftlog

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
)

// directWrites is what a lone voter has written to its log before raft was told: what is on its disk is a majority's. Raft gives the entries the same
// places, since it hears of them in the same order and of nothing between. The only other things that it writes while a node leads are changes of the members;
// those are made while nothing is ahead, see raftLog.change. After a crash raft finds such entries at the end of the log, as any others.
type directWrites struct {
	mu      sync.Mutex
	entries []*raft.Log // that raft has not stored yet, in order
	paused  bool        // nothing may be written ahead
}

// adopt takes away the entries that are there already.
func (a *directWrites) adopt(logs []*raft.Log) ([]*raft.Log, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.entries) > 0 && len(logs) > 0 {
		was, now := a.entries[0], logs[0]
		if was.Index != now.Index || was.Term != now.Term || len(now.Data) == 0 || &was.Data[0] != &now.Data[0] {
			return nil, fs.Errorf("store log", fs.KindOther, "", "entry %d is on disk already, and is another one; start the node again", now.Index)
		}
		a.entries, logs = a.entries[1:], logs[1:]
	}
	return logs, nil
}

func (a *directWrites) add(e *raft.Log) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.entries = append(a.entries, e)
}

func (a *directWrites) len() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.entries)
}

func (a *directWrites) setPaused(on bool) (was bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	was, a.paused = a.paused, on
	return was
}

// DirectWritesPaused implements entryLog.
func (l *Log) DirectWritesPaused() bool {
	l.direct.mu.Lock()
	defer l.direct.mu.Unlock()
	return l.direct.paused
}

// WriteDirect implements entryLog.
func (l *Log) WriteDirect(term uint64, data []byte) error {
	last, err := l.wal.LastIndex()
	if err != nil {
		return err
	}
	e := &raft.Log{Index: last + 1, Term: term, Type: raft.LogCommand, Data: data, AppendedAt: time.Now()}
	if err := l.write([]*raft.Log{e}, true); err != nil {
		l.awaitAdoption() // raft is going to fail with this one: not with those before it too
		return err
	}
	l.direct.add(e)
	return nil
}

// awaitAdoption waits until raft has all that was written ahead.
func (l *Log) awaitAdoption() {
	for l.direct.len() > 0 && l.ctx.Err() == nil {
		time.Sleep(100 * time.Microsecond)
	}
}

// reconfigure changes the members, by f. Raft writes that to the log, so nothing may be ahead until it has.
func (l *Log) reconfigure(f func() raft.IndexFuture) error {
	l.reconfiguring.Lock()
	defer l.reconfiguring.Unlock()
	if l.SoleVoter() {
		l.direct.setPaused(true)
		defer l.resumeDirectWrites() // StoreLogs has done it, unless nothing came of it
		l.host.AwaitDirectWrites()
		l.awaitAdoption()
	}
	return l.await(f())
}

// resumeDirectWrites lets entries be written again.
func (l *Log) resumeDirectWrites() {
	if l.direct.setPaused(false) {
		l.host.Resume()
	}
}
