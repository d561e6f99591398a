package dispatch

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// faultyRegistrations makes reads of the registrations fail, or return late as on a busy machine.
type faultyRegistrations struct {
	fs.Meta
	failing atomic.Bool
	delay   atomic.Int64 // of the next read, ns
}

func (m *faultyRegistrations) Triggers(ctx context.Context) ([]fs.Trigger, error) {
	if m.failing.Load() {
		return nil, errors.New("the metadata is unavailable")
	}

	list, err := m.Meta.Triggers(ctx)
	if err != nil {
		return nil, err
	}
	return list, fs.Sleep(ctx, time.Duration(m.delay.Swap(0)))
}

// newClusterWithFaultyRegistrations returns a cluster with the function t for files in /in. Its
// dispatcher is new, as after an election, and does not run yet.
func newClusterWithFaultyRegistrations(t *testing.T) (*cluster, *faultyRegistrations) {
	c := newClusterWith(t, new(recordingPool))
	c.KeepAlive()
	c.deploy("t", "//wake:on arrive /in/*\n"+handle)

	o := c.d.o
	reads := &faultyRegistrations{Meta: o.Meta}
	o.Meta = reads
	c.d = NewDispatcher(o)
	return c, reads
}

func TestDispatcherStartsAfterFailedReads(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c, reads := newClusterWithFaultyRegistrations(t)
		c.Write("/in/a", "x")

		reads.failing.Store(true)
		c.run()
		time.Sleep(time.Minute)

		reads.failing.Store(false)
		time.Sleep(time.Minute)
		if s := c.Stats("t"); s.Done != 1 {
			t.Errorf("the function has not run once: %+v", s)
		}
		c.Stop()
	})
}

func TestDispatcherStopsDuringItsFirstRead(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c, reads := newClusterWithFaultyRegistrations(t)
		reads.delay.Store(int64(time.Hour))

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := c.d.Run(ctx); err != nil {
			t.Errorf("a stop is reported as a failure: %v", err)
		}
	})
}

func TestSlowRefreshDoesNotEnableFunctionAgain(t *testing.T) {
	const delay = refreshEvery / 4

	testkit.Simulate(t, func(t *testing.T) {
		c, reads := newClusterWithFaultyRegistrations(t)
		c.run()
		c.Write("/in/before", "x")
		c.Until("the function has run", c.Ended("t", 1))

		reads.delay.Store(int64(delay))
		slow := make(chan error, 1)
		go func() { slow <- c.d.Refresh(t.Context()) }()
		time.Sleep(delay / 2)

		c.Do(&fs.SetTrigger{Name: "t", Disabled: true})
		must(t, c.d.Refresh(t.Context()))
		must(t, <-slow)

		c.Write("/in/after", "x")
		time.Sleep(time.Minute)
		if s := c.Stats("t"); s.Done != 1 || s.Backlog != 1 {
			t.Errorf("a disabled function has run: %+v", s)
		}
	})
}
