package meta

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
)

// ahead is what a lone voter has written to its log before raft was told: what is on its disk is a majority's. Raft gives the entries the same
// places, since it hears of them in the same order and of nothing between. The only other things that it writes while a node leads are changes of the members;
// those are made while nothing is ahead, see raftLog.change. After a crash raft finds such entries at the end of the log, as any others.
type ahead struct {
	mu      sync.Mutex
	entries []*raft.Log // that raft has not stored yet, in order
	held    bool        // nothing may be written ahead
}

// adopt takes away the entries that are there already.
func (a *ahead) adopt(logs []*raft.Log) ([]*raft.Log, error) {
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

func (a *ahead) add(e *raft.Log) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.entries = append(a.entries, e)
}

func (a *ahead) len() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.entries)
}

func (a *ahead) hold(on bool) (was bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	was, a.held = a.held, on
	return was
}

// held implements entryLog.
func (l *raftLog) held() bool {
	l.ahead.mu.Lock()
	defer l.ahead.mu.Unlock()
	return l.ahead.held
}

// store implements entryLog.
func (l *raftLog) store(term uint64, data []byte) error {
	last, err := l.wal.LastIndex()
	if err != nil {
		return err
	}
	e := &raft.Log{Index: last + 1, Term: term, Type: raft.LogCommand, Data: data, AppendedAt: time.Now()}
	if err := l.write([]*raft.Log{e}, true); err != nil {
		l.caughtUp() // raft is going to fail with this one: not with those before it too
		return err
	}
	l.ahead.add(e)
	return nil
}

// caughtUp waits until raft has all that was written ahead.
func (l *raftLog) caughtUp() {
	for l.ahead.len() > 0 && l.ctx.Err() == nil {
		time.Sleep(100 * time.Microsecond)
	}
}

// change changes the members, by f. Raft writes that to the log, so nothing may be ahead until it has.
func (l *raftLog) change(f func() raft.IndexFuture) error {
	l.changing.Lock()
	defer l.changing.Unlock()
	if l.lone() {
		l.ahead.hold(true)
		defer l.release() // StoreLogs has done it, unless nothing came of it
		l.n.prop.settled()
		l.caughtUp()
	}
	return l.await(f())
}

// release lets entries be written again.
func (l *raftLog) release() {
	if l.ahead.hold(false) {
		l.n.prop.kick()
	}
}
