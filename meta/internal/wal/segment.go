package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// A segment starts with a 32-byte header, whose integers are little-endian:
//
//	 0  magic "WKWL" (4 bytes)
//	 4  format (4)
//	 8  segment number, increasing (8)
//	16  index of the first record (8)
//	24  zero (4)
//	28  CRC32C of the preceding bytes (4)
const (
	segmentMagic      = "WKWL"
	segmentFormat     = 1
	segmentHeaderSize = 32
)

// segment is a file of consecutive entries.
type segment struct {
	f       disk.File
	name    string
	number  uint64
	first   uint64   // index of the first record
	offsets []uint32 // file offset of each record
	end     int64    // offset after the last record
	zeroed  int64    // end of the pre-zeroed blocks; writes below it change no file metadata
	// The file may have records beyond end, which must be removed before the log grows.
	untrimmed bool
}

func (s *segment) last() uint64 { return s.first + uint64(len(s.offsets)) - 1 }

func segmentName(number uint64) string { return fmt.Sprintf("%016x.wal", number) }

func encodeSegmentHeader(number, first uint64) []byte {
	b := make([]byte, segmentHeaderSize)
	copy(b, segmentMagic)
	le := binary.LittleEndian
	le.PutUint32(b[4:], segmentFormat)
	le.PutUint64(b[8:], number)
	le.PutUint64(b[16:], first)
	le.PutUint32(b[28:], crc32.Checksum(b[:28], castagnoli))
	return b
}

// errNoHeader means that a segment's header was never completely written.
var errNoHeader = errors.New("no segment header")

// openSegment reads a segment up to its last valid record. tail classifies what follows that
// record.
func openSegment(fsys disk.FS, name string) (s *segment, tail tail, err error) {
	f, err := fsys.OpenFile(name, disk.ReadWrite)
	if err != nil {
		return nil, tailClean, err
	}
	s = &segment{f: f, name: name}
	tail, err = s.scan()
	if err != nil {
		return nil, tail, errors.Join(err, f.Close())
	}
	return s, tail, nil
}

// tail classifies the bytes after the last valid record.
type tail uint8

const (
	tailClean   tail = iota // nothing
	tailTorn                // a torn write, interrupted by a crash
	tailCorrupt             // corruption: later writes are intact, so this one was complete
)

func (s *segment) scan() (tail, error) {
	info, err := s.f.Stat()
	if err != nil {
		return tailClean, err
	}
	b := make([]byte, info.Size)
	if n, err := s.f.ReadAt(b, 0); err != nil && !(errors.Is(err, io.EOF) && n == len(b)) {
		return tailClean, err
	}
	le := binary.LittleEndian
	if len(b) < segmentHeaderSize || string(b[:4]) != segmentMagic ||
		crc32.Checksum(b[:28], castagnoli) != le.Uint32(b[28:]) {
		return tailClean, s.explainMissingHeader(b)
	}
	if v := le.Uint32(b[4:]); v != segmentFormat {
		return tailClean, fs.Errorf("read log", fs.KindInvalid, s.name,
			"format %d, this version reads %d; use the version of wakefs that wrote it", v, segmentFormat)
	}
	s.number, s.first = le.Uint64(b[8:]), le.Uint64(b[16:])
	if s.name != segmentName(s.number) {
		return tailClean, s.explainMissingHeader(b) // the header of a recycled file's former use
	}
	s.zeroed = info.Size
	sum := crcSeed(s.number)
	s.end = segmentHeaderSize
	for {
		h, ok := recordAt(b, s.end, sum)
		if !ok || h.index != s.first+uint64(len(s.offsets)) {
			break
		}
		s.offsets = append(s.offsets, uint32(s.end))
		s.end += h.size()
	}
	return s.classifyTail(b, sum), nil
}

// explainMissingHeader tells a creation that a crash has interrupted from corruption. The header is
// durable before the first record is written, so any record of this segment proves the latter.
func (s *segment) explainMissingHeader(b []byte) error {
	var number uint64
	if _, err := fmt.Sscanf(s.name, "%016x.wal", &number); err != nil {
		return errNoHeader
	}
	sum := crcSeed(number)
	for off := int64(segmentHeaderSize); off < int64(len(b)); off += 8 {
		if h, ok := recordAt(b, off, sum); ok {
			return fs.Errorf("open log", fs.KindCorrupt, s.name, "the header is corrupt, but entry %d is intact", h.index)
		}
	}
	return errNoHeader
}

// recordAt decodes the record at off and reports whether it is valid.
func recordAt(b []byte, off int64, sum uint32) (header, bool) {
	if off+recordHeaderSize > int64(len(b)) {
		return header{}, false
	}
	h, ok := parseHeader(b[off:off+recordHeaderSize], sum)
	if !ok || off+h.size() > int64(len(b)) {
		return h, false
	}
	body := b[off+recordHeaderSize:][:int64(h.dataLen)+int64(h.extLen)]
	return h, h.verify(body)
}

// classifyTail distinguishes a torn write from corruption. A record with firstFlag was written when
// all earlier records were durable. If such a record follows, the unreadable bytes before it were
// once valid.
func (s *segment) classifyTail(b []byte, sum uint32) tail {
	t := tailClean
	next := s.first + uint64(len(s.offsets))
	for off := s.end; off+recordHeaderSize <= int64(len(b)); off += 8 {
		if binary.LittleEndian.Uint64(b[off:]) == 0 {
			continue
		}
		t = tailTorn
		if h, ok := parseHeader(b[off:off+recordHeaderSize], sum); ok && h.first && h.index > next {
			return tailCorrupt
		}
	}
	return t
}

// createSegment durably creates an empty segment. If spare is not empty, it recycles that file.
func createSegment(fsys disk.FS, spare string, number, first uint64) (*segment, error) {
	s := &segment{name: segmentName(number), number: number, first: first, end: segmentHeaderSize}
	var err error
	if spare != "" {
		if err := fsys.Rename(spare, s.name); err != nil {
			return nil, err
		}
		if s.f, err = fsys.OpenFile(s.name, disk.ReadWrite); err != nil {
			return nil, err
		}
		info, err := s.f.Stat()
		if err != nil {
			return nil, errors.Join(err, s.f.Close())
		}
		s.zeroed = info.Size
	} else if s.f, err = disk.NewFile(fsys, s.name); err != nil {
		return nil, err
	}
	if _, err = s.f.WriteAt(encodeSegmentHeader(number, first), 0); err == nil {
		err = s.f.Sync()
	}
	if err == nil {
		err = fsys.SyncDir(".")
	}
	if err != nil { // the previous segment may still grow beyond the index in this header
		return nil, errors.Join(err, s.f.Close(), fsys.Remove(s.name))
	}
	s.zeroed = max(s.zeroed, segmentHeaderSize)
	return s, nil
}

// prezero allocates blocks for n more bytes, rounded up to a multiple of step, by writing zeros.
// That makes later fsyncs cheap: they need not wait for the filesystem's journal.
func (s *segment) prezero(n, step int64) error {
	if s.end+n <= s.zeroed {
		return nil
	}
	to := (s.end + n + step - 1) / step * step
	if err := disk.WriteZeros(s.f, max(s.zeroed, s.end), to); err != nil {
		return err
	}
	s.zeroed = to
	return nil
}

// spareNumber returns the higher of the segment numbers in a spare's name and header. That number
// must not be reused, or the old header would be valid before the new one is written. Name and
// header differ if a crash undid the rename of a file whose new header had been written.
func spareNumber(fsys disk.FS, name string) (uint64, error) {
	var number uint64
	if _, err := fmt.Sscanf(name, "%016x.wal", &number); err != nil {
		return 0, fs.E("open log", fs.KindCorrupt, name, err)
	}
	f, err := disk.Open(fsys, name)
	if err != nil {
		return 0, err
	}
	b := make([]byte, segmentHeaderSize)
	if err := f.ReadV([][]byte{b}, 0); err == nil && string(b[:4]) == segmentMagic {
		number = max(number, binary.LittleEndian.Uint64(b[8:]))
	}
	return number, f.Close()
}

// cut forgets the records with an index of from or higher. They stay in the file until Log.trim.
func (s *segment) cut(from uint64) {
	if n := from - s.first; n < uint64(len(s.offsets)) {
		s.end = int64(s.offsets[n])
		s.offsets = s.offsets[:n]
	}
	s.untrimmed = true
}
