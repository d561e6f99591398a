package main

import (
	"math"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestSimulation: disks fill evenly, more parity loses less, and what is seen at raised failure
// rates is what the closed form expects.
func TestSimulation(t *testing.T) {
	o := simDefaults
	o.servers, o.losses = 600, 200
	servers, hosts := simServers(o.servers, rand.New(rand.NewPCG(o.seed, 0)))
	last := math.Inf(1)
	for _, scheme := range []fs.Scheme{{K: 1, M: 1}, {K: 4, M: 2}, {K: 8, M: 3}} {
		c, err := newSimCluster(&o, servers, hosts, scheme)
		if err != nil {
			t.Fatal(err)
		}
		if b := c.balance(); b < 1 || b > 1.3 {
			t.Errorf("%v: the fullest disk is %.2f times as full as the mean", scheme, b)
		}
		rate := c.lossRate(1)
		if rate <= 0 || rate > last/10 {
			t.Errorf("%v loses data %v times a year, the one before %v times", scheme, rate, last)
		}
		last = rate
		// Losses are correlated, since a host takes many disks along. Allow three deviations, each
		// twice that of independent losses.
		if s := c.check(&o); math.Abs(float64(s.seen)-s.expected) > 6*math.Sqrt(s.expected) {
			t.Errorf("%v: %v", scheme, s)
		}
	}
}

// TestLossRate checks the closed form against a mirrored pair, which loses data 2·λ²·T times a year
// for a small failure rate λ and repair time T, plus whenever its host is lost.
func TestLossRate(t *testing.T) {
	o := simDefaults
	o.diskRate, o.hostRate = 0.01, 0
	const repair = hoursPerYear / 1000
	c := &simCluster{
		o: &o, scheme: fs.Scheme{K: 1, M: 1}, hostOf: []int{0, 1},
		groups: []simGroup{{members: []int{0, 1}, repair: repair}},
	}
	if got, want := c.lossRate(1), 2*0.01*0.01/1000; math.Abs(got/want-1) > 0.001 {
		t.Errorf("two disks on two hosts: %v a year, want %v", got, want)
	}
	o.hostRate, c.hostOf = 0.02, []int{0, 0}
	if got := c.lossRate(1); math.Abs(got/0.02-1) > 0.001 {
		t.Errorf("two disks on one host: %v a year, want 0.02", got)
	}
}

func TestSimCommand(t *testing.T) {
	var out strings.Builder
	cmd := command()
	cmd.SetArgs([]string{"sim", "--servers", "60", "--full", "0.3"})
	cmd.SetOut(&out)
	must(t, cmd.ExecuteContext(t.Context()))
	for _, scheme := range []string{`1\+1  `, `2\+1  `, `4\+2  `, `8\+3 \*`} {
		if !regexp.MustCompile(`(?m)^` + scheme + ` .*× failures: \d+ seen, \d+ expected$`).MatchString(out.String()) {
			t.Errorf("no line of %s in\n%s", scheme, &out)
		}
	}
	cmd = command()
	cmd.SetArgs([]string{"sim", "--full", "1"})
	if cmd.ExecuteContext(t.Context()) == nil {
		t.Error("full disks were accepted")
	}
}
