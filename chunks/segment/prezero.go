package segment

import (
	"io"

	"github.com/wakefs/wakefs/fs/disk"
)

// paving writes zeros ahead of a run of small records. Space that is only allocated makes each sync wait twice: for the data, and for the file
// system's note that there are some. With zeros there, one note serves many syncs.
//
// It writes no more zeros than small records have bytes, so large ones among them cost nothing more.
type paving struct {
	end    int64 // of the zeros
	credit int64 // bytes of small records since it last wrote some
}

const (
	// smallRecord is the most bytes of a record that is quicker to write twice.
	smallRecord = 64 << 10
	// The bytes of zeros at a time.
	leastPaved = 256 << 10
	mostPaved  = 1 << 20
)

// ahead is called before n bytes are written at off, of a file that has space up to limit.
func (p *paving) ahead(f io.WriterAt, off, n, limit int64) error {
	if n > smallRecord {
		return nil
	}
	p.credit = min(p.credit+n, mostPaved)
	if off += n; off <= p.end || p.credit < leastPaved {
		return nil
	}
	p.end, p.credit = min(off+p.credit, limit), 0
	return disk.WriteZeros(f, off, p.end)
}
