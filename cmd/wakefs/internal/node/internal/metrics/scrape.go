package metrics

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
)

// A scrape sends the series of one request for /metrics. Users choose some label values, such as
// the names of functions and mounts, and no value may make the request fail: bytes that are not
// UTF-8 are escaped, and of series that then have the same labels only the first is sent.
type scrape struct {
	out  chan<- prometheus.Metric
	sent map[seriesKey]bool
}

type seriesKey struct {
	desc   *prometheus.Desc
	labels string
}

func newScrape(out chan<- prometheus.Metric) *scrape {
	return &scrape{out: out, sent: make(map[seriesKey]bool)}
}

func (s *scrape) gauge(d *prometheus.Desc, v float64, labels ...string) {
	s.send(d, labels, func(labels []string) (prometheus.Metric, error) {
		return prometheus.NewConstMetric(d, prometheus.GaugeValue, v, labels...)
	})
}

func (s *scrape) counter(d *prometheus.Desc, v float64, labels ...string) {
	s.send(d, labels, func(labels []string) (prometheus.Metric, error) {
		return prometheus.NewConstMetric(d, prometheus.CounterValue, v, labels...)
	})
}

// summary sends a count, a sum, the median and the 99th percentile.
func (s *scrape) summary(d *prometheus.Desc, count uint64, sum, p50, p99 float64, labels ...string) {
	s.send(d, labels, func(labels []string) (prometheus.Metric, error) {
		return prometheus.NewConstSummary(d, count, sum, map[float64]float64{0.5: p50, 0.99: p99}, labels...)
	})
}

func (s *scrape) send(d *prometheus.Desc, labels []string, series func([]string) (prometheus.Metric, error)) {
	values := make([]string, len(labels))
	for i, l := range labels {
		values[i] = labelValue(l)
	}
	key := seriesKey{d, strings.Join(values, "\xff")}
	if s.sent[key] {
		return
	}
	s.sent[key] = true
	m, err := series(values)
	if err != nil {
		m = prometheus.NewInvalidMetric(d, err)
	}
	s.out <- m
}

// labelValue writes each byte that is not UTF-8 as \xNN.
func labelValue(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	var b []byte
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && size == 1 {
			b = fmt.Appendf(b, `\x%02x`, s[0])
		} else {
			b = append(b, s[:size]...)
		}
		s = s[size:]
	}
	return string(b)
}
