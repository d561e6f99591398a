package dispatch

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// recordingPool records calls instead of running them, so it works in virtual time.
type recordingPool struct {
	failing atomic.Bool

	mu    sync.Mutex
	calls []recordedCall
}

type recordedCall struct {
	at     time.Time
	events []wake.Event
}

func (p *recordingPool) InvokeBatch(
	_ context.Context, _ *script.Program, events []wake.Event, _ int, _ wake.Budget, _ worker.Host,
) (worker.Outcome, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.calls = append(p.calls, recordedCall{time.Now(), events})
	if p.failing.Load() {
		return worker.Outcome{Result: worker.Failed, Reason: "no"}, nil
	}
	return worker.Outcome{Result: worker.Succeeded}, nil
}

func (*recordingPool) Load(context.Context, *script.Program) (worker.Outcome, error) {
	return worker.Outcome{Result: worker.Succeeded}, nil
}

func (*recordingPool) Warm() {}

// during returns the calls that are made while d passes.
func (p *recordingPool) during(d time.Duration) []recordedCall {
	began := time.Now()
	time.Sleep(d)
	p.mu.Lock()
	defer p.mu.Unlock()
	calls := slices.DeleteFunc(p.calls, func(c recordedCall) bool { return c.at.Before(began) })
	p.calls = nil
	return calls
}

// failOver replaces the dispatcher by one whose clock is off by skew.
func (c *cluster) failOver(skew time.Duration) {
	c.Stop()
	c.Skew.Store(int64(skew))
	c.d = NewDispatcher(c.d.o)
	c.run()
}

// arriveWithClock creates a file on a machine whose clock is off by skew.
func (c *cluster) arriveWithClock(name string, skew time.Duration) {
	files := client.New(client.Options{
		Meta: c.Meta, Stripes: c.d.o.Stripes, Clock: func() int64 { return time.Now().Add(skew).UnixNano() },
	})
	must(c.T, files.WriteFile(c.T.Context(), &fs.Cred{}, name, []byte("x"), 0o644))
}

// withWrongClocks runs f in virtual time with a function that has the given directives, once for
// each kind of wrong clock. The dispatcher is running, and its clock is right so far.
func withWrongClocks(t *testing.T, directives string, f func(c *cluster, p *recordingPool, wrong time.Duration)) {
	for _, name := range []string{"ahead", "behind", "1970"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Simulate(t, func(t *testing.T) {
				p := new(recordingPool)
				c := newClusterWith(t, p)
				c.KeepAlive()
				c.deploy("t", directives+"\n"+handle)
				c.run()
				time.Sleep(1500 * time.Millisecond)
				f(c, p, map[string]time.Duration{
					"ahead": time.Hour, "behind": -time.Hour, "1970": -time.Since(time.Unix(100, 0)),
				}[name])
				c.Stop()
			})
		})
	}
}

// An event waits for as long as its directives say, whichever clock is wrong.
func TestWaitsWithWrongClocks(t *testing.T) {
	const directives, wait = "//wake:on arrive /*\n//wake:settle 20s\n//wake:batch 10 10s", 30 * time.Second
	withWrongClocks(t, directives, func(c *cluster, p *recordingPool, wrong time.Duration) {
		expect := func(when string, least time.Duration) {
			c.T.Helper()
			began := time.Now()
			if calls := p.during(wait + time.Second); len(calls) != 1 || calls[0].at.Sub(began) < least {
				c.T.Errorf("%s: at %v began a wait of %v, and the calls are %v", when, began, wait, calls)
			}
		}
		c.arriveWithClock("/a", wrong)
		expect("the writer's clock is wrong", wait)

		c.arriveWithClock("/b", 0)
		time.Sleep(time.Millisecond)
		c.Skew.Store(int64(wrong))
		expect("the leader's clock jumps", wait-time.Second)

		c.failOver(wrong)
		time.Sleep(time.Second)
		c.arriveWithClock("/c", 0)
		expect("the leader's clock is wrong", wait)

		c.arriveWithClock("/d", wrong)
		c.failOver(0)
		expect("a new leader inherits a wrong time", 0)

		c.arriveWithClock("/e", 0)
		c.failOver(wrong)
		expect("a new leader has a wrong clock", 0)
	})
}

// A wait does not start over with each new leader.
func TestSettleSpansFailovers(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		c.KeepAlive()
		c.deploy("t", "//wake:on arrive /*\n//wake:settle 1m\n"+handle)
		c.run()
		c.arriveWithClock("/a", 0)
		for i := 1; i <= 3; i++ {
			c.failOver(0)
			time.Sleep(25 * time.Second)
			if done := c.Stats("t").Done == 1; done != (i == 3) {
				t.Errorf("after %d s: %+v", 25*i, c.Stats("t"))
			}
		}
		c.Stop()
	})
}

// Backoff and rate limits end on time after a clock has jumped, and after a change of leader.
func TestRetriesAndLimitsWithWrongClocks(t *testing.T) {
	const directives = "//wake:on arrive /*\n//wake:attempts 100\n//wake:limit calls=1/10s"
	withWrongClocks(t, directives, func(c *cluster, p *recordingPool, wrong time.Duration) {
		p.failing.Store(true)
		c.arriveWithClock("/a", 0)
		p.during(3 * time.Minute) // until the backoff has reached a minute
		for i, step := range []func(){
			func() { c.Skew.Store(int64(wrong)) }, func() { c.Skew.Store(0) },
			func() { c.failOver(wrong) }, func() { c.failOver(0) },
		} {
			step()
			if n := len(p.during(3*time.Minute + time.Second)); n < 3 || n > 4 {
				c.T.Errorf("step %d: %d attempts in three minutes", i, n)
			}
		}
	})
}

// A schedule goes on while a clock is wrong and after it was set right. Failovers among leaders
// with nearly equal clocks repeat no time and skip none.
func TestScheduleWithWrongClocks(t *testing.T) {
	withWrongClocks(t, `//wake:every "* * * * *"`, func(c *cluster, p *recordingPool, wrong time.Duration) {
		runs := func(when string, skew time.Duration) {
			c.T.Helper()
			calls := p.during(3 * time.Minute)
			if len(calls) < 3 {
				c.T.Fatalf("%s: %d calls in three minutes", when, len(calls))
			}
			last := calls[len(calls)-1].events[0].Time
			// each new leader is a little behind, and takes over just before or after a run
			for range 3 {
				time.Sleep(last.Add(time.Minute + time.Second).Sub(time.Unix(0, c.Clock())))
				c.failOver(skew - 3*time.Second)
				calls = p.during(65 * time.Second)
				if len(calls) != 1 || calls[0].events[0].Time.Sub(last) != 2*time.Minute {
					c.T.Fatalf("%s: after %v and the next time, a new leader ran %v", when, last, calls)
				}
				last = calls[0].events[0].Time
				c.Stop()
				c.Skew.Store(int64(skew))
				time.Sleep(time.Minute) // one time passes without a leader
				c.d = NewDispatcher(c.d.o)
				c.run()
				calls = p.during(time.Second)
				if len(calls) != 1 || calls[0].events[0].Time.Sub(last) != time.Minute {
					c.T.Fatalf("%s: after %v, a new leader made up for %v", when, last, calls)
				}
				last = calls[0].events[0].Time
			}
		}
		c.Skew.Store(int64(wrong))
		runs("the clock is wrong", wrong)
		c.Skew.Store(0)
		runs("the clock was set right", 0)
		c.Skew.Store(int64(wrong))
		c.deploy("t", `//wake:every "*/1 * * * *"`+"\n"+handle)
		c.failOver(0)
		runs("it was deployed with a wrong clock", 0)
		if wrong > 0 {
			p.during(40 * time.Minute)
			runs("the recorded time passes", 0)
		}
	})
}

// A daily run that a clock made early is not repeated when its time really comes.
func TestEarlyRunIsNotRepeated(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) { // virtual time starts at midnight
		p := new(recordingPool)
		c := newClusterWith(t, p)
		c.KeepAlive()
		c.deploy("t", `//wake:every "30 0 * * *"`+"\n"+handle)
		c.Skew.Store(int64(time.Hour))
		c.run()
		early := len(p.during(time.Minute))
		c.failOver(0)
		if again := len(p.during(time.Hour)); early != 1 || again != 0 {
			t.Errorf("%d early calls, and %d after the clock was set right", early, again)
		}
		c.Stop()
	})
}
