package raftlog

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// pipeline wraps raft's pipelined replication, and consumes responses whether or not raft reads
// them.
//
// After the first rejection raft stops reading responses, but it may send one more request before
// it notices. With raft's own transport that send blocks forever. The member would then get
// heartbeats but no entries for the rest of the term, and the leader could not shut down.
type pipeline struct {
	raft.AppendPipeline
	durable, spread func() uint64                     // see transport
	onAck           func(term uint64, sent time.Time) // called for each request that the member accepts
	thrift          thrift
	responses       chan raft.AppendFuture
	once            sync.Once
	closed          chan struct{}

	// The commit index that was last sent, and when. Owned by the sending goroutine.
	sentCommit   uint64
	sentCommitAt time.Time
}

// commitIndexInterval is how often a member that receives a steady flow of entries is sent a new
// commit index. No client reads its store, and applying entries in batches is much cheaper.
const commitIndexInterval = 20 * time.Millisecond

// commitIndexLag is how many entries may be committed before the member is sent the commit index,
// even if commitIndexInterval has not passed.
const commitIndexLag = 16

func newPipeline(p raft.AppendPipeline, durable, spread func() uint64, followed func(uint64, time.Time)) *pipeline {
	l := &pipeline{AppendPipeline: p, durable: durable, spread: spread, onAck: followed, responses: make(chan raft.AppendFuture), closed: make(chan struct{})}
	go l.forwardResponses()
	return l
}

// forwardResponses forwards the responses in order. Few can pile up unread, because raft soon
// closes a pipeline that it no longer reads.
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
