package raftlog

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// Raft assumes that a member never forgets its term or its log, but a machine that is restored from
// an old image forgets both. Among several voters it cannot win an election, and catches up like
// any lagging follower. A single voter elects itself, so it needs fencing: it first asks the other
// members how far they are (guardSoleVoter). If none is reachable then, they detect later that its
// entries conflict with theirs (checkHistory).

// RollbackError reports that a single voter's directory is older than what it has sent to other
// members.
type RollbackError struct {
	Peer       string // address of the node that is ahead
	Own, Peers uint64 // the last index of this node, and of Peer
}

func (e *RollbackError) Error() string {
	return fmt.Sprintf("this node's metadata is older than the copy at %s (entry %d here, %d there)",
		e.Peer, e.Own, e.Peers)
}

// ForkError stops a member whose log contradicts the leader's. Its directory is left unchanged.
type ForkError struct {
	Leader string // the leader's address
	Index  uint64 // the first entry that was seen to differ
}

func (e *ForkError) Error() string {
	return fmt.Sprintf("the leader at %s has lost metadata that this node has (from entry %d on)",
		e.Leader, e.Index)
}

// commitMark returns the extensions of a new entry: an index that the leader knows to be committed.
// Raft keeps its commit index only in memory, and the store's applied index falls back in a crash.
// Entries of release 0.4.0 and earlier have no mark.
func commitMark(committed uint64) []byte { return binary.AppendUvarint(nil, committed) }

// isCommitted reports whether an entry of this member's log, which ends at last, is known to be
// committed.
func (l *Log) isCommitted(index, last uint64) bool {
	if index <= l.host.Applied() {
		return true
	}
	for later := last; later > index; later-- {
		var e raft.Log
		if l.wal.GetLog(later, &e) != nil {
			continue
		}
		if committed, _ := binary.Uvarint(e.Extensions); committed >= index {
			return true
		}
	}
	return false
}

// newestConfiguration returns the configuration with which raft will start: the last one in the
// log, or else that of the newest snapshot.
func (l *Log) newestConfiguration(inSnapshot raft.Configuration) raft.Configuration {
	last, _ := l.wal.LastIndex() // raft will hit the same error
	for index := last; index > l.snaps.LastIndex(); index-- {
		var e raft.Log
		if l.wal.GetLog(index, &e) != nil {
			break // likewise
		}
		if e.Type == raft.LogConfiguration {
			return raft.DecodeConfiguration(e.Data)
		}
	}
	return inSnapshot
}

// maxTermJump limits how many terms guardSoleVoter skips.
const maxTermJump = 1 << 20

// guardSoleVoter refuses to start if another member has entries that this log lacks. Otherwise it
// skips a random number of terms: if the directory was rolled back after all, the next term may
// have been used, and the members would mistake this node's new entries for ones that they have.
func (l *Log) guardSoleVoter() error {
	own, err := l.lastIndex()
	if err != nil {
		return err
	}
	if l.cfg.Furthest != nil {
		if index, addr := l.cfg.Furthest(); index > own {
			return &RollbackError{Peer: addr, Own: own, Peers: index}
		}
	}
	if hadMembers, err := l.dir.HadMembers(); !hadMembers || err != nil {
		return err
	}
	term, err := l.storedTerm()
	if err != nil {
		return err
	}
	var random [8]byte
	if _, err := io.ReadFull(l.cfg.Random, random[:]); err != nil {
		return err
	}
	return l.stable.SetUint64(termKey, term+binary.BigEndian.Uint64(random[:])%maxTermJump)
}
