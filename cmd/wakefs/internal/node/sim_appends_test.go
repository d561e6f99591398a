//go:build sim

package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/wake"
)

// TestAppendsThroughFailovers isolates leaders while calls append to one file in quick succession.
// Each call reads the size that the one before has left, which the leader may lose.
func TestAppendsThroughFailovers(t *testing.T) {
	simulateSeeds(t, 1, 4, "WAKEFS_SEEDS", "appends", func(s *simulation) { newWorkshop(s).runAppends() })
}

func (w *workshop) runAppends() {
	const rounds, filesPerRound = 5, 30
	var callTime atomic.Int64
	w.handler = func(c *wake.Context, e wake.Event) error {
		time.Sleep(time.Duration(callTime.Load()))

		w.callsMu.Lock()
		fails := w.callsRNG.IntN(3) == 0
		w.callsMu.Unlock()
		if fails && c.Attempt() == 1 { // so two leaders take the files in different orders
			return errors.New("stumbled")
		}
		return addLine(c, "/list", e.Name)
	}

	stopWatchdog := w.spawn(w.watchdog)
	o := operator{w.simulation, split(w.rng)}
	w.startMachines(o, 3)
	w.onAnyMachine(o.rng, func(p *process) {
		_, err := p.files.MkdirAll(p.ctx, &fs.Cred{}, "/in", 0o777)
		w.must("creating /in", errors.Join(err, syncAll(p.ctx, p.files)))
	})
	w.saveScript(o.rng, "list", "on ready /in/*", "concurrency 1")
	w.awaitIdle(o)

	var want []string
	for range rounds {
		w.setDisabled(o, "list", true)
		for range filesPerRound {
			// An append at a wrong offset shows only if the lines differ in length.
			name := fmt.Sprint(len(want), strings.Repeat("x", o.rng.IntN(40)))
			w.put(o.rng, "/in/"+name, "content")
			want = append(want, name)
		}

		leader := w.awaitLeader()
		callTime.Store(int64(time.Millisecond))
		w.setDisabled(o, "list", false)
		time.Sleep(upTo(o.rng, filesPerRound/3*time.Millisecond))
		heal := w.net.partition(leader.addr, everybody()...)

		// The former leader returns while the next one has repeated only some of its calls.
		time.Sleep(2 * filesPerRound * time.Millisecond)
		callTime.Store(int64(time.Second / 2))
		time.Sleep(longestOutage)
		heal()
		w.awaitIdle(o)
	}

	list, _ := w.read("/list")
	got := strings.Split(strings.TrimSuffix(list, "\n"), "\n")
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		w.fatalf("the list does not have each of %d files once: %q", len(want), list)
	}

	for _, x := range slices.Backward(w.allMachines()) {
		x.stop()
	}
	w.background.Wait()
	stopWatchdog()
	w.passed = true
}
