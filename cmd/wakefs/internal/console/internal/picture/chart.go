package picture

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A chart is drawn in a box of this height, with one column of this width for each value.
const chartHeight, chartColumn = 40, 4

// Bars returns an SVG path with a bar for each value. A bar of full height stands for top, or for
// the largest value if that is more. A value above zero is never invisible.
func Bars(values []uint64, top uint64) string {
	var b strings.Builder
	for i, v := range values {
		if v > 0 {
			height := max(1.5, chartHeight*float64(v)/float64(max(top, slices.Max(values))))
			fmt.Fprintf(&b, "M%d %dv-%.1fh%dV%[2]dz", i*chartColumn, chartHeight, height, chartColumn-1)
		}
	}
	return b.String()
}

// Place returns where a time lies between two others, from 0 to 100.
func Place(t, from, to time.Time) float64 {
	if !to.After(from) {
		return 100
	}
	return min(max(100*t.Sub(from).Seconds()/to.Sub(from).Seconds(), 0), 100)
}
