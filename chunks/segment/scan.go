package segment

import (
	"encoding/binary"
	"io"

	"github.com/wakefs/wakefs/fs/disk"
)

// scanWindow is how much of a segment is read at a time to find headers.
const scanWindow = 256 << 10

// scanner finds the records of a segment.
type scanner struct {
	f      disk.File
	size   int64
	gen    uint64
	anyGen bool // the generation is unknown: take it from the first record

	buf []byte // the window
	at  int64  // file offset of buf
}

// scan calls visit with the header of each record from off on, in order. After a corrupt header it
// resynchronizes at the next valid one. It returns the end of the last record and the number of
// bytes skipped between records. It stops if visit returns an error.
func (s *scanner) scan(off int64, visit func(off int64, h header) error) (end, gaps int64, err error) {
	end = off
	for off+headerLen <= s.size {
		b := s.peek(off)
		if len(b) < headerLen {
			break
		}
		h, ok := s.header(b)
		if !ok || off+recordLen(h.length) > s.size {
			off += align
			continue
		}
		if s.anyGen {
			s.gen, s.anyGen = h.gen, false
		}
		gaps += off - end
		if err := visit(off, h); err != nil {
			return end, gaps, err
		}
		off += recordLen(h.length)
		end = off
	}
	return end, gaps, nil
}

func (s *scanner) header(b []byte) (header, bool) {
	if binary.LittleEndian.Uint32(b) != recordMagic {
		return header{}, false
	}
	h, ok := decodeHeader(b)
	return h, ok && (s.anyGen || h.gen == s.gen)
}

// peek returns the bytes at off: at least headerLen, unless the file ends first.
func (s *scanner) peek(off int64) []byte {
	if off >= s.at && off+headerLen <= s.at+int64(len(s.buf)) {
		return s.buf[off-s.at:]
	}
	if cap(s.buf) == 0 {
		s.buf = make([]byte, scanWindow)
	}
	s.buf = s.buf[:cap(s.buf)]
	n, err := s.f.ReadAt(s.buf, off)
	if err != nil && err != io.EOF {
		// Treat an unreadable window as zeros: its records are lost, but later ones are not.
		n = int(min(int64(len(s.buf)), s.size-off))
		clear(s.buf[:n])
	}
	s.at, s.buf = off, s.buf[:n]
	return s.buf
}
