package raftlog

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"
)

// Raft counts entries, and not bytes. It reads maxAppend of them for a request, queues 128 such
// batches for the state machine, and reads a whole entry to learn its term. But it never looks at
// the data of a command. So it gets a stub for all but the smallest, and the transport and the fsm
// read the data when they use it, maxBatchBytes at a time.

const (
	// maxUnstubbed is the most data that raft is given with a command, in bytes. Its queue for the
	// state machine thus holds at most 16 MiB.
	maxUnstubbed = 2 << 10
	// maxBatchBytes limits the data that is sent in one request, or applied in one batch. A larger
	// entry goes alone.
	maxBatchBytes = 4 << 20
)

// A stub has no data. Its extensions are stubMark and the size of the data.
const stubMark = "stub:"

func makeStub(e *raft.Log, size int) {
	e.Data = nil
	e.Extensions = binary.AppendUvarint([]byte(stubMark), uint64(size))
}

func isStub(e *raft.Log) bool {
	return len(e.Data) == 0 && bytes.HasPrefix(e.Extensions, []byte(stubMark))
}

// dataSize returns the bytes of data that an entry has, or that a stub stands for.
func dataSize(e *raft.Log) int {
	if !isStub(e) {
		return len(e.Data)
	}
	size, _ := binary.Uvarint(e.Extensions[len(stubMark):])
	return int(size)
}

// sizeOf returns the sum of dataSize.
func sizeOf(entries []*raft.Log) (bytes int) {
	for _, e := range entries {
		bytes += dataSize(e)
	}
	return bytes
}

// firstBatch returns the first entries that fit into maxBatchBytes, or else the first alone.
func firstBatch(entries []*raft.Log) []*raft.Log {
	size := 0
	for i, e := range entries {
		size += dataSize(e)
		if i > 0 && size > maxBatchBytes {
			return entries[:i]
		}
	}
	return entries
}

// load returns the entry that e stands for, which is e itself unless it is a stub.
func load(from raft.LogStore, e *raft.Log) (*raft.Log, error) {
	if !isStub(e) {
		return e, nil
	}
	whole := new(raft.Log)
	if err := from.GetLog(e.Index, whole); err != nil {
		return nil, err
	}
	return whole, checkStub(e, whole)
}

// checkStub returns an error if the log no longer has the entry of a stub, but another one.
func checkStub(stub, found *raft.Log) error {
	if found.Term != stub.Term {
		return fmt.Errorf("a later leader has replaced entry %d", stub.Index)
	}
	return nil
}
