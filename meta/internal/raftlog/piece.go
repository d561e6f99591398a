package raftlog

import (
	"bytes"
	"errors"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
)

// A request that is large for its link travels in pieces, each of which is acknowledged before the
// next is sent. As one message, it would do harm in three ways:
//
//   - It fills the queue before a slow link, where heartbeats then wait until there is an election.
//   - Raft's decoder copies all that it has of an entry after each 256 KiB, which adds up to
//     128 GiB for the largest.
//   - It starts over after each broken connection or timeout.
//
// A piece is a heartbeat that has pieceMark and the piece in place of the leader's address, which
// raft also sends in the header and reads only there. The response has the member's progress in
// place of its ID.
//
// The leader's side is in piecesend.go, and the member's in piecereceive.go.
const (
	pieceMark = "|piece:"
	haveMark  = "|have:" // followed by the bytes of the body that have arrived
	doneMark  = "|done"  // the response is raft's to the whole request
)

// bodyID identifies the body of a request, which is its encoded entries. A leader never changes an
// entry during its term.
type bodyID struct {
	term        uint64 // the leader's
	first, last uint64 // indexes
	size        uint64 // bytes
}

// piece is a part of a body. One without data asks for the member's progress.
type piece struct {
	body             bodyID
	prevTerm, commit uint64 // the request's PrevLogTerm and LeaderCommitIndex
	offset           uint64
	sum              uint32 // CRC32C of the body before offset
	data             []byte
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendHead encodes all of a piece but its data, which follows.
func (p *piece) appendHead(b []byte) []byte {
	b = append(b, pieceMark...)
	for _, n := range [...]uint64{p.body.first, p.body.last, p.body.size, p.prevTerm, p.commit, p.offset} {
		b = fs.AppendUint(b, n)
	}
	return fs.AppendUint(b, p.sum)
}

// pieceIn returns the piece that a heartbeat carries, if any.
func pieceIn(req *raft.AppendEntriesRequest) (p piece, ok bool) {
	//lint:ignore SA1019 Raft no longer reads this field, which is why it can carry a piece.
	b, ok := bytes.CutPrefix(req.Leader, []byte(pieceMark))
	if !ok {
		return p, false
	}
	d := fs.Decoder{B: b}
	p = piece{
		body:     bodyID{term: req.Term, first: d.Uint(), last: d.Uint(), size: d.Uint()},
		prevTerm: d.Uint(), commit: d.Uint(), offset: d.Uint(), sum: d.Uint32(),
	}
	p.data = d.B
	return p, d.Err == nil
}

// entryHead encodes all of an entry but its data, of which size bytes follow in the body.
func entryHead(e *raft.Log, size int) []byte {
	var at int64
	if !e.AppendedAt.IsZero() {
		at = e.AppendedAt.UnixNano()
	}
	b := fs.AppendUint(nil, e.Term)
	b = fs.AppendUint(b, e.Type)
	b = fs.AppendInt(b, at)
	b = fs.AppendBytes(b, e.Extensions)
	return fs.AppendUint(b, uint(size))
}

// decodeBody returns the entries in a body.
func decodeBody(id bodyID, body []byte) (entries []*raft.Log, _ error) {
	d := fs.Decoder{B: body}
	index := id.first
	for ; len(d.B) > 0 && d.Err == nil && len(entries) < maxAppend; index++ {
		e := &raft.Log{Index: index, Term: d.Uint(), Type: raft.LogType(d.Uint())}
		if at := d.Int(); at != 0 {
			e.AppendedAt = time.Unix(0, at)
		}
		e.Extensions = bytes.Clone(d.Bytes())
		e.Data = d.Bytes()
		if len(e.Data) < len(body)/2 { // or the log's cache of small entries would retain the body
			e.Data = bytes.Clone(e.Data)
		}
		entries = append(entries, e)
	}
	if d.Err != nil || len(d.B) > 0 || index != id.last+1 {
		return nil, errors.New("the pieces of a request do not hold the entries that they name")
	}
	return entries, nil
}
