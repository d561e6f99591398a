package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/meta/internal/raftgate"
)

// gatedTransport is the transport that raft is given. Requests from other members pass the gate.
type gatedTransport struct {
	*transport
	gate *raftgate.Gate
}

// Consumer implements raft.Transport.
func (g gatedTransport) Consumer() <-chan raft.RPC { return g.gate.Consumer() }

// SetHeartbeatHandler implements raft.Transport.
func (g gatedTransport) SetHeartbeatHandler(f func(raft.RPC)) { g.gate.SetHeartbeatHandler(f) }

// admission checks a leader's requests before raft acts on them. It implements raftgate.Host.
type admission struct {
	l *Log
	// acceptEntriesUntil is until when a diverged member accepts entries although it needs a
	// snapshot.
	acceptEntriesUntil time.Time
}

// Follows implements raftgate.Host.
func (a *admission) Follows(term uint64) bool {
	r := a.l.transport.raft.Load()
	return r != nil && r.CurrentTerm() == term && r.State() == raft.Follower
}

// Admit implements raftgate.Host. Requests of former leaders are left to raft, which refuses them.
func (a *admission) Admit(rpc *raft.RPC) bool {
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		return req.Term < a.l.term.Load() || a.admitEntries(rpc, req)
	case *raft.InstallSnapshotRequest:
		return req.Term < a.l.term.Load() || a.admitSnapshot(rpc, req)
	}
	return true
}

func (a *admission) admitEntries(rpc *raft.RPC, req *raft.AppendEntriesRequest) bool {
	l := a.l
	if req.PrevLogEntry == 0 && len(req.Entries) == 0 {
		return true // a heartbeat
	}
	if err := l.checkHistory(req); err != nil {
		rpc.Respond(&raft.AppendEntriesResponse{}, err)
		go l.host.Fail(err)
		return false
	}
	if l.diverged.Load() && req.Term == l.term.Load() && !time.Now().Before(a.acceptEntriesUntil) {
		// Claim to have no log, so that the leader sends a snapshot.
		rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: raftHeader, Term: req.Term}, nil)
		return false
	}
	// A leader that missed the response to the first entries after a snapshot sends them again.
	// Raft looks for their predecessor only in the log, and would reject them forever.
	if req.PrevLogEntry == l.snaps.LastIndex() && l.hasEntry(req.PrevLogEntry, req.PrevLogTerm) {
		req.PrevLogEntry, req.PrevLogTerm = 0, 0
	}
	l.paceEntries(rpc, req.Entries)
	return true
}

// admitSnapshot withholds a snapshot from raft if this member has entries beyond it. Raft would
// drop those although it has acknowledged them, and panic when they are committed.
func (a *admission) admitSnapshot(rpc *raft.RPC, req *raft.InstallSnapshotRequest) bool {
	l := a.l
	last, err := l.lastIndex()
	if err == nil && last <= req.LastLogIndex {
		return true
	}
	has := l.hasEntry(req.LastLogIndex, req.LastLogTerm)
	if err == nil && !has {
		if l.snaps.LastIndex() <= req.LastLogIndex {
			return true // the rest of the log is from a deposed leader
		}
		err = fmt.Errorf("the snapshot ends at entry %d, and this node has a later one", req.LastLogIndex)
	}
	// The leader may need this member to commit the entries that the next snapshot must have.
	a.acceptEntriesUntil = time.Now().Add(l.cfg.Election)
	go func() {
		_, unread := io.Copy(io.Discard, rpc.Reader)
		response := &raft.InstallSnapshotResponse{RPCHeader: raftHeader, Term: req.Term, Success: has}
		rpc.Respond(response, errors.Join(err, unread))
	}()
	return false
}

var raftHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}

// IsEmpty reports whether the log has no entries.
func (l *Log) IsEmpty() bool { return l.wal.IsEmpty() }

// lastIndex returns the index of the last entry in the log or in a snapshot.
func (l *Log) lastIndex() (uint64, error) {
	last, err := l.wal.LastIndex()
	return max(last, l.snaps.LastIndex()), err
}

// hasEntry reports whether an entry is known to be in the log or to be the last of a snapshot.
func (l *Log) hasEntry(index, term uint64) bool {
	var e raft.Log
	if _, err := l.wal.Peek(index, 0, &e); err == nil {
		return e.Term == term
	}
	return l.snaps.Has(index, term)
}

// checkHistory compares a leader's entries with those that this member has at the same indexes.
// Raft guarantees that a leader has every committed entry, and that an index and a term identify an
// entry, but only as long as no member forgets what it has stored.
func (l *Log) checkHistory(req *raft.AppendEntriesRequest) error {
	last, err := l.wal.LastIndex()
	for _, theirs := range req.Entries {
		if err != nil || theirs.Index > last {
			break
		}
		var ours raft.Log
		if l.wal.GetLog(theirs.Index, &ours) != nil {
			continue // raft will hit the same error
		}
		fork := &ForkError{Leader: string(req.Addr), Index: theirs.Index}
		if ours.Term != theirs.Term { // raft would replace this entry and all later ones
			if l.isCommitted(theirs.Index, last) {
				return fork
			}
			return nil
		}
		if ours.Type != theirs.Type || !bytes.Equal(ours.Data, theirs.Data) {
			return fork
		}
	}
	return err
}
