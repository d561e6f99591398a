package wal

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// Salvage reads the entries after the given index from a log that Open rejects as corrupt. A caller
// that has the state up to that index can continue with them. It returns KindCorrupt if one of them
// is lost.
func Salvage(fsys disk.FS, after uint64) ([]*raft.Log, error) {
	list, err := fsys.ReadDir(".")
	if err != nil {
		return nil, err
	}
	var out []*raft.Log
	for _, e := range list {
		var number uint64
		if _, err := fmt.Sscanf(e.Name, "%016x.wal", &number); err != nil || !strings.HasSuffix(e.Name, ".wal") {
			continue
		}
		f, err := disk.Open(fsys, e.Name)
		if err != nil {
			return nil, err
		}
		b := make([]byte, e.Size)
		n, err := f.ReadAt(b, 0)
		if err = errors.Join(ignoreEOF(err), f.Close()); err != nil {
			return nil, err
		}
		out = validRecords(out, b[:n], crcSeed(number), after)
	}
	for i, l := range out {
		if want := after + 1 + uint64(i); l.Index != want {
			return nil, fs.Errorf("salvage log", fs.KindCorrupt, "", "entry %d is lost, and no raft snapshot covers it",
				want)
		}
	}
	return out, nil
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// validRecords appends the records of a segment that pass their checksums and have an index greater
// than after.
func validRecords(out []*raft.Log, b []byte, sum uint32, after uint64) []*raft.Log {
	for off := int64(0); off+recordHeaderSize <= int64(len(b)); {
		h, ok := recordAt(b, off, sum)
		if !ok {
			off += 8
			continue
		}
		if h.index > after {
			l := new(raft.Log)
			h.fill(append([]byte(nil), b[off+recordHeaderSize:][:h.dataLen+h.extLen]...), l)
			out = append(out, l)
		}
		off += h.size()
	}
	return out
}
