package raftlog

import (
	"bytes"
	"hash/crc32"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
)

// TestRequestIsLimitedInBytes sends stubs to a member that takes pieces.
func TestRequestIsLimitedInBytes(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		m := wire.NewMemory()
		a, b := plainTransport(t, m, "a"), plainTransport(t, m, "b")
		received := acceptOneRequest(b)

		header := raft.RPCHeader{ID: []byte("a"), Addr: []byte("a")}
		req := raft.AppendEntriesRequest{RPCHeader: header, Term: 3, PrevLogEntry: 9, PrevLogTerm: 1, LeaderCommitIndex: 12}
		want := req
		for i, size := range []int{1000, 100_000, maxBatchBytes / 3} {
			e := raft.Log{Index: uint64(10 + i), Term: 2, Data: bytes.Repeat([]byte("abc"), size), Extensions: []byte{7}}
			if err := a.wal.StoreLog(&e); err != nil {
				t.Fatal(err)
			}
			stub := e
			makeStub(&stub, len(e.Data))
			req.Entries = append(req.Entries, &stub)
			want.Entries = append(want.Entries, &e)
		}
		want.Entries = want.Entries[:2]
		want.LeaderCommitIndex = 11

		var resp raft.AppendEntriesResponse
		if err := a.AppendEntries("b", "b", &req, &resp); err != nil || !resp.Success || len(req.Entries) != 2 {
			t.Fatalf("raft learns that %d entries were sent: %+v, %v", len(req.Entries), resp, err)
		}
		if got := <-received; !reflect.DeepEqual(got, &want) {
			t.Errorf("another request has arrived, with %d entries and the commit index %d",
				len(got.Entries), got.LeaderCommitIndex)
		}
	})
}

// acceptOneRequest plays raft behind a transport.
func acceptOneRequest(t *transport) <-chan *raft.AppendEntriesRequest {
	received := make(chan *raft.AppendEntriesRequest, 1)
	accept := func(rpc raft.RPC) { rpc.Respond(&raft.AppendEntriesResponse{Term: 3, Success: true}, nil) }
	t.pace = func() time.Duration { return 0 }
	t.assembler.deliver = func(req *raft.AppendEntriesRequest) raft.RPCResponse {
		received <- req
		return raft.RPCResponse{Response: &raft.AppendEntriesResponse{Term: 3, Success: true}}
	}
	t.SetHeartbeatHandler(accept)
	return received
}

func TestAssemblerChecksPieces(t *testing.T) {
	body := append(entryHead(&raft.Log{Term: 2}, 4), "data"...)
	id := bodyID{term: 2, first: 5, last: 5, size: uint64(len(body))}
	first := piece{body: id, data: body[:6]}
	second := piece{body: id, offset: 6, sum: crc32.Checksum(body[:6], castagnoli), data: body[6:]}
	for name, c := range map[string]struct {
		pieces []piece
		stored bool
	}{
		"each sent twice":       {[]piece{first, first, second, second}, true},
		"after a lost response": {[]piece{first, second, first}, true},
		"after a restart":       {[]piece{second}, false},
		"another beginning":     {[]piece{{body: id, data: append(body[:5:5], 'x')}, second}, false},
		"beyond the end":        {[]piece{{body: id, data: bytes.Repeat(body, 2)}}, false},
		"a missing entry":       {[]piece{{body: bodyID{2, 5, 6, id.size}, data: body}}, false},
		"too large":             {[]piece{{body: bodyID{2, 5, 5, 1 << 40}}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				stored := ""
				a := assembler{deliver: func(req *raft.AppendEntriesRequest) raft.RPCResponse {
					stored += string(req.Entries[0].Data)
					return raft.RPCResponse{Response: &raft.AppendEntriesResponse{Success: true}}
				}}
				var last raft.RPCResponse
				for _, p := range c.pieces {
					last = a.receive(p, raft.RPCHeader{}, &raft.AppendEntriesResponse{})
				}
				if (stored == "data") != c.stored || (last.Error == nil) != c.stored {
					t.Errorf("stored %q: %v", stored, last.Error)
				}
			})
		})
	}
}
