package meta

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/meta/internal/raftlog"
)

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
