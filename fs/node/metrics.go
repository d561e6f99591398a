package node

import (
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/wakefs/wakefs/fs"
)

// metrics are a node's figures for Prometheus. All but the requests of the mount are read when they are asked for.
type metrics struct {
	n        *Node
	requests *prometheus.HistogramVec
	byOp     sync.Map     // of requests, by op: finding one there takes longer than many a request
	lastSeen atomic.Int64 // ns, of the last request of the mount
}

func newMetrics(n *Node) *metrics {
	return &metrics{n: n, requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "wakefs_mount_request_seconds", Help: "Time to answer a request of the mount.",
		Buckets: prometheus.ExponentialBuckets(50e-6, 2, 20), // 50 µs to 26 s: a quantile never says more than the last
	}, []string{"op"})}
}

// observe is called for each request of the mount.
func (m *metrics) observe(op string, took time.Duration) {
	m.lastSeen.Store(now())
	o, ok := m.byOp.Load(op)
	if !ok {
		o, _ = m.byOp.LoadOrStore(op, m.requests.WithLabelValues(op))
	}
	o.(prometheus.Observer).Observe(took.Seconds())
}

// foregroundFor is for how long a request of the mount is a sign that more will come.
const foregroundFor = 50 * time.Millisecond

// foreground tells whether the mount is in use.
func (m *metrics) foreground() bool { return now()-m.lastSeen.Load() < int64(foregroundFor) }

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("wakefs_"+name, help, labels, nil)
}

// The figures that are read when they are asked for.
var (
	triggerInfo      = desc("trigger_info", "A function: 1, with its state (live, disabled, refused) and version.", "trigger", "state", "version")
	triggerQueued    = desc("trigger_events_total", "Events that woke a function.", "trigger")
	triggerDone      = desc("trigger_done_total", "Events that were handled.", "trigger")
	triggerFailed    = desc("trigger_failed_attempts_total", "Attempts that failed.", "trigger")
	triggerDead      = desc("trigger_dead_letters", "Events that were given up and wait for somebody.", "trigger")
	triggerBacklog   = desc("trigger_backlog", "Events that wait or are being handled.", "trigger")
	triggerCalls     = desc("trigger_calls_total", "Calls of a function since this node leads, by result.", "trigger", "result")
	triggerCPU       = desc("trigger_cpu_seconds_total", "Processor time of a function's calls since this node leads.", "trigger")
	triggerRead      = desc("trigger_read_bytes_total", "Bytes that a function read since this node leads.", "trigger")
	triggerWritten   = desc("trigger_written_bytes_total", "Bytes that a function wrote since this node leads.", "trigger")
	triggerOps       = desc("trigger_operations_total", "File operations of a function since this node leads.", "trigger")
	triggerConflicts = desc("trigger_conflicts_total", "Runs repeated because what they had read was changed meanwhile.", "trigger")
	triggerWall      = desc("trigger_call_seconds", "Duration of a function's last calls since this node leads.", "trigger")
	triggerWake      = desc("trigger_wake_seconds", "Time from an event to its first attempt, of a function's last calls since this node leads.", "trigger")

	nodeRunning    = desc("functions_running", "Calls of functions that run on this node.")
	nodeInodes     = desc("inodes", "Files, directories and other inodes.")
	nodeUsed       = desc("stored_bytes", "Bytes of shards on the disks.")
	nodeFree       = desc("free_bytes", "Bytes of user data that there is room for.")
	nodeReady      = desc("ready", "1 if the node is of use now, as /readyz says. Most other figures are there only then.")
	nodeData       = desc("data_free_bytes", "Free bytes on the disk of the data directory, which has the metadata.")
	nodeStopped    = desc("metadata_stopped", "1 if this node has no part in the metadata any more until it is started again, as after an error of its disk.")
	nodeDeleted    = desc("data_deleted", "1 if somebody has deleted the data directory: all is lost when the node ends.")
	nodeCopyAge    = desc("metadata_copy_seconds", "Time since the metadata was last copied to a data disk, or since the node started. It is copied each hour.")
	nodeFlush      = desc("data_flush_seconds", "Time that the disk of the data directory takes for a flush, for which each close waits.")
	nodeWritable   = desc("writable", "1 if new data can be stored: enough disks are there, and have room.")
	nodeUnreadable = desc("unreadable_stripes", "Stripes of which too few disks are there, so that their files cannot be read. Those beyond the first thousands are not counted.")
	nodeLost       = desc("lost_stripes", "Stripes that are lost for good. Those beyond the first thousands are not counted.")
	nodeDegraded   = desc("degraded_stripes", "Stripes with missing shards.")
	nodeRepaired   = desc("repaired_stripes_total", "Stripes repaired by this node.")
	mountSilent    = desc("mount_silent_seconds", "Time since a mount was last heard of. On the node that leads.", "mount")
	mountWaited    = desc("mount_waited_seconds_total", "Time that changes have waited for a mount to forget what it had kept. On the node that leads.", "mount")
	diskScore      = desc("disk_score", "How well a disk does, 0 to 100.", "disk")
	diskLatency    = desc("disk_latency_seconds", "Time that a disk takes for a write, on average over the last ones.", "disk")
	diskFree       = desc("disk_free_bytes", "Free bytes of a disk.", "disk")
	diskFailed     = desc("disk_failed", "1 if a disk has failed.", "disk")
	collectProblem = desc("collect_error", "The node could not be asked.")
)

// Describe implements prometheus.Collector: the figures depend on what there is.
func (m *metrics) Describe(chan<- *prometheus.Desc) {}

// collectTimeout bounds what a scrape waits for.
const collectTimeout = 5 * time.Second

// Collect implements prometheus.Collector.
func (m *metrics) Collect(series chan<- prometheus.Metric) {
	defer func() { // nothing else recovers this goroutine, and a scrape must not end the node
		if p := recover(); p != nil {
			m.n.log.Error("collecting metrics panicked; please report this", "panic", p, "stack", string(debug.Stack()))
			series <- prometheus.NewInvalidMetric(collectProblem, fmt.Errorf("panic: %v", p))
		}
	}()
	out := newScrape(series)
	ctx, cancel := context.WithTimeout(context.Background(), collectTimeout)
	defer cancel()
	if m.n.ready.Load() {
		out.gauge(nodeStopped, oneIf(m.n.health.metadataStopped() != nil))
	}
	if !m.n.health.check(ctx).Ready { // who could be asked does not answer, or there is nobody yet
		out.gauge(nodeReady, 0)
		return
	}
	out.gauge(nodeReady, 1)
	if err := errors.Join(m.collectTriggers(ctx, out), m.collectNode(ctx, out)); err != nil {
		series <- prometheus.NewInvalidMetric(collectProblem, err)
	}
}

func (m *metrics) collectTriggers(ctx context.Context, out *scrape) error {
	if !m.n.running() {
		return nil // functions run elsewhere
	}
	list, err := m.n.functions(ctx)
	if err != nil {
		return err
	}
	for i := range list {
		m.collectTrigger(&list[i], out)
	}
	return nil
}

func (m *metrics) collectTrigger(t *fs.Trigger, out *scrape) {
	row := m.n.rowOf(t)
	out.gauge(triggerInfo, 1, t.Name, row.State, row.Version)
	out.counter(triggerQueued, float64(row.Queued), t.Name)
	out.counter(triggerDone, float64(row.Done), t.Name)
	out.counter(triggerFailed, float64(row.Failed), t.Name)
	out.gauge(triggerDead, float64(row.Dead), t.Name)
	out.gauge(triggerBacklog, float64(row.Backlog), t.Name)
	p := row.Pace
	if p == nil {
		return
	}
	calls := uint64(0)
	for result, n := range p.Used.Calls {
		out.counter(triggerCalls, float64(n), t.Name, result)
		calls += n
	}
	out.counter(triggerCPU, p.Used.CPU.Seconds(), t.Name)
	out.counter(triggerRead, float64(p.Used.Read), t.Name)
	out.counter(triggerWritten, float64(p.Used.Written), t.Name)
	out.counter(triggerOps, float64(p.Used.Ops), t.Name)
	out.counter(triggerConflicts, float64(p.Used.Conflicts), t.Name)
	out.summary(triggerWall, calls, p.Used.Wall.Seconds(), p.P50.Seconds(), p.P99.Seconds(), t.Name)
	out.summary(triggerWake, p.Used.Woken, p.Used.Wake.Seconds(), p.Wake50.Seconds(), p.Wake99.Seconds(), t.Name)
}

func (m *metrics) collectNode(ctx context.Context, out *scrape) error {
	st, err := m.n.Status(ctx)
	if err != nil {
		return err
	}
	out.gauge(nodeRunning, float64(st.Running))
	out.gauge(nodeInodes, float64(st.Inodes))
	out.gauge(nodeUsed, float64(st.Used))
	out.gauge(nodeFree, float64(st.Free))
	out.gauge(nodeData, float64(st.Data.Free))
	out.gauge(nodeDeleted, oneIf(m.n.dataDeleted()))
	out.gauge(nodeCopyAge, m.n.copyAge().Seconds())
	out.gauge(nodeFlush, st.Data.Flush)
	out.gauge(nodeWritable, oneIf(st.Writable()))
	out.gauge(nodeUnreadable, float64(st.Unreadable))
	out.gauge(nodeLost, float64(st.Lost))
	out.gauge(nodeDegraded, float64(st.Degraded))
	out.counter(nodeRepaired, float64(st.Repaired))
	for _, o := range st.Mounts {
		if m.n.running() { // else another node tells
			out.gauge(mountSilent, o.Silent, o.Name)
			out.counter(mountWaited, o.Waited, o.Name)
		}
	}
	for _, d := range st.Disks {
		d.Path = strings.ToValidUTF8(d.Path, "\uFFFD") // as the label has been released
		out.gauge(diskScore, d.Score, d.Path)
		out.gauge(diskFree, float64(d.Free), d.Path)
		out.gauge(diskFailed, oneIf(d.Failed != ""), d.Path)
		if d.Failed == "" {
			out.gauge(diskLatency, d.Latency, d.Path)
		}
	}
	return nil
}

func oneIf(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// dataDeleted tells whether the data directory of this node, which goes on with the files that it has open, was deleted.
func (n *Node) dataDeleted() bool {
	_, err := os.Stat(filepath.Join(n.cfg.Data, layoutFile))
	return errors.Is(err, iofs.ErrNotExist)
}

// openMetrics serves the figures and the health at the address that the node was told; none if it was told none. It does so before the node
// is ready: who waits for that can ask.
func (n *Node) openMetrics(context.Context, context.Context) error {
	if n.cfg.Metrics == "" {
		return nil
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(n.metrics, n.metrics.requests, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	registry.MustRegister(n.scrubMetrics()...)
	l, err := net.Listen("tcp", n.cfg.Metrics)
	if err != nil {
		return fs.Errorf("metrics", fs.KindInvalid, n.cfg.Metrics, "%w; give --metrics an address of this machine with a free port", err)
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{ErrorLog: slog.NewLogLogger(n.log.Handler(), slog.LevelWarn)}))
	n.health.routes(mux)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	n.run(func() {
		if err := server.Serve(l); err != nil && !errors.Is(err, http.ErrServerClosed) {
			n.log.Error("metrics are no longer served", "addr", l.Addr(), "err", err)
		}
	})
	n.metricsAddr = l.Addr().String()
	n.stopMetrics = server.Close
	return nil
}
