package metrics

import (
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// namedSeries collects two series for each name.
type namedSeries []string

func (namedSeries) Describe(chan<- *prometheus.Desc) {}

func (names namedSeries) Collect(out chan<- prometheus.Metric) {
	s := newScrape(out)
	for _, name := range names {
		s.counter(triggerDone, 1, name)
		s.summary(triggerWall, 1, 1, 1, 1, name)
	}
}

func TestAnyNameIsALabel(t *testing.T) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(namedSeries{"café", "caf\xe8", "caf\xe9", `caf\xe9`})
	families, err := registry.Gather()
	if err != nil || len(families) != 2 {
		t.Fatal(families, err)
	}
	for _, family := range families {
		var got []string
		for _, m := range family.Metric {
			got = append(got, m.Label[0].GetValue())
		}
		if want := []string{`caf\xe8`, `caf\xe9`, "café"}; !slices.Equal(got, want) {
			t.Errorf("%s has %q, want %q", family.GetName(), got, want)
		}
	}
}
