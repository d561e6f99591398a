package picture

import (
	"fmt"
	"math"
	"strings"
)

// Steps returns an SVG path in a box that is 100 high, with a level step of width 1 for each value.
// The box's upper edge stands for top. A value that is NaN leaves a gap.
func Steps(values []float64, top float64) string {
	var b strings.Builder
	level := func(i int) float64 {
		if i < 0 || i >= len(values) {
			return math.NaN()
		}
		return math.Round(100 - 100*values[i]/top)
	}
	for i := range values {
		switch y := level(i); {
		case math.IsNaN(y):
			continue
		case math.IsNaN(level(i - 1)):
			fmt.Fprintf(&b, "M%d %.0f", i, y)
		case y != level(i-1):
			fmt.Fprintf(&b, "V%.0f", y)
		}
		if level(i) != level(i+1) {
			fmt.Fprintf(&b, "H%d", i+1)
		}
	}
	return b.String()
}

// Bands returns an SVG path that fills the marked columns of the same box.
func Bands(marked []bool) string {
	var b strings.Builder
	for i := range marked {
		if marked[i] && (i == 0 || !marked[i-1]) {
			fmt.Fprintf(&b, "M%d 0V100", i)
		}
		if marked[i] && (i == len(marked)-1 || !marked[i+1]) {
			fmt.Fprintf(&b, "H%dV0z", i+1)
		}
	}
	return b.String()
}

// AxisTop returns the end of an axis for values up to most. It and its half are round numbers, in
// units that are powers of base, which is 1000 or 1024.
func AxisTop(most, base float64) float64 {
	for unit := 1.0; ; unit *= base {
		for _, n := range []float64{2, 4, 6, 10, 20, 40, 60, 100, 200, 400, 600, base} {
			if n*unit >= most {
				return n * unit
			}
		}
	}
}
