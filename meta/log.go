package meta

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/meta/internal/raftlog"
)

// entryLog carries entries to Node.apply on every member, in one order. It is a raftlog.Log, which
// documents the methods in detail, or a memLog.
type entryLog interface {
	// Append queues an entry without waiting. Either it reaches Node.apply, or the term ends.
	Append(data []byte)
	// WriteDirect makes the next entry of a single voter durable. Append must follow, even after an
	// error.
	WriteDirect(term uint64, data []byte) error
	// DirectWritesPaused reports whether WriteDirect must not be called until proposer.resume.
	DirectWritesPaused() bool
	// VerifyLeader returns nil if no other node can have led since the call began.
	VerifyLeader(ctx context.Context) error
	// SoleVoter reports whether this node is the only voter.
	SoleVoter() bool
	// SoleMember reports whether no other member reads this log.
	SoleMember() bool
	// HasLease reports whether no other node can lead now, so that VerifyLeader is unnecessary.
	HasLease() bool
	// Leader returns the leader, if it is known, and the names of the members.
	Leader() (leader raftlog.Peer, members []string)
	// PreviousLeaderEnd returns the latest time at which an earlier leader can have served a
	// request.
	PreviousLeaderEnd() time.Time
	// Position returns the term and the commit index.
	Position() (term, commit uint64)
	// Halt stops the log for good, without waiting.
	Halt()
	// DiskFull reports whether Txs that make the state grow must be refused.
	DiskFull() bool
	// LeastTxMemory returns the lowest Options.TxMemory of another member, or 0 if none is known.
	LeastTxMemory() int64
	// Close stops the log. Node.apply is not called afterwards.
	Close() error
}

// memLog is the entryLog of Memory: an entry is committed as soon as it is appended.
type memLog struct {
	n    *Node
	in   chan []byte // has room for all entries in flight
	done sync.WaitGroup
	full atomic.Bool // set by tests
}

func newMemLog(n *Node) *memLog {
	l := &memLog{n: n, in: make(chan []byte, maxUnapplied)}
	l.done.Go(l.run)
	return l
}

func (l *memLog) run() {
	index := uint64(1)
	for data := <-l.in; data != nil; data = <-l.in {
		index++
		if err := l.n.apply([]raftlog.Entry{{Index: index, Term: 1, Data: data}}); err != nil {
			l.n.fatal(err)
		}
	}
}

func (l *memLog) Append(data []byte)                 { l.in <- data }
func (l *memLog) WriteDirect(uint64, []byte) error   { return nil }
func (l *memLog) DirectWritesPaused() bool           { return false }
func (l *memLog) VerifyLeader(context.Context) error { return nil }
func (l *memLog) SoleVoter() bool                    { return true }
func (l *memLog) SoleMember() bool                   { return true }
func (l *memLog) HasLease() bool                     { return true }
func (l *memLog) Leader() (raftlog.Peer, []string) {
	return raftlog.Peer{Name: l.n.opts.Name, Addr: l.n.opts.Addr}, []string{l.n.opts.Name}
}
func (l *memLog) Position() (term, commit uint64) {
	return 1, l.n.applied.Load()
}

func (l *memLog) PreviousLeaderEnd() time.Time { return time.Time{} }

func (l *memLog) DiskFull() bool { return l.full.Load() }

func (l *memLog) LeastTxMemory() int64 { return 0 }

func (l *memLog) Halt() {}

func (l *memLog) Close() error {
	l.in <- nil // not closed: an entry that the end of the term has lost may still be appended
	l.done.Wait()
	return nil
}
