package main

import (
	"fmt"
	"slices"
)

// unit is what a metric counts, which also decides whether more is better.
type unit int

const (
	perSecond unit = iota // operations per second
	mibPerSecond
	seconds
	milliseconds
	megabytes // 10^6 bytes
	count
	switches // context switches
	percent
	forEach // round trips, entries or bytes for each operation
)

func (u unit) String() string {
	return [...]string{"/s", "MiB/s", "s", "ms", "MB", "", "switches", "%", "each"}[u]
}

// lessIsBetter reports whether smaller values are better.
func (u unit) lessIsBetter() bool { return u != perSecond && u != mibPerSecond && u != count }

// goal is the project's target for a metric's median. The zero value sets none.
type goal struct {
	kind  goalKind
	value float64
}

type goalKind int

const (
	noGoal  goalKind = iota
	atLeast          // of the value itself
	atMost           // of the value itself
	ratioAtLeast
)

func (g goal) String() string {
	switch g.kind {
	case atLeast:
		return "≥ " + number(g.value)
	case atMost:
		return "≤ " + number(g.value)
	case ratioAtLeast:
		return "≥ " + number(g.value) + "×"
	}
	return ""
}

// metric is one line of the report.
type metric struct {
	name string
	unit unit
	goal goal
}

// sample is one measurement.
type sample struct {
	metric metric
	value  float64
}

// result holds a metric's samples for both sides. A side without samples was not measured.
type result struct {
	metric        metric
	wakefs, local []float64
	peers         map[string][]float64 // by name
}

// median returns the middle of the values, or the mean of the middle two; 0 for none.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(values))
	mid := len(s) / 2
	if len(s)%2 == 1 {
		return s[mid]
	}
	return (s[mid-1] + s[mid]) / 2
}

// percentile returns the smallest value that at least the fraction p of the values do not exceed
// (nearest rank).
func percentile(values []float64, p float64) float64 {
	if len(values) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(values))
	rank := int(p * float64(len(s)))
	if float64(rank) < p*float64(len(s)) {
		rank++
	}
	return s[min(max(rank-1, 0), len(s)-1)]
}

// ratio compares wakefs with the local disk or the best peer: 2 is twice as good, whether more or
// less is better.
func (r *result) ratio() (float64, bool) {
	w, l := median(r.wakefs), median(r.local)
	for _, values := range r.peers {
		if v := median(values); l == 0 || v < l == r.metric.unit.lessIsBetter() {
			l = v
		}
	}
	if w <= 0 || l <= 0 {
		return 0, false
	}
	if r.metric.unit.lessIsBetter() {
		return l / w, true
	}
	return w / l, true
}

// met reports whether the goal is reached. ok is false without a goal or a sample.
func (r *result) met() (met, ok bool) {
	if len(r.wakefs) == 0 {
		return false, false
	}
	switch g := r.metric.goal; g.kind {
	case atLeast:
		return median(r.wakefs) >= g.value, true
	case atMost:
		return median(r.wakefs) <= g.value, true
	case ratioAtLeast:
		ratio, known := r.ratio()
		return ratio >= g.value, known
	}
	return false, false
}

// number formats a value with about three significant digits and thousands separators.
func number(v float64) string {
	switch {
	case v >= 999.5:
		return thousands(int64(v + 0.5))
	case v >= 99.95:
		return fmt.Sprintf("%.0f", v)
	case v >= 9.995:
		return trim(fmt.Sprintf("%.1f", v))
	case v >= 0.0995:
		return trim(fmt.Sprintf("%.2f", v))
	default:
		return trim(fmt.Sprintf("%.3f", v))
	}
}

// trim takes the zeros off the end of a decimal fraction.
func trim(s string) string {
	for s[len(s)-1] == '0' {
		s = s[:len(s)-1]
	}
	if s[len(s)-1] == '.' {
		s = s[:len(s)-1]
	}
	return s
}

func thousands(n int64) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}
