// Package metrics exports a node's metrics to Prometheus.
//
// Only mount and S3 requests are recorded as they happen. Everything else is read from a
// Source during a scrape, so an unscraped node pays nothing for it. A node that does not
// serve reports little more than that. Metric names and labels are released interfaces and must not
// change.
package metrics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/health"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A Source supplies the values of a node's metrics. Its functions are called only after the node
// has started.
type Source struct {
	Health *health.Checker
	Status func(context.Context) (admin.Status, error)
	// whether this node dispatches functions
	Leading     func() bool
	Functions   func(context.Context) ([]admin.Function, error) // called only while Leading
	DataDeleted func() bool
	CopyAge     func() time.Duration
	Stalled     func() time.Duration // for how long writes have stalled, or 0
	Scrub       func() (violations, differences uint64)
}

// A Collector produces a node's metrics. It is safe for concurrent use.
type Collector struct {
	src      Source
	log      *slog.Logger
	s3       s3Series
	requests *prometheus.HistogramVec
	// caches the observers of requests: a lookup there is slower than many requests
	byOp     sync.Map
	lastSeen atomic.Int64 // time of the mount's last request, ns

	Users Users
}

// New returns a Collector that reads from src.
func New(src Source, log *slog.Logger) *Collector {
	return &Collector{src: src, log: log, s3: newS3Series(), requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "wakefs_mount_request_seconds", Help: "Latency of FUSE requests.",
		// 50 µs to 26 s, which caps the quantiles
		Buckets: prometheus.ExponentialBuckets(50e-6, 2, 20),
	}, []string{"op"})}
}

// Handler returns the handler of /metrics.
func (m *Collector) Handler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(m, m.requests, m.s3.seconds, m.s3.requests, m.s3.bytes, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{ErrorLog: slog.NewLogLogger(m.log.Handler(), slog.LevelWarn)})
}

// Describe implements prometheus.Collector. It describes nothing, because the series vary.
func (m *Collector) Describe(chan<- *prometheus.Desc) {}

// collectTimeout bounds a scrape.
const collectTimeout = 5 * time.Second

// Collect implements prometheus.Collector.
func (m *Collector) Collect(series chan<- prometheus.Metric) {
	defer func() { // nothing else recovers this goroutine, and a scrape must not crash the node
		if p := recover(); p != nil {
			m.log.Error("collecting metrics panicked; please report this", "panic", p, "stack", string(debug.Stack()))
			series <- prometheus.NewInvalidMetric(collectProblem, fmt.Errorf("panic: %v", p))
		}
	}()
	out := newScrape(series)
	ctx, cancel := context.WithTimeout(context.Background(), collectTimeout)
	defer cancel()
	var violations, differences uint64
	if m.src.Health.Started() {
		violations, differences = m.src.Scrub()
		out.gauge(nodeStopped, oneIf(m.src.Health.ReplicaErr() != nil))
		out.gauge(nodeWritesStalled, m.src.Stalled().Seconds())
	}
	out.gauge(scrubViolations, float64(violations))
	out.counter(scrubDifferences, float64(differences))
	checked := m.src.Health.Check(ctx)
	out.gauge(nodeReady, oneIf(checked.Ready))
	if !health.Serves(&checked) { // the sources would hang, or do not exist yet
		return
	}
	if err := errors.Join(m.collectTriggers(ctx, out), m.collectNode(ctx, out)); err != nil {
		series <- prometheus.NewInvalidMetric(collectProblem, err)
	}
}

func (m *Collector) collectTriggers(ctx context.Context, out *scrape) error {
	if !m.src.Leading() {
		return nil // the leader reports them
	}
	list, err := m.src.Functions(ctx)
	if err != nil {
		return err
	}
	for i := range list {
		m.collectTrigger(&list[i], out)
	}
	return nil
}

func (m *Collector) collectTrigger(row *admin.Function, out *scrape) {
	out.gauge(triggerInfo, 1, row.Name, row.State, row.Version)
	out.counter(triggerQueued, float64(row.Queued), row.Name)
	out.counter(triggerDone, float64(row.Done), row.Name)
	out.counter(triggerFailed, float64(row.Failed), row.Name)
	out.gauge(triggerDead, float64(row.Dead), row.Name)
	out.gauge(triggerBacklog, float64(row.Backlog), row.Name)
	p := row.Pace
	if p == nil {
		return
	}
	calls := uint64(0)
	for result, n := range p.Used.Calls {
		out.counter(triggerCalls, float64(n), row.Name, result)
		calls += n
	}
	out.counter(triggerCPU, p.Used.CPU.Seconds(), row.Name)
	out.counter(triggerRead, float64(p.Used.Read), row.Name)
	out.counter(triggerWritten, float64(p.Used.Written), row.Name)
	out.counter(triggerOps, float64(p.Used.Ops), row.Name)
	out.counter(triggerConflicts, float64(p.Used.Conflicts), row.Name)
	out.summary(triggerWall, calls, p.Used.Wall.Seconds(), p.P50.Seconds(), p.P99.Seconds(), row.Name)
	out.summary(triggerWake, p.Used.Woken, p.Used.Wake.Seconds(), p.Wake50.Seconds(), p.Wake99.Seconds(), row.Name)
}

func (m *Collector) collectNode(ctx context.Context, out *scrape) error {
	st, err := m.src.Status(ctx)
	if err != nil {
		return err
	}
	out.gauge(nodeRunning, float64(st.Running))
	out.gauge(nodeInodes, float64(st.Inodes))
	out.gauge(nodeUsed, float64(st.Used))
	out.gauge(nodeFree, float64(st.Free))
	out.gauge(nodeData, float64(st.Data.Free))
	out.gauge(nodeDeleted, oneIf(m.src.DataDeleted()))
	out.gauge(nodeCopyAge, m.src.CopyAge().Seconds())
	out.gauge(nodeFlush, st.Data.Flush)
	out.gauge(nodeWritable, oneIf(st.Writable()))
	out.gauge(nodeUnreadable, float64(st.Unreadable))
	out.gauge(nodeLost, float64(st.Lost))
	out.gauge(nodeDegraded, float64(st.Degraded))
	out.counter(nodeRepaired, float64(st.Repaired))
	if st.Space != nil {
		out.gauge(nodeSpace, float64(st.Space.Files), "files")
		out.gauge(nodeSpace, float64(st.Space.Snapshots), "snapshots")
		out.gauge(nodeSpace, float64(st.Space.History), "history")
		out.gauge(nodeSpace, float64(st.Space.Garbage), "garbage")
	}
	if st.Protection != nil {
		collectProtection(st.Protection, out)
	}
	collectTiers(&st, out)
	collectOffsite(&st, out)
	for _, o := range st.Mounts {
		if m.src.Leading() { // only the leader reports mounts
			out.gauge(mountSilent, o.Silent, o.Name)
			out.counter(mountWaited, o.Waited, o.Name)
		}
	}
	for _, d := range st.Disks {
		d.Path = strings.ToValidUTF8(d.Path, "\uFFFD") // the released form of this label
		out.gauge(diskScore, d.Score, d.Path)
		out.gauge(diskFree, float64(d.Free), d.Path)
		out.gauge(diskFailed, oneIf(d.Failed != ""), d.Path)
		if d.Failed == "" {
			out.gauge(diskLatency, d.Latency, d.Path)
		}
	}
	return nil
}

func collectProtection(p *admin.Protection, out *scrape) {
	tolerance := func(metric *prometheus.Desc, t admin.Tolerance) {
		out.gauge(metric, float64(t.Disks), "disk")
		out.gauge(metric, float64(t.Nodes), "node")
		out.gauge(metric, float64(t.Zones), "zone")
	}
	tolerance(nodeSurvives, p.Survives)
	tolerance(nodeTarget, p.Target)
	out.gauge(nodeBelow, float64(p.Below))
	out.gauge(nodeToMove, float64(p.ToMove))
	out.gauge(nodeStalled, oneIf(p.Stalled))
}

func collectTiers(st *admin.Status, out *scrape) {
	t := st.Tiers
	if t == nil || !t.InUse {
		return
	}
	out.gauge(tierCapacity, float64(t.Fast.Capacity), "fast")
	out.gauge(tierCapacity, float64(t.Bulk.Capacity), "bulk")
	out.gauge(tierUsed, float64(t.Fast.Used), "fast")
	out.gauge(tierUsed, float64(t.Bulk.Used), "bulk")
	out.gauge(tierToMove, float64(t.ToMove))
	out.counter(tierMoved, float64(st.Demoted))
}

func oneIf(is bool) float64 {
	if is {
		return 1
	}
	return 0
}
