package raftlog

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/chunks/conscience"
)

// Condition says whether a member can do its work. Its values travel between members.
type Condition string

// The conditions. Only a Fit member is chosen as a successor.
const (
	Fit        Condition = "ok"
	LowOnSpace Condition = "full"       // it writes its log, but its disk is full or nearly so
	Unwritable Condition = "unwritable" // it has no space for its log, and resumes when it has
	Diverged   Condition = "diverged"   // see resync.go
	Stalled    Condition = "stalled"    // see Log.applyFailed
	Stopped    Condition = "stopped"    // it has halted until it is reopened
)

// Condition returns this member's condition. The error says why it does not follow the log; it is
// nil for Fit and LowOnSpace.
func (l *Log) Condition() (Condition, error) {
	if err := l.host.Stopped(); err != nil {
		return Stopped, err
	}
	if err := l.stalled.Load(); err != nil {
		return Stalled, *err
	}
	switch {
	case l.refusedAt.Load() != nil:
		return Unwritable, errUnwritable
	case l.diverged.Load():
		return Diverged, errDiverged
	case l.nearlyFull.Load():
		return LowOnSpace, nil
	}
	return Fit, nil
}

// A member that is not Fit tells the leader so in its responses to heartbeats. It puts
// conditionMark and its condition in place of its address, which raft does not read in a response.
const conditionMark = "condition:"

// SetHeartbeatHandler implements raft.Transport. It adds this member's condition and memory to the
// responses, and takes the pieces of large requests.
func (t *transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.Transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		mark := t.mark()
		caller, response := rpc.RespChan, make(chan raft.RPCResponse, 1)
		rpc.RespChan = response
		handle(rpc)
		select {
		case r := <-response:
			req := rpc.Command.(*raft.AppendEntriesRequest)
			resp, ok := r.Response.(*raft.AppendEntriesResponse)
			if p, isPiece := pieceIn(req); ok && isPiece && resp.Success {
				r = t.assembler.receive(p, req.RPCHeader, resp)
			} else if ok {
				resp.ID = fmt.Append(nil, memoryMark, t.txMemory)
				if mark != "" {
					resp.Addr = []byte(mark)
				}
			}
			caller <- r
		case <-t.halted:
		}
	})
}

// mark returns what this member puts in place of its address, or "".
func (t *transport) mark() string {
	if c, _ := t.condition(); c != Fit {
		return conditionMark + string(c)
	}
	if pace := t.pace(); pace > 0 {
		return paceMark + pace.String()
	}
	return ""
}

// isHeartbeat reports whether raft's transport passes a request to the heartbeat handler.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// noteHeartbeat records what the response to a heartbeat says about a member. commit is the commit
// index when the heartbeat was sent.
func (f *follower) noteHeartbeat(resp *raft.AppendEntriesResponse, commit uint64, now time.Time) {
	f.condition = Fit
	if c, ok := strings.CutPrefix(string(resp.Addr), conditionMark); ok {
		f.condition = Condition(c)
	}
	f.txMemory = memoryIn(resp)
	f.pace = 0
	if text, ok := strings.CutPrefix(string(resp.Addr), paceMark); ok {
		f.pace, _ = time.ParseDuration(text) // 0 after an error
	}
	if f.condition != Unwritable {
		f.lastWritable = now
	}
	f.commit = commit
}

// isNear reports whether one request would bring a member up to an index.
func (l *Log) isNear(f *follower, index uint64) bool {
	return f.lastIndex+maxAppend >= index && l.wal.Size(f.lastIndex+1, index) <= maxBatchBytes
}

// fitSuccessor returns a voter that can take over from this leader at once and is Fit: the one with
// the fastest disk, as far as that is known.
func (l *Log) fitSuccessor() (best raft.Server, found bool) {
	var fastest time.Duration
	for _, s := range l.raft.GetConfiguration().Configuration().Servers {
		f, _ := l.transport.follower(s.ID)
		fit := s.Suffrage == raft.Voter && f.condition == Fit && l.isNear(&f, f.commit) && l.responsive(s.ID)
		if pace := cmp.Or(f.pace, conscience.SlowFloor); fit && (!found || pace < fastest) {
			best, fastest, found = s, pace, true
		}
	}
	return best, found
}
