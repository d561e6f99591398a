package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// ObserveRequest records one request of the mount.
func (m *Collector) ObserveRequest(op string, took time.Duration) {
	m.lastSeen.Store(time.Now().UnixNano())
	o, ok := m.byOp.Load(op)
	if !ok {
		o, _ = m.byOp.LoadOrStore(op, m.requests.WithLabelValues(op))
	}
	o.(prometheus.Observer).Observe(took.Seconds())
}

// busyWindow is how long after a request the mount counts as busy.
const busyWindow = 50 * time.Millisecond

// MountBusy reports whether the mount has served a request recently. Background work yields then.
func (m *Collector) MountBusy() bool {
	return time.Now().UnixNano()-m.lastSeen.Load() < int64(busyWindow)
}
