package raftlog

import (
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/meta/internal/wal"
)

const (
	// maxBody is more than the bytes of the largest entry and its head.
	maxBody = wal.MaxRecord + 1<<20
	// abandonAfter is how long a member keeps an incomplete body of which no piece arrives.
	abandonAfter = 5 * time.Minute
)

// assembler puts the pieces of a request together, and passes it to raft. It holds one request at
// a time. See piece.go.
type assembler struct {
	// deliver passes a request to raft, and returns its response.
	deliver func(*raft.AppendEntriesRequest) raft.RPCResponse

	mu      sync.Mutex
	current *assembly // may be nil
}

// assembly is a request that is arriving, or has been passed to raft. assembler.mu guards it.
type assembly struct {
	id      bodyID
	body    []byte // nil once it is complete
	have    uint64 // bytes
	sum     uint32 // their CRC32C
	abandon *time.Timer

	storing  bool          // raft has it
	stored   chan struct{} // closed when response is set
	response raft.RPCResponse
}

// receive takes a piece from a heartbeat that raft has accepted with beat, and returns the response
// for the leader. It does so within maxResponseDelay, however slow the disk is.
func (a *assembler) receive(p piece, from raft.RPCHeader, beat *raft.AppendEntriesResponse) raft.RPCResponse {
	x, have, err := a.add(p, from)
	beat.ID = fmt.Append(nil, haveMark, have)
	if err != nil || have < p.body.size {
		return raft.RPCResponse{Response: beat, Error: err}
	}

	select {
	case <-x.stored:
	case <-time.After(maxResponseDelay):
		return raft.RPCResponse{Response: beat}
	}

	var outcome raft.AppendEntriesResponse
	if resp, ok := x.response.Response.(*raft.AppendEntriesResponse); ok {
		outcome = *resp
	}
	if !outcome.Success { // a success is kept, in case its response is lost
		a.forget(x)
	}
	outcome.ID = []byte(doneMark)
	return raft.RPCResponse{Response: &outcome, Error: x.response.Error}
}

// add appends a piece to its body if it is the next one, and returns how many bytes have arrived.
func (a *assembler) add(p piece, from raft.RPCHeader) (_ *assembly, have uint64, _ error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	x, err := a.assemblyLocked(p)
	if err != nil {
		return nil, 0, err
	}
	x.abandon.Reset(abandonAfter)
	if p.offset != x.have || len(p.data) == 0 {
		return x, x.have, nil
	}
	if p.sum != x.sum || uint64(len(p.data)) > x.id.size-x.have {
		a.forgetLocked()
		return nil, 0, errors.New("a piece of a request does not match the earlier ones")
	}

	x.have += uint64(copy(x.body[x.have:], p.data))
	x.sum = crc32.Update(x.sum, castagnoli, p.data)
	if x.have < x.id.size {
		return x, x.have, nil
	}

	entries, err := decodeBody(x.id, x.body)
	if err != nil {
		a.forgetLocked()
		return nil, 0, err
	}
	x.body = nil
	x.storing = true
	go a.store(x, &raft.AppendEntriesRequest{
		RPCHeader: from, Term: x.id.term, PrevLogEntry: x.id.first - 1, PrevLogTerm: p.prevTerm,
		Entries: entries, LeaderCommitIndex: p.commit,
	})
	return x, x.have, nil
}

// assemblyLocked returns the assembly to which a piece belongs. A first piece begins a new one.
func (a *assembler) assemblyLocked(p piece) (*assembly, error) {
	switch x := a.current; {
	case x != nil && x.id == p.body:
		return x, nil
	case x != nil && x.storing:
		return nil, errors.New("the member is still storing an earlier request")
	case p.offset > 0:
		return nil, errPiecesLost
	case p.body.size == 0 || p.body.size > maxBody:
		return nil, fmt.Errorf("a request has the invalid size of %d bytes", p.body.size)
	}

	a.forgetLocked()
	x := &assembly{id: p.body, body: make([]byte, p.body.size), stored: make(chan struct{})}
	x.abandon = time.AfterFunc(abandonAfter, func() { a.forget(x) })
	a.current = x
	return x, nil
}

var errPiecesLost = errors.New("the member no longer has the first pieces of the request")

func (a *assembler) store(x *assembly, req *raft.AppendEntriesRequest) {
	response := a.deliver(req)

	a.mu.Lock()
	defer a.mu.Unlock()
	x.response = response
	x.storing = false
	close(x.stored)
}

func (a *assembler) forget(x *assembly) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.current == x {
		a.forgetLocked()
	}
}

// reset frees what has arrived of a request whose leader will send no more of it.
func (a *assembler) reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.forgetLocked()
}

// forgetLocked drops the current assembly, unless raft has it.
func (a *assembler) forgetLocked() {
	if x := a.current; x != nil && !x.storing {
		x.abandon.Stop()
		x.body = nil
		a.current = nil
	}
}
