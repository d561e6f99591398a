package stall

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestStall(t *testing.T) {
	type gauges func(w *Watch) []*Gauge
	for name, c := range map[string]struct {
		waiting    gauges
		eachSecond func(w *Watch)
		want       string
	}{
		"idle": {waiting: func(*Watch) []*Gauge { return nil }},
		"no known cause": {
			waiting: func(w *Watch) []*Gauge { return []*Gauge{&w.Requests} }, want: "a request",
		},
		"the innermost cause": {
			waiting: func(w *Watch) []*Gauge { return []*Gauge{&w.Requests, &w.Memory, &w.Disks} }, want: "the data disks",
		},
		"a slow link": {
			waiting:    func(w *Watch) []*Gauge { return []*Gauge{&w.Requests, &w.Memory, &w.Disks} },
			eachSecond: func(w *Watch) { w.Disks.Advance() },
		},
		"a truncation in many steps": {
			waiting:    func(w *Watch) []*Gauge { return []*Gauge{&w.Requests} },
			eachSecond: func(w *Watch) { w.Leader.Begin(); w.Leader.End(true) },
		},
		"only folders can be made": {
			waiting:    func(w *Watch) []*Gauge { return []*Gauge{&w.Requests, &w.Memory} },
			eachSecond: func(w *Watch) { w.Requests.Advance(); w.Leader.Advance() },
			want:       "memory",
		},
		"writers give up, and others come": {
			waiting:    func(w *Watch) []*Gauge { return []*Gauge{&w.Leader} },
			eachSecond: func(w *Watch) { w.Leader.Begin(); w.Leader.End(false) },
			want:       "the metadata leader",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := new(Watch)
			for _, g := range c.waiting(w) {
				g.Begin()
			}
			for range After / time.Second {
				if s := w.Stall(); s != (Stall{}) {
					t.Fatalf("%s: too early: %+v", name, s)
				}
				time.Sleep(time.Second)
				if c.eachSecond != nil {
					c.eachSecond(w)
				}
			}
			if s := w.Stall(); !strings.HasPrefix(s.Cause, c.want) || (s.For == After) != (c.want != "") {
				t.Errorf("%s: %+v, want %q", name, s, c.want)
			}

			for _, g := range c.waiting(w) {
				g.End(true)
			}
			if s := w.Stall(); s != (Stall{}) {
				t.Errorf("%s: after its end: %+v", name, s)
			}
		})
	}
}
