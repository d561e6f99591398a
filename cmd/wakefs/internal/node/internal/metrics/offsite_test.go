package metrics

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// offsiteSeries collects the off-site series of a status.
type offsiteSeries struct{ status *admin.Status }

func (offsiteSeries) Describe(chan<- *prometheus.Desc) {}

func (s offsiteSeries) Collect(out chan<- prometheus.Metric) {
	collectOffsite(s.status, newScrape(out))
}

func TestOffsiteSeries(t *testing.T) {
	for _, c := range []struct {
		offsite *admin.Offsite
		want    string
	}{
		{nil, ""},
		{&admin.Offsite{State: admin.OffsiteOff}, ""},
		{&admin.Offsite{State: admin.OffsiteLocked}, "info/locked=1"},
		{
			&admin.Offsite{State: admin.OffsiteOn, Every: 900, Waiting: 30, WaitingBytes: 5},
			"info/on=1 interval_seconds=900 only_stripes=7 waiting_bytes=5 waiting_seconds=30",
		},
		{
			&admin.Offsite{State: admin.OffsiteOn, Every: 900, Point: "p", PointAge: 60},
			"info/on=1 interval_seconds=900 only_stripes=7 point_age_seconds=60 waiting_bytes=0 waiting_seconds=0",
		},
		{
			&admin.Offsite{State: admin.OffsiteReadOnly, Every: 900, Waiting: 30},
			"info/read-only=1 interval_seconds=900 only_stripes=7 waiting_bytes=0 waiting_seconds=30",
		},
		{
			&admin.Offsite{State: admin.OffsiteReadOnly, Browse: true, Every: 900, Point: "p", PointAge: 60},
			"info/read-only=1 only_stripes=7 point_age_seconds=60 waiting_bytes=0",
		},
	} {
		registry := prometheus.NewRegistry()
		registry.MustRegister(offsiteSeries{&admin.Status{Offsite: c.offsite, OffsiteOnly: 7}})
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		var series []string
		for _, family := range families {
			name := strings.TrimPrefix(family.GetName(), "wakefs_offsite_")
			for _, label := range family.Metric[0].Label {
				name += "/" + label.GetValue()
			}
			series = append(series, fmt.Sprint(name, "=", family.Metric[0].Gauge.GetValue()))
		}
		if got := strings.Join(series, " "); got != c.want {
			t.Errorf("%+v has %q, want %q", c.offsite, got, c.want)
		}
	}
}
