// Package raftgate stands between a raft transport and hashicorp/raft's main loop, and ensures that
// only the main loop changes a member's term and state.
//
// By default, raft v1.7.3 handles a heartbeat in the goroutine of its connection, where it can
// change the term in the middle of an append or an election (hashicorp/raft issue 695). Sending
// every heartbeat through the main loop is safe, but then a member that waits for its disk or
// receives a snapshot looks dead. So a Gate sends heartbeats through the main loop, except while
// that loop is busy with entries or a snapshot from the same leader. The loop cannot leave such a
// request before the Gate takes its response, so term and state cannot change meanwhile.
//
// A Gate also lets its host refuse requests, and gives a leader a way to step down.
package raftgate

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Host is the member behind a Gate. Its methods are called by one goroutine.
type Host interface {
	// Admit sees each request from the transport except heartbeats, and may modify it. If it
	// returns false, it is responsible for the response, and raft does not get the request.
	Admit(rpc *raft.RPC) bool
	// Follows reports whether the member is a follower in exactly this term.
	Follows(term uint64) bool
}

// Gate passes requests to raft, one at a time. Its methods may be called concurrently.
type Gate struct {
	host       Host
	toRaft     chan raft.RPC
	heartbeats chan raft.RPC // read while the main loop is busy
	delivered  chan raft.RPC // from Deliver
	closed     chan struct{}
	close      func()
	running    sync.WaitGroup

	mu       sync.Mutex
	fastPath func(raft.RPC) // raft's heartbeat handler; nil until raft has set it
}

// New takes over the requests that arrive at a transport. Raft must get its requests from the
// Gate's Consumer, and give its heartbeat handler to the Gate.
func New(t raft.Transport, host Host) *Gate {
	g := &Gate{
		host: host, toRaft: make(chan raft.RPC), heartbeats: make(chan raft.RPC),
		delivered: make(chan raft.RPC), closed: make(chan struct{}),
	}
	g.close = sync.OnceFunc(func() { close(g.closed) })
	t.SetHeartbeatHandler(g.heartbeat)
	requests := t.Consumer()
	g.running.Go(func() { g.run(requests) })
	return g
}

// Consumer is the raft.Transport method of that name.
func (g *Gate) Consumer() <-chan raft.RPC { return g.toRaft }

// SetHeartbeatHandler is the raft.Transport method of that name.
func (g *Gate) SetHeartbeatHandler(handle func(raft.RPC)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.fastPath = handle
}

// StepDown makes the member a follower in a term, and waits until it is one or the Gate is closed.
// It has no effect on a member that is in a later term. Raft has no call for this, but it follows
// the sender of any heartbeat of its own or a later term, so StepDown injects one without a sender.
func (g *Gate) StepDown(term uint64) {
	done := make(chan raft.RPCResponse, 1)
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	rpc := raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: header, Term: term}, RespChan: done}
	if g.send(g.toRaft, rpc) {
		<-done
	}
}

// Deliver treats a request like one from the transport, and returns its response.
func (g *Gate) Deliver(req *raft.AppendEntriesRequest) raft.RPCResponse {
	response := make(chan raft.RPCResponse, 1)
	g.send(g.delivered, raft.RPC{Command: req, RespChan: response})
	select {
	case r := <-response:
		return r
	case <-g.closed:
		return raft.RPCResponse{Error: raft.ErrRaftShutdown}
	}
}

// Close stops the Gate. Requests that raft has not taken get no response.
func (g *Gate) Close() { g.close() }

// Wait waits until a closed Gate no longer calls its host.
func (g *Gate) Wait() { g.running.Wait() }

func (g *Gate) send(to chan<- raft.RPC, rpc raft.RPC) (sent bool) {
	select {
	case to <- rpc:
		return true
	case <-g.closed:
		return false
	}
}

// heartbeat passes on a heartbeat. It does not wait for Host.Admit, which may read the disk.
func (g *Gate) heartbeat(rpc raft.RPC) {
	select {
	case g.toRaft <- rpc:
	case g.heartbeats <- rpc:
	case <-g.closed:
	}
}

func (g *Gate) run(requests <-chan raft.RPC) {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-requests:
		case rpc = <-g.delivered:
		case <-g.closed:
			return
		}
		if g.host.Admit(&rpc) {
			g.deliver(rpc)
		}
	}
}

// deliver passes a request to the main loop, and handles heartbeats while the loop writes it.
func (g *Gate) deliver(rpc raft.RPC) {
	term, writes := writesInTerm(rpc)
	if !writes {
		g.send(g.toRaft, rpc)
		return
	}
	caller := rpc.RespChan
	response := make(chan raft.RPCResponse) // unbuffered: it holds the main loop
	rpc.RespChan = response
	if !g.send(g.toRaft, rpc) {
		return
	}
	for {
		select {
		case r := <-response:
			caller <- r
			return
		case beat := <-g.heartbeats:
			if !g.tryFastPath(beat, term) {
				caller <- <-response
				g.send(g.toRaft, beat)
				return
			}
		}
	}
}

// tryFastPath handles a heartbeat outside the main loop if that changes neither term nor state, and
// reports whether it did.
func (g *Gate) tryFastPath(beat raft.RPC, term uint64) bool {
	g.mu.Lock()
	handle := g.fastPath
	g.mu.Unlock()
	q, ok := beat.Command.(*raft.AppendEntriesRequest)
	if !ok || handle == nil || q.Term > term || !g.host.Follows(term) {
		return false
	}
	handle(beat)
	return true
}

// writesInTerm returns the term of a request, and whether it can make raft wait for the disk. A
// commit index can, since the queue of the state machine may be full.
func writesInTerm(rpc raft.RPC) (term uint64, writes bool) {
	switch q := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		return q.Term, len(q.Entries) > 0 || q.LeaderCommitIndex > 0
	case *raft.InstallSnapshotRequest:
		return q.Term, true
	}
	return 0, false
}
