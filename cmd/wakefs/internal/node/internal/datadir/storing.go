package datadir

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/wakefs/wakefs/fs"
)

// The file "storing" lists the stripes that the node's process has begun to store last. If that is
// killed, its successor deletes the uncommitted ones at once, which would otherwise take space for
// a day. The file is never synced, and may be missing. It has a header, and then a ring of records:
//
//	header   the kernel's boot ID, and the file's device and inode, as text padded with zeros
//	record   session (8 bytes), stripe (8), CRC-32 of those (4); little-endian
//
// Deleting the stripes of a process that still runs would lose data. The lock on the data directory
// proves the death of a process only on the same kernel and in the same directory, not in a copy or
// a cloned machine. The records are therefore ignored unless the header matches.
const (
	storingFile    = "storing"
	storingHeader  = 128
	storingRecord  = 20
	storingRecords = 256
)

// Storing writes that file. It is safe for concurrent use.
type Storing struct {
	f     *os.File
	count atomic.Uint64
}

// Abandoned is what a previous process was storing.
type Abandoned struct {
	Sessions []fs.SessionID
	Stripes  []fs.StripeID
}

// OpenStoring returns what the previous process has recorded in a data directory, which the caller
// has locked, and starts the file anew.
func OpenStoring(data string) (*Storing, Abandoned, error) {
	f, err := os.OpenFile(filepath.Join(data, storingFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, Abandoned{}, err
	}
	old, fresh := make([]byte, storingHeader+storingRecords*storingRecord), []byte(nil)
	_, err = io.ReadFull(f, old)
	if err == nil || err == io.EOF || err == io.ErrUnexpectedEOF {
		fresh, err = emptyStoring(f, len(old))
	}
	if err == nil {
		_, err = f.WriteAt(fresh, 0)
	}
	if err != nil {
		return nil, Abandoned{}, errors.Join(err, f.Close())
	}
	var left Abandoned
	if bytes.Equal(old[:storingHeader], fresh[:storingHeader]) {
		left = parseStoring(old[storingHeader:])
	}
	return &Storing{f: f}, left, nil
}

// emptyStoring returns the content of f without records.
func emptyStoring(f *os.File, size int) ([]byte, error) {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	st := info.Sys().(*syscall.Stat_t)
	b := make([]byte, size)
	copy(b[:storingHeader], fmt.Sprintf("%s%d %d\n", boot, st.Dev, st.Ino))
	return b, nil
}

func parseStoring(records []byte) (a Abandoned) {
	le := binary.LittleEndian
	for r := range slices.Chunk(records, storingRecord) {
		if crc32.ChecksumIEEE(r[:16]) == le.Uint32(r[16:]) {
			a.Sessions = append(a.Sessions, fs.SessionID(le.Uint64(r)))
			a.Stripes = append(a.Stripes, fs.StripeID(le.Uint64(r[8:])))
		}
	}
	slices.Sort(a.Sessions)
	a.Sessions = slices.Compact(a.Sessions)
	return a
}

// Add records a stripe.
func (s *Storing) Add(session fs.SessionID, stripe fs.StripeID) {
	le := binary.LittleEndian
	r := le.AppendUint64(le.AppendUint64(make([]byte, 0, storingRecord), uint64(session)), uint64(stripe))
	r = le.AppendUint32(r, crc32.ChecksumIEEE(r))
	at := storingHeader + int64(s.count.Add(1)%storingRecords)*storingRecord
	_, _ = s.f.WriteAt(r, at) // without the record, the daily sweep finds the stripe
}

// Close closes the file.
func (s *Storing) Close() error { return s.f.Close() }
