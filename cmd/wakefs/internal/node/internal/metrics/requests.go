package metrics

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// ObserveRequest records one request of the mount.
func (m *Collector) ObserveRequest(op string, took time.Duration) {
	m.lastSeen.Store(time.Now().UnixNano())
	m.Users.NoteUser()
	o, ok := m.byOp.Load(op)
	if !ok {
		o, _ = m.byOp.LoadOrStore(op, m.requests.WithLabelValues(op))
	}
	o.(prometheus.Observer).Observe(took.Seconds())
}

// s3Series are the metrics of S3 requests. They have no series until there is a request.
type s3Series struct {
	seconds         *prometheus.HistogramVec
	requests, bytes *prometheus.CounterVec
}

func newS3Series() s3Series {
	return s3Series{
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "wakefs_s3_request_seconds", Help: "Duration of S3 requests, including their bodies.",
			Buckets: prometheus.ExponentialBuckets(250e-6, 2, 20), // up to two minutes
		}, []string{"op"}),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "wakefs_s3_requests_total", Help: "S3 requests by HTTP status.",
		}, []string{"op", "status"}),
		bytes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "wakefs_s3_bytes_total", Help: "Bytes in the bodies of S3 requests (in) and responses (out).",
		}, []string{"direction"}),
	}
}

// ObserveS3 records one S3 request. One that succeeded counts as work in the foreground.
func (m *Collector) ObserveS3(op string, status int, in, out int64, took time.Duration) {
	if status < 400 {
		m.lastSeen.Store(time.Now().UnixNano())
		m.Users.NoteUser()
	}
	m.s3.seconds.WithLabelValues(op).Observe(took.Seconds())
	m.s3.requests.WithLabelValues(op, strconv.Itoa(status)).Inc()
	m.s3.bytes.WithLabelValues("in").Add(float64(in))
	m.s3.bytes.WithLabelValues("out").Add(float64(out))
}

// busyWindow is how long after a request the mount counts as busy.
const busyWindow = 50 * time.Millisecond

// MountBusy reports whether the mount or S3 has served a request recently. The maintenance of data
// yields then. Functions go by Users.
func (m *Collector) MountBusy() bool {
	return time.Now().UnixNano()-m.lastSeen.Load() < int64(busyWindow)
}
