package wal

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

// A record holds one log entry. It is aligned to 8 bytes within its segment, and its integers are
// little-endian:
//
//	 0  CRC32C of bytes 4 to 48, seeded with the segment number (4 bytes)
//	 4  CRC32C of the data and the extensions, seeded likewise (4)
//	 8  length of the data (4)
//	12  length of the extensions (4)
//	16  index (8)
//	24  term (8)
//	32  append time, in ns since the Unix epoch (8)
//	40  entry type (1)
//	41  flags (1); 1: first record of a write, and all earlier records were durable
//	42  zero (6)
//	48  data, extensions, zero padding to a multiple of 8
//
// The last record is followed by zeros or the end of the file. The checksums are seeded with the
// segment number because files are recycled: records from a file's previous use must not verify.
const (
	recordHeaderSize = 48
	firstFlag        = 1
)

// MaxRecord is the maximum length of the data and of the extensions, in bytes. A greater length
// indicates corruption.
const MaxRecord = 256 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// header is a decoded record header.
type header struct {
	dataCRC         uint32
	dataLen, extLen uint32
	index, term     uint64
	at              int64
	kind            raft.LogType
	first           bool
	seed, stored    uint32
}

// size returns the record's length in its segment, including padding.
func (h *header) size() int64 {
	return (recordHeaderSize + int64(h.dataLen) + int64(h.extLen) + 7) &^ 7
}

// crcSeed returns the initial checksum value for the records of a segment.
func crcSeed(segment uint64) uint32 {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], segment)
	return crc32.Checksum(b[:], castagnoli)
}

// appendRecord encodes an entry.
func appendRecord(b []byte, seed uint32, l *raft.Log, first bool) []byte {
	return appendTail(append(appendHeader(b, seed, l, first), l.Data...), l)
}

// appendHeader encodes what precedes the data of an entry.
func appendHeader(b []byte, seed uint32, l *raft.Log, first bool) []byte {
	var h [recordHeaderSize]byte
	le := binary.LittleEndian
	sum := crc32.Update(seed, castagnoli, l.Data)
	le.PutUint32(h[4:], crc32.Update(sum, castagnoli, l.Extensions))
	le.PutUint32(h[8:], uint32(len(l.Data)))
	le.PutUint32(h[12:], uint32(len(l.Extensions)))
	le.PutUint64(h[16:], l.Index)
	le.PutUint64(h[24:], l.Term)
	if !l.AppendedAt.IsZero() {
		le.PutUint64(h[32:], uint64(l.AppendedAt.UnixNano()))
	}
	h[40] = byte(l.Type)
	if first {
		h[41] = firstFlag
	}
	le.PutUint32(h[0:], crc32.Update(seed, castagnoli, h[4:]))
	return append(b, h[:]...)
}

// appendTail encodes what follows the data of an entry.
func appendTail(b []byte, l *raft.Log) []byte {
	b = append(b, l.Extensions...)
	for n := len(l.Data) + len(l.Extensions); n%8 != 0; n++ {
		b = append(b, 0)
	}
	return b
}

// parseHeader decodes a record header and reports whether it is valid.
func parseHeader(b []byte, seed uint32) (header, bool) {
	le := binary.LittleEndian
	h := header{
		stored: le.Uint32(b), dataCRC: le.Uint32(b[4:]), dataLen: le.Uint32(b[8:]), extLen: le.Uint32(b[12:]),
		index: le.Uint64(b[16:]), term: le.Uint64(b[24:]), at: int64(le.Uint64(b[32:])),
		kind: raft.LogType(b[40]), first: b[41]&firstFlag != 0, seed: seed,
	}
	if h.index == 0 || h.dataLen > MaxRecord || h.extLen > MaxRecord {
		return h, false
	}
	return h, crc32.Update(seed, castagnoli, b[4:recordHeaderSize]) == h.stored
}

// verify reports whether body, the data and extensions, matches its checksum.
func (h *header) verify(body []byte) bool {
	return crc32.Update(h.seed, castagnoli, body) == h.dataCRC
}

// fill sets l to the record's entry. l aliases body.
func (h *header) fill(body []byte, l *raft.Log) {
	*l = h.entry()
	if h.dataLen > 0 {
		l.Data = body[:h.dataLen:h.dataLen]
	}
	if h.extLen > 0 {
		l.Extensions = body[h.dataLen:]
	}
}

// entry returns the record's entry without its data and extensions.
func (h *header) entry() raft.Log {
	l := raft.Log{Index: h.index, Term: h.term, Type: h.kind}
	if h.at != 0 {
		l.AppendedAt = time.Unix(0, h.at)
	}
	return l
}
