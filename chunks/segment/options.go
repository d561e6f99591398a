package segment

import (
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/wakefs/wakefs/fs"
)

// Options configure a Store. Zero fields select the defaults.
type Options struct {
	// the file system that the disk must belong to, assigned if it has none; empty accepts any
	System fs.SystemID
	UUID   string // the server's UUID, for a disk that has none; default a new one

	NewIndex bool // discard the index and rebuild it from the segments

	// size of a segment file in bytes, at least 4 KiB; default 1/128 of the disk, at most 256 MiB
	SegmentSize int64
	// bytes to preallocate at a time; default SegmentSize/4, less on a nearly full disk
	Preallocate int64

	// Reserve is how many bytes of the disk are kept free. Writes that would use them fail with
	// KindNoSpace, except that those under fs.WithReserve may use half. By default the store keeps
	// what the index and compaction need, plus MaintenanceReserve for those writes. A negative
	// value means no reserve.
	Reserve int64

	// block cache for the index, shareable among stores; default a private one of 4 MiB
	Cache *pebble.Cache

	FlushBytes    int64         // flush the index after this many bytes are written; default 64 MiB
	FlushInterval time.Duration // flush the index at most this long after a change; default 10 s

	// Neither limit applies while the disk is nearly full.
	CompactBelow float64 // compact segments if less of their allocated space is live; default 0.5
	CompactRate  int64   // bytes per second read by compaction; default 32 MiB

	OpenFiles int // segment files kept open; default 256

	// called once for each corrupt shard; must not block or call the store
	OnCorrupt func(fs.ShardAddr)

	Now    func() int64 // Unix time in ns; default the system clock
	Random io.Reader    // source of IDs; default crypto/rand
	Logger *slog.Logger // by default, logs are discarded
}

func (o Options) withDefaults() (Options, error) {
	if o.SegmentSize != 0 && (o.SegmentSize < 4<<10 || o.SegmentSize > 1<<32) {
		return o, fmt.Errorf("segment size of %d bytes: need 4 KiB to 4 GiB", o.SegmentSize)
	}
	if o.FlushBytes == 0 {
		o.FlushBytes = 64 << 20
	}
	if o.FlushInterval == 0 {
		o.FlushInterval = 10 * time.Second
	}
	if o.CompactBelow == 0 {
		o.CompactBelow = 0.5
	}
	if o.CompactBelow < 0 || o.CompactBelow > 0.9 {
		return o, fmt.Errorf("compact below %v: need 0 to 0.9", o.CompactBelow)
	}
	if o.CompactRate == 0 {
		o.CompactRate = 32 << 20
	}
	if o.OpenFiles == 0 {
		o.OpenFiles = 256
	}
	if o.Now == nil {
		o.Now = func() int64 { return time.Now().UnixNano() }
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o, nil
}
