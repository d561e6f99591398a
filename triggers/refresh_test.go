package triggers

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// lateRegistrations delays the return of the next read of the registrations, as a busy machine can.
type lateRegistrations struct {
	fs.Meta
	delay atomic.Int64 // ns
}

func (m *lateRegistrations) Triggers(ctx context.Context) ([]fs.Trigger, error) {
	list, err := m.Meta.Triggers(ctx)
	if err != nil {
		return nil, err
	}
	return list, fs.Sleep(ctx, time.Duration(m.delay.Swap(0)))
}

func TestSlowRefreshDoesNotEnableFunctionAgain(t *testing.T) {
	const delay = refreshEvery / 4

	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		c.keepAlive()

		o := c.d.o
		late := &lateRegistrations{Meta: o.Meta}
		o.Meta = late
		c.d = NewDispatcher(o)
		c.deploy("t", "//wake:on arrive /in/*\n"+handle)
		c.run()
		c.write("/in/before", "x")
		c.until("the function has run", c.ended("t", 1))

		late.delay.Store(int64(delay))
		slow := make(chan error, 1)
		go func() { slow <- c.d.Refresh(t.Context()) }()
		time.Sleep(delay / 2)

		c.do(&fs.SetTrigger{Name: "t", Disabled: true})
		must(t, c.d.Refresh(t.Context()))
		must(t, <-slow)

		c.write("/in/after", "x")
		time.Sleep(time.Minute)
		if s := c.stats("t"); s.Done != 1 || s.Backlog != 1 {
			t.Errorf("a disabled function has run: %+v", s)
		}
	})
}
