package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// observe is called for each request of the mount.
func (m *Collector) ObserveRequest(op string, took time.Duration) {
	m.lastSeen.Store(time.Now().UnixNano())
	o, ok := m.byOp.Load(op)
	if !ok {
		o, _ = m.byOp.LoadOrStore(op, m.requests.WithLabelValues(op))
	}
	o.(prometheus.Observer).Observe(took.Seconds())
}

// foregroundFor is for how long a request of the mount is a sign that more will come.
const foregroundFor = 50 * time.Millisecond

// foreground tells whether the mount is in use.
func (m *Collector) MountBusy() bool {
	return time.Now().UnixNano()-m.lastSeen.Load() < int64(foregroundFor)
}
