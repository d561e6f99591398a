package meta

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/meta/internal/raftlog"
)

// entryLog carries entries to every replica's Node.apply, in one order.
type entryLog interface {
	// Append puts an entry in line. It does not wait. The outcome is a call of apply, or the end of leading.
	Append(data []byte)
	// WriteDirect puts the next entry on the disk of a lone voter. It is called before append, of one entry at a time, and may take
	// as long as a disk does. After an error append makes the log fail as well, which ends the term.
	WriteDirect(term uint64, data []byte) error
	// DirectWritesPaused tells that a lone voter may store nothing at the moment. Proposer.kick follows.
	DirectWritesPaused() bool
	// VerifyLeader returns nil if no other node can have led since the call began.
	VerifyLeader(ctx context.Context) error
	// SoleVoter tells whether what this log has is committed: nobody else votes.
	SoleVoter() bool
	// SoleMember reports whether no other member reads this log.
	SoleMember() bool
	// HasLease tells whether verify need not be asked: no other node can lead now.
	HasLease() bool
	// Leader tells who leads, if that is known, and names the members.
	Leader() (leader Peer, members []string)
	// PreviousLeaderEnd is when another leader, or this node's process before, can have answered anybody at the latest.
	PreviousLeaderEnd() time.Time
	// Position tells the term and the committed index.
	Position() (term, commit uint64)
	// Halt ends it in the background, for good.
	Halt()
	// DiskFull reports whether Txs that make the state grow must be refused.
	DiskFull() bool
	// Close ends it; apply is not called afterwards.
	Close() error
}

// memLog is the entryLog of Memory: an entry is committed as soon as it is appended.
type memLog struct {
	n    *Node
	in   chan []byte // room for all that may be in flight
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
	for data := range l.in {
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
func (l *memLog) Leader() (Peer, []string) {
	return Peer{Name: l.n.opts.Name, Addr: l.n.opts.Addr}, []string{l.n.opts.Name}
}
func (l *memLog) Position() (term, commit uint64) {
	return 1, l.n.applied.Load()
}

func (l *memLog) PreviousLeaderEnd() time.Time { return time.Time{} }

func (l *memLog) DiskFull() bool { return l.full.Load() }

func (l *memLog) Halt() {}

func (l *memLog) Close() error {
	close(l.in)
	l.done.Wait()
	return nil
}
