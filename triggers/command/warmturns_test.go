package command

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestWarmProgramsTakeTurns(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		versions string        // of the programs, which come 1 ms apart
		takes    time.Duration // each of them
		hasFree  bool          // a sandbox of version a waits
		want     []time.Duration
	}{
		"short calls":    {"aaaaa", 100 * ms, false, []time.Duration{0, ms, 100 * ms, 101 * ms, 200 * ms}},
		"long calls":     {"aaaa", time.Hour, false, []time.Duration{0, ms, 1002 * ms, 1003 * ms}},
		"two functions":  {"aabb", time.Hour, false, []time.Duration{0, ms, 2 * ms, 3 * ms}},
		"a free sandbox": {"aaa", time.Hour, true, []time.Duration{0, ms, 2 * ms}},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := &Kept{epoch: 1}
			if c.hasFree {
				k.asleep = []*sandbox{{purpose: purpose{version: "a", epoch: 1}}}
			}

			began, got := time.Now(), make([]time.Duration, len(c.versions))
			var programs sync.WaitGroup
			for i, version := range c.versions {
				programs.Go(func() {
					p := purpose{version: string(version)}
					k.awaitTurn(p, 2, warmWait(time.Hour))
					got[i] = time.Since(began)
					time.Sleep(c.takes)
					k.endTurn(p)
				})
				time.Sleep(ms)
			}
			programs.Wait()

			if !slices.Equal(got, c.want) || len(k.warm) > 0 {
				t.Errorf("%s: they start after %v, want %v; %d queues are left", name, got, c.want, len(k.warm))
			}
		})
	}
}
