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
	durable, quorumIndex func() uint64 // see transport
	// Called for each request that the member accepts.
	onAck     func(term uint64, sent time.Time)
	throttle  throttle
	responses chan raft.AppendFuture
	once      sync.Once
	closed    chan struct{}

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

// commitIndexBytes is the size from which a request always has the commit index. The member cannot
// drop entries from its log before it has applied them.
const commitIndexBytes = 256 << 10

func newPipeline(inner raft.AppendPipeline, durable, quorumIndex func() uint64, onAck func(uint64, time.Time)) *pipeline {
	p := &pipeline{
		AppendPipeline: inner, durable: durable, quorumIndex: quorumIndex, onAck: onAck,
		responses: make(chan raft.AppendFuture), closed: make(chan struct{}),
	}
	go p.forwardResponses()
	return p
}

// forwardResponses forwards the responses in order. Few can pile up unread, because raft soon
// closes a pipeline that it no longer reads.
func (p *pipeline) forwardResponses() {
	var waiting []raft.AppendFuture
	for {
		var to chan raft.AppendFuture
		var next raft.AppendFuture
		if len(waiting) > 0 {
			to, next = p.responses, waiting[0]
		}
		select {
		case f := <-p.AppendPipeline.Consumer():
			if req, resp := f.Request(), f.Response(); resp.Success && resp.Term == req.Term {
				p.onAck(req.Term, f.Start())
			}
			if sent := f.Request().Entries; len(sent) > 0 {
				p.throttle.observe(sent[0].Index > p.quorumIndex())
			}
			waiting = append(waiting, f)
		case to <- next:
			waiting = waiting[1:]
		case <-p.closed:
			return
		}
	}
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	now := time.Now()
	if len(req.Entries) == 0 || req.LeaderCommitIndex >= p.sentCommit+commitIndexLag ||
		now.Sub(p.sentCommitAt) > commitIndexInterval || sizeOf(req.Entries) >= commitIndexBytes {
		p.sentCommit, p.sentCommitAt = min(req.LeaderCommitIndex, p.durable()), now
	}
	req.LeaderCommitIndex = p.sentCommit
	catchingUp := len(req.Entries) == maxAppend
	pause := len(req.Entries) > 0 && !catchingUp && p.throttle.shouldPause(now)
	f, err := p.AppendPipeline.AppendEntries(req, resp)
	if err == nil && pause { // raft assembles the next request after this returns
		time.Sleep(throttlePause)
	}
	return f, err
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}
