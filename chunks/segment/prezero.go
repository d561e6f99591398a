package segment

import (
	"io"

	"github.com/wakefs/wakefs/fs/disk"
)

// prezeroer pre-zeroes the space ahead of a run of small records. A write to preallocated but
// unwritten space makes each fdatasync wait twice: for the data, and for the journal commit that
// marks the extent as written. With zeros already there, one such commit serves many syncs.
//
// It never writes more zeros than the small records have bytes, so large records among them cost
// nothing extra.
//
// Measured gain: writing files of 48 KiB with fsync is 55 % faster on ext4 with a journal (step
// "medium" of make bench). Other file systems have not been measured.
type prezeroer struct {
	end    int64 // end of the zeroed range
	credit int64 // bytes of small records since zeros were last written
}

const (
	// smallRecord is the largest record for which writing twice is faster, in bytes.
	smallRecord = 64 << 10
	// The minimum and maximum number of bytes to zero at a time.
	minPrezero = 256 << 10
	maxPrezero = 1 << 20
)

// beforeWrite is called before n bytes are written at off. The file is preallocated up to limit.
func (p *prezeroer) beforeWrite(f io.WriterAt, off, n, limit int64) error {
	if n > smallRecord {
		return nil
	}
	p.credit = min(p.credit+n, maxPrezero)
	off += n
	if off <= p.end || p.credit < minPrezero {
		return nil
	}
	p.end, p.credit = min(off+p.credit, limit), 0
	return disk.WriteZeros(f, off, p.end)
}
