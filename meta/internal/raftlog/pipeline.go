package raftlog

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// pipeline is raft's way to send entries without waiting for the answers. At the first refusal raft reads no answers any more, but it may send once more
// before it notices that; with its own transport that waits for ever. The member then gets no entries as long as this node leads, though it has
// heartbeats and nobody misses it, and this node does not end when it is told to. So the answers are taken here, whether or not somebody reads them.
type pipeline struct {
	raft.AppendPipeline
	durable, spread func() uint64                     // see links
	onAck           func(term uint64, sent time.Time) // is told of each request that the member accepts
	thrift          thrift
	responses       chan raft.AppendFuture
	once            sync.Once
	closed          chan struct{}

	// What the member was last told to be committed; for the goroutine that sends.
	sentCommit   uint64
	sentCommitAt time.Time
}

// commitIndexInterval is how often a member that gets entry after entry hears which are committed. Nobody reads its store, and to apply many
// at once costs a fraction.
const commitIndexInterval = 20 * time.Millisecond

// commitIndexLag is how many entries may be committed before the member is sent the commit index,
// even if commitIndexInterval has not passed.
const commitIndexLag = 16

func newPipeline(p raft.AppendPipeline, durable, spread func() uint64, followed func(uint64, time.Time)) *pipeline {
	l := &pipeline{AppendPipeline: p, durable: durable, spread: spread, onAck: followed, responses: make(chan raft.AppendFuture), closed: make(chan struct{})}
	go l.forwardResponses()
	return l
}

// forwardResponses passes the answers on, in their order. Those that nobody reads are few: raft soon closes the pipeline.
func (l *pipeline) forwardResponses() {
	var waiting []raft.AppendFuture
	for {
		var to chan raft.AppendFuture
		var next raft.AppendFuture
		if len(waiting) > 0 {
			to, next = l.responses, waiting[0]
		}
		select {
		case f := <-l.AppendPipeline.Consumer():
			if q, a := f.Request(), f.Response(); a.Success && a.Term == q.Term {
				l.onAck(q.Term, f.Start())
			}
			if sent := f.Request().Entries; len(sent) > 0 {
				l.thrift.answered(sent[0].Index > l.spread())
			}
			waiting = append(waiting, f)
		case to <- next:
			waiting = waiting[1:]
		case <-l.closed:
			return
		}
	}
}

// AppendEntries implements raft.AppendPipeline.
func (l *pipeline) AppendEntries(q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	now := time.Now()
	if len(q.Entries) == 0 || q.LeaderCommitIndex >= l.sentCommit+commitIndexLag || now.Sub(l.sentCommitAt) > commitIndexInterval {
		l.sentCommit, l.sentCommitAt = min(q.LeaderCommitIndex, l.durable()), now
	}
	q.LeaderCommitIndex = l.sentCommit
	catchesUp := len(q.Entries) == maxAppend
	pause := len(q.Entries) > 0 && !catchesUp && l.thrift.pauses(now)
	f, err := l.AppendPipeline.AppendEntries(q, a)
	if err == nil && pause { // raft puts the next request together after this
		time.Sleep(thriftPause)
	}
	return f, err
}

// Consumer implements raft.AppendPipeline.
func (l *pipeline) Consumer() <-chan raft.AppendFuture { return l.responses }

// Close implements raft.AppendPipeline.
func (l *pipeline) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.AppendPipeline.Close()
}
