package engine

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker/internal/loops"
)

// BenchmarkLoops alternates between running each loop as a script and as compiled Go. The metric
// x/compiled is the median ratio of their CPU times.
func BenchmarkLoops(b *testing.B) { benchmark(b, loops.All) }

// BenchmarkJobs is BenchmarkLoops for the loops of whole jobs.
func BenchmarkJobs(b *testing.B) { benchmark(b, loops.Jobs) }

func benchmark(b *testing.B, list []loops.Loop) {
	for _, l := range list {
		b.Run(l.Name, func(b *testing.B) {
			file, err := script.CompileMain("loops", map[string]string{"loops.go": l.Script()})
			if err != nil {
				b.Fatal(err)
			}
			var out strings.Builder
			s, err := Start(file, &out)
			if err != nil {
				b.Fatal(err)
			}
			var ratios []float64
			var total time.Duration
			for b.Loop() {
				out.Reset()
				interpreted := used(s.Entry.(func()))
				if want := fmt.Sprint(l.Run()); out.String() != want {
					b.Fatalf("got %s, want %s", out.String(), want)
				}
				n := 0 // one compiled run is too short to measure
				compiled := used(func() {
					for begin := time.Now(); time.Since(begin) < 2*time.Millisecond; n++ {
						l.Run()
					}
				})
				total += interpreted
				ratios = append(ratios, float64(interpreted)*float64(n)/float64(compiled))
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], "x/compiled")
			b.ReportMetric(float64(total.Microseconds())/float64(len(ratios)), "cpu-µs/op")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// used returns the CPU time that f takes.
func used(f func()) time.Duration {
	var before, after syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &before)
	f()
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &after)
	return time.Duration(after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano())
}
