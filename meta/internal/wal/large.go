package wal

import (
	"hash/crc32"
	"io"

	"github.com/hashicorp/raft"
)

// This file reads and writes entries that are too large to be copied, or to be waited for in one
// system call.

// syncStep is how many bytes of a large write are synced at a time.
const syncStep = 4 << 20

// writeInSteps writes records at the end of a segment, straight from the entries' memory. It syncs
// after each syncStep, so that Options.Progress can tell a slow disk from one that hangs.
func (l *Log) writeInSteps(s *segment, logs []*raft.Log, synced bool) error {
	var parts [][]byte
	for i, e := range logs {
		head := appendHeader(nil, crcSeed(s.number), e, i == 0 && synced)
		parts = append(parts, head, e.Data, appendTail(nil, e))
	}

	off, nextSync := s.end, s.end+syncStep
	for _, part := range parts {
		for len(part) > 0 {
			n, err := s.f.WriteAt(part[:min(int64(len(part)), nextSync-off)], off)
			if err != nil {
				return err
			}
			part = part[n:]
			off += int64(n)
			if off < nextSync {
				continue
			}
			if err := l.syncFile(s); err != nil {
				return err
			}
			if l.o.Progress != nil {
				l.o.Progress.Advance()
			}
			nextSync += syncStep
		}
	}
	s.zeroed = max(s.zeroed, off)
	return nil
}

// Peek is GetLog, except that it returns at most limit bytes of the entry's data, which may then be
// unverified. size is the length of all its data.
func (l *Log) Peek(index uint64, limit int, log *raft.Log) (size int, err error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	s, err := l.segmentOfLocked(index)
	if err != nil {
		return 0, err
	}

	off, end := s.span(index)
	switch cached := &l.cache[index%cachedEntries]; {
	case cached.Index == index:
		*log = *cached
	case end-off <= recordHeaderSize+int64(limit):
		err = s.read(index, log)
	default:
		h, err := s.readStart(index, limit, log)
		return int(h.dataLen), err
	}
	size = len(log.Data)
	log.Data = log.Data[:min(size, limit)]
	return size, err
}

// readStart reads an entry with at most limit bytes of its data.
func (s *segment) readStart(index uint64, limit int, log *raft.Log) (header, error) {
	off, _ := s.span(index)
	b := make([]byte, recordHeaderSize+limit)
	if err := s.readAt(b, off); err != nil {
		return header{}, err
	}
	h, ok := parseHeader(b, crcSeed(s.number))
	if !ok || h.index != index {
		return h, s.corrupt(index)
	}
	if int(h.dataLen) <= limit {
		return h, s.read(index, log)
	}

	*log = h.entry()
	log.Data = b[recordHeaderSize:]
	if h.extLen == 0 {
		return h, nil
	}
	log.Extensions = make([]byte, h.extLen)
	return h, s.readAt(log.Extensions, off+recordHeaderSize+int64(h.dataLen))
}

// OpenData is GetLog, except that it returns a reader in place of the entry's data. The reader
// withholds the last bytes unless the entry passes its checksum. It fails if the entry is deleted.
func (l *Log) OpenData(index uint64, log *raft.Log) (io.Reader, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	s, err := l.segmentOfLocked(index)
	if err != nil {
		return nil, err
	}
	h, err := s.readStart(index, 0, log)
	if err != nil {
		return nil, err
	}
	return &dataReader{l: l, h: h, extensions: log.Extensions, sum: h.seed}, nil
}

// dataReader reads the data of an entry. It holds no lock between two reads.
type dataReader struct {
	l          *Log
	h          header
	extensions []byte
	done       int    // bytes read
	sum        uint32 // their checksum
}

// Read implements io.Reader.
func (r *dataReader) Read(p []byte) (int, error) {
	left := int(r.h.dataLen) - r.done
	if left == 0 {
		return 0, io.EOF
	}
	p = p[:min(len(p), left)]

	r.l.mu.RLock()
	defer r.l.mu.RUnlock()
	s, err := r.l.segmentOfLocked(r.h.index)
	if err != nil {
		return 0, err
	}
	off, _ := s.span(r.h.index)
	if err := s.readAt(p, off+recordHeaderSize+int64(r.done)); err != nil {
		return 0, err
	}

	sum := crc32.Update(r.sum, castagnoli, p)
	if len(p) == left && crc32.Update(sum, castagnoli, r.extensions) != r.h.dataCRC {
		return 0, s.corrupt(r.h.index)
	}
	r.sum = sum
	r.done += len(p)
	return len(p), nil
}

// Size returns the bytes that the entries from first to last take, as far as they are in the log.
func (l *Log) Size(first, last uint64) (bytes int64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, s := range l.segs {
		if from, to := max(first, s.first), min(last, s.last()); from <= to {
			start, _ := s.span(from)
			_, end := s.span(to)
			bytes += end - start
		}
	}
	return bytes
}
