package raftlog

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// Two kinds of writes cannot be refused for lack of space: the entries that a follower is sent, and
// Txs that delete, although history copies the records that they delete. Either could take the room
// that the next compaction needs, and then nothing would ever be freed. So on a nearly full disk
// they take turns with the attempts to reclaim space.

// maxResponseDelay limits how long a follower holds back a response. The leader gives up on one
// after dialTimeout.
const maxResponseDelay = time.Second

// PaceCopies is called after a Tx has copied some bytes within the state. It may wait for an
// attempt to reclaim space, for at most maxReclaimWait.
func (l *Log) PaceCopies(ctx context.Context, bytes int) {
	if l.reclaimer.written.Load()+int64(bytes) >= l.spaceStep {
		l.checkSpace() // a single node's log does not have the copies, so countApplied misses them
	}
	if l.owesPass(bytes) {
		l.awaitPass(ctx, maxReclaimWait)
	}
}

// paceEntries may hold back the response to a leader's entries during an attempt to reclaim space.
// The leader sends only a few more meanwhile. Heartbeats and votes do not wait.
func (l *Log) paceEntries(rpc *raft.RPC, entries []*raft.Log) {
	if len(entries) == 0 || !l.owesPass(sizeOf(entries)) {
		return
	}
	leader, response := rpc.RespChan, make(chan raft.RPCResponse, 1)
	rpc.RespChan = response
	go func() {
		select {
		case r := <-response:
			l.awaitPass(l.ctx, maxResponseDelay)
			leader <- r // it has room for one
		case <-l.ctx.Done():
		}
	}()
}

// owesPass counts written bytes, and reports whether it is the reclaimer's turn.
func (l *Log) owesPass(bytes int) bool {
	if l.reclaimer.written.Add(int64(bytes)) < l.spaceStep {
		return false
	}
	if l.nearlyFull.Load() {
		return true
	}
	l.reclaimer.written.Store(0)
	return false
}

func (l *Log) awaitPass(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	done := make(chan struct{})
	select {
	case l.reclaimer.turns <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
		l.reclaimer.written.Store(0) // a long pass delays each step, and not each write
	}
}

// takeTurn serves a caller of awaitPass. One pass serves all that wait for it.
func (l *Log) takeTurn(ctx context.Context) {
	if l.reclaimer.written.Load() >= l.spaceStep {
		l.reclaimPass(ctx)
		l.reclaimer.written.Store(0)
	}
}
