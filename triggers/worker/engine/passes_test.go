package engine

import (
	"io"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/script/object"
	"github.com/wakefs/wakefs/triggers/worker/internal/loops"
)

// BenchmarkPasses measures what each optimization gains on each loop whose code it changes. The
// metric x/with is the least CPU time without the optimization, divided by the least time with it.
func BenchmarkPasses(b *testing.B) {
	for _, l := range slices.Concat(loops.All, loops.Jobs) {
		all := compileWithout(b, l)
		for _, pass := range optimization.All() {
			b.Run(string(pass)+"/"+l.Name, func(b *testing.B) {
				fewer := compileWithout(b, l, pass)
				if fewer.Text == all.Text {
					b.SkipNow()
				}
				compareTimes(b, entryOf(b, all), entryOf(b, fewer))
			})
		}
	}
}

func compileWithout(b *testing.B, l loops.Loop, passes ...optimization.Pass) *object.File {
	file, err := script.Variant{Main: true, Without: passes}.Compile("loops", map[string]string{"loops.go": l.Script()})
	if err != nil {
		b.Fatal(err)
	}
	return file
}

func entryOf(b *testing.B, file *object.File) func() {
	s, err := Start(file, io.Discard)
	if err != nil {
		b.Fatal(err)
	}
	return s.Entry.(func())
}

func compareTimes(b *testing.B, with, without func()) {
	leastWith, leastWithout := time.Duration(math.MaxInt64), time.Duration(math.MaxInt64)
	for b.Loop() {
		leastWith = min(leastWith, used(with))
		leastWithout = min(leastWithout, used(without))
	}

	b.ReportMetric(float64(leastWithout)/float64(leastWith), "x/with")
	b.ReportMetric(0, "ns/op")
}
