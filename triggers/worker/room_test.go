package worker

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

func TestCallsWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mib = 1 << 20
		p := &Pool{}
		p.launcher.Store(newLauncher(new(Options), nil))
		m := &p.monitor.machine
		m.init()
		m.reserve = 64 * mib
		m.free = func() (int64, bool) { return m.reserve + 250*mib, true }
		for version, peak := range map[string]int64{"tiny": mib, "medium": 20 * mib, "large": 100 * mib, "huge": 900 * mib} {
			m.learn(version, peak)
		}

		type call struct {
			w       *watched
			version string
			started chan error
		}
		begin := func(ctx context.Context, version string) call {
			c := call{&watched{budget: wake.Budget{Memory: 1 << 30}}, version, make(chan error, 1)}
			go func() { c.started <- p.awaitRoom(ctx, c.w, version) }()
			synctest.Wait()
			return c
		}
		end := func(c call) { p.monitor.leave(c.w, c.version, 0) }
		expect := func(c call, runs bool) {
			t.Helper()
			time.Sleep(time.Second)
			if got := len(c.started) > 0; got != runs {
				t.Fatalf("a %s call has started: %v, want %v", c.version, got, runs)
			}
		}

		first, second, third := begin(t.Context(), "large"), begin(t.Context(), "large"), begin(t.Context(), "large")
		expect(first, true)
		expect(second, true)
		expect(third, false)

		tiny, medium := begin(t.Context(), "tiny"), begin(t.Context(), "medium")
		expect(tiny, true)
		expect(medium, false) // it fits, but would overtake

		end(first)
		expect(third, true)
		expect(medium, true)

		ctx, cancel := context.WithCancel(t.Context())
		canceled := begin(ctx, "huge")
		expect(canceled, false)
		cancel()
		if err := <-canceled.started; !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}

		huge := begin(t.Context(), "huge")
		for _, c := range []call{second, third, tiny, medium} {
			expect(huge, false)
			end(c)
		}
		expect(huge, true) // it will never fit, and runs alone
	})
}
