package raftlog

import (
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
)

// A member tells the leader its Config.TxMemory in its responses to heartbeats. It puts memoryMark
// and the bytes in place of its ID, which raft does not read in a response.
const memoryMark = "memory:"

// memoryIn returns the bytes that the response to a heartbeat states, or 0.
func memoryIn(resp *raft.AppendEntriesResponse) int64 {
	text, marked := strings.CutPrefix(string(resp.ID), memoryMark)
	bytes, err := strconv.ParseInt(text, 10, 64)
	if !marked || err != nil {
		return 0
	}
	return bytes
}

// LeastTxMemory returns the lowest Config.TxMemory that another member has stated to this leader,
// or 0 if none has. A member that is unreachable still counts, since it gets the log on its return.
func (l *Log) LeastTxMemory() (least int64) {
	if l.SoleMember() {
		return 0
	}
	for _, s := range l.raft.GetConfiguration().Configuration().Servers {
		if f, _ := l.transport.follower(s.ID); f.txMemory > 0 && (least == 0 || f.txMemory < least) {
			least = f.txMemory
		}
	}
	return least
}
