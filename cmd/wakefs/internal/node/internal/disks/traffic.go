package disks

import (
	"sync"
	"time"
)

// Transfers is the sum of some requests.
type Transfers struct {
	Count, Bytes uint64
	Took         time.Duration
}

// A transferMeter sums up requests. It is safe for concurrent use.
type transferMeter struct {
	mu  sync.Mutex
	sum Transfers
}

// measure calls request, and counts it if it succeeds.
func (m *transferMeter) measure(bytes int, request func() error) error {
	began := time.Now()
	if err := request(); err != nil {
		return err
	}
	took := time.Since(began)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sum.Count++
	m.sum.Bytes += uint64(bytes)
	m.sum.Took += took
	return nil
}

func (m *transferMeter) total() Transfers {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sum
}

// Traffic returns the requests for shards that this node's disks have served since a time.
func (l *Local) Traffic() (since time.Time, reads, writes Transfers) {
	return l.started, l.reads.total(), l.writes.total()
}
