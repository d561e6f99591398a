package raftlog

import (
	"errors"
	"sync"
	"sync/atomic"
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
	t  *transport
	id raft.ServerID
	to raft.ServerAddress

	inFlight  sync.WaitGroup         // the requests in AppendPipeline
	failed    atomic.Bool            // one of them was rejected or lost
	bypassed  chan raft.AppendFuture // from bypass to forwardResponses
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

func newPipeline(inner raft.AppendPipeline, t *transport, id raft.ServerID, to raft.ServerAddress) *pipeline {
	p := &pipeline{
		AppendPipeline: inner, t: t, id: id, to: to, bypassed: make(chan raft.AppendFuture),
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
				// Raft stays the leader on these responses alone, so they must extend the lease too.
				p.t.lease.acknowledge(p.id, req.Term, f.Start())
			} else {
				p.failed.Store(true)
			}
			if sent := f.Request().Entries; len(sent) > 0 {
				p.throttle.observe(sent[0].Index > p.t.quorumIndex())
			}
			waiting = append(waiting, f)
			p.inFlight.Done()
		case f := <-p.bypassed:
			waiting = append(waiting, f)
		case to <- next:
			waiting[0] = nil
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
	if sizeOf(req.Entries) > maxBatchBytes || !p.t.fitsWindow(p.id, req.Entries) {
		return p.bypass(*req)
	}
	req, err := p.t.withData(req)
	if err != nil {
		return nil, err
	}

	now := time.Now()
	if len(req.Entries) == 0 || req.LeaderCommitIndex >= p.sentCommit+commitIndexLag ||
		now.Sub(p.sentCommitAt) > commitIndexInterval || sizeOf(req.Entries) >= commitIndexBytes {
		p.sentCommit, p.sentCommitAt = min(commitIndexFor(req), p.t.wal.Durable()), now
	}
	req.LeaderCommitIndex = p.sentCommit
	catchingUp := len(req.Entries) == maxAppend
	pause := len(req.Entries) > 0 && !catchingUp && p.throttle.shouldPause(now)
	p.inFlight.Add(1)
	f, err := p.AppendPipeline.AppendEntries(req, resp)
	if err != nil {
		p.inFlight.Done()
		return nil, err
	}
	if pause { // raft assembles the next request after this returns
		time.Sleep(throttlePause)
	}
	return f, nil
}

// bypass sends a large request outside the pipeline, in as many batches as it takes. Raft gets a
// response for each. It would not send the rest of a shortened request until its next timeout.
func (p *pipeline) bypass(rest raft.AppendEntriesRequest) (raft.AppendFuture, error) {
	p.inFlight.Wait()
	for ok := !p.failed.Load(); ok && p.t.leadsIn(rest.Term); {
		f := &sentBatch{start: time.Now(), req: rest}
		if err := p.t.AppendEntries(p.id, p.to, &f.req, &f.resp); err != nil {
			return nil, err
		}
		p.bypassed <- f // only the calling goroutine closes the pipeline

		last := f.req.Entries[len(f.req.Entries)-1]
		rest.PrevLogEntry = last.Index
		rest.PrevLogTerm = last.Term
		rest.Entries = rest.Entries[len(f.req.Entries):]
		ok = f.resp.Success
		if ok && len(rest.Entries) == 0 {
			return f, nil
		}
	}
	return nil, errors.New("the member has not accepted the entries")
}

// sentBatch is a raft.AppendFuture that is already resolved.
type sentBatch struct {
	start time.Time
	req   raft.AppendEntriesRequest
	resp  raft.AppendEntriesResponse
}

func (b *sentBatch) Error() error                          { return nil }
func (b *sentBatch) Start() time.Time                      { return b.start }
func (b *sentBatch) Request() *raft.AppendEntriesRequest   { return &b.req }
func (b *sentBatch) Response() *raft.AppendEntriesResponse { return &b.resp }

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}
