package console

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/picture"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/trend"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// samples has the measurements behind the overview's graphs.
type samples struct{ trend.Record }

// run measures the cluster until ctx ends.
func (s *samples) run(ctx context.Context, o *Options, c *changes) {
	s.Run(ctx, o.Dir, o.Log, func(ctx context.Context) (r trend.Reading, err error) {
		st, err := o.Meta.Status(ctx)
		if err != nil {
			return r, err
		}
		r.Applied = st.Applied
		c.observe(st.Applied)
		if r.Space, err = o.Meta.StatFS(ctx); err != nil {
			return r, err
		}
		r.Nodes, err = admin.GetTraffic.Call(ctx, o.Node, admin.None{})
		return r, err
	})
}

// A measure says what a graph shows.
type measure struct {
	Title, About string
	base         float64 // of its units
	format       func(float64) string
	series       []series
}

// A series has a value for each point, which is NaN if there is none.
type series struct {
	name  string
	value func(*trend.Point) float64
}

var measures = []measure{
	{
		"Throughput",
		"Data to and from all disks, with parity and repair. Reads from a mount's cache are not " +
			"counted, and small files only once they have left the metadata.",
		1024, func(v float64) string { return size(int64(v)) + "/s" },
		[]series{
			{"Written", func(p *trend.Point) float64 { return float64(p.Writes.Bytes) / p.Seconds }},
			{"Read", func(p *trend.Point) float64 { return float64(p.Reads.Bytes) / p.Seconds }},
		},
	},
	{
		"Latency", "The mean time that a disk takes to store a shard durably, or to read from one, " +
			"without the network. Without requests there is no line.",
		1000, formatLatency,
		[]series{
			{"Write", func(p *trend.Point) float64 { return meanLatency(p.Writes) }},
			{"Read", func(p *trend.Point) float64 { return meanLatency(p.Reads) }},
		},
	},
	{
		"Space",
		"Room for files, after parity. History, and other programs' data on the same disks, use it too.",
		1024, func(v float64) string { return size(int64(v)) },
		[]series{
			{"Used", func(p *trend.Point) float64 { return float64(p.Used) }},
			{"Capacity", func(p *trend.Point) float64 { return float64(p.Capacity) }},
		},
	},
	{
		"Changes",
		"Entries of the metadata's log. One may hold several changes to files, or the cluster's own.",
		1000, formatPerMinute,
		[]series{{"Entries", func(p *trend.Point) float64 {
			return 60 * float64(p.Changes) / p.Seconds
		}}},
	},
}

// meanLatency returns microseconds.
func meanLatency(t admin.Transfers) float64 {
	if t.Count == 0 {
		return math.NaN()
	}
	return 1e6 * t.Took.Seconds() / float64(t.Count)
}

func formatPerMinute(n float64) string {
	if n < 10 {
		return fmt.Sprintf("%.2g/min", n)
	}
	return number(int64(math.Round(n))) + "/min"
}

func formatLatency(microseconds float64) string {
	if microseconds < 1000 {
		return number(int64(microseconds)) + "\u00a0µs"
	}
	return duration(int64(1000 * microseconds))
}

// graphs are the overview's, over a day or an hour.
type graphs struct {
	Hour    bool
	Columns int
	Ticks   []tick
	Gaps    string // an SVG path over the times without measurements
	Partial bool   // some lack a node
	List    []graph

	empty bool // there is no measurement at all
}

// A tick is a mark on the axis of time.
type tick struct {
	time.Time
	Percent float64 // from the left
}

type graph struct {
	measure
	Top, Middle string // the labels of the axis; empty if there are no values
	Lines       []graphLine
}

type graphLine struct{ Name, Path, Latest, Peak string }

// graphsOf draws the day or the hour before now. sums is trend.Record.Sums.
func graphsOf(
	sums func(time.Time, time.Duration, int) []trend.Point, now time.Time, hour bool,
) *graphs {
	span, step := trend.Kept, 10*time.Minute
	if hour {
		span, step = time.Hour, time.Minute
	}
	end := now.Add(-time.Minute).Truncate(step).Add(step) // the present minute has no point yet
	begin := end.Add(-span)
	g := &graphs{Hour: hour, Columns: int(span / step)}
	for t := end.Truncate(span / 4); t.After(begin); t = t.Add(-span / 4) {
		g.Ticks = append(g.Ticks, tick{t.UTC(), picture.Place(t, begin, end)})
	}
	points := sums(begin, step, g.Columns)
	gaps := make([]bool, len(points))
	for i, p := range points {
		gaps[i] = p.Seconds == 0
		g.Partial = g.Partial || p.Partial
	}
	g.Gaps, g.empty = picture.Bands(gaps), !slices.Contains(gaps, false)
	for _, m := range measures {
		g.List = append(g.List, m.draw(points))
	}
	return g
}

func (m measure) draw(points []trend.Point) graph {
	g, top := graph{measure: m}, 0.0
	values := make([][]float64, len(m.series))
	for i, s := range m.series {
		latest, peak := math.NaN(), 0.0
		for _, p := range points {
			v := math.NaN()
			if p.Seconds > 0 {
				v = s.value(&p)
			}
			if !math.IsNaN(v) {
				latest, peak = v, max(peak, v)
			}
			values[i] = append(values[i], v)
		}
		line := graphLine{Name: s.name}
		if !math.IsNaN(latest) {
			line.Latest, line.Peak = m.format(latest), m.format(peak)
			top = max(top, picture.AxisTop(peak, m.base))
			g.Top, g.Middle = m.format(top), m.format(top/2)
		}
		g.Lines = append(g.Lines, line)
	}
	for i := range g.Lines {
		g.Lines[i].Path = picture.Steps(values[i], top)
	}
	return g
}
