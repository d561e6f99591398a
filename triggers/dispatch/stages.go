package dispatch

import (
	"context"
	"maps"
	"slices"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
)

// This file says which functions a call may have to wait for (fs/stage.go), and ends such waits
// after changes that no call has made.

// A footprint has the folders of a function. Those of a function that is not confined are the root.
type footprint struct {
	wakes  []string // a change in them may wake it
	reads  []string
	writes []string // without its state
}

func footprintOf(t *fs.Trigger, n *run.NeededGrants) (s footprint) {
	for _, on := range t.On {
		for _, glob := range on.Globs {
			folder, _ := doublestar.SplitPattern(glob)
			s.wakes = append(s.wakes, folder)
		}
	}

	s.reads, s.writes = n.Reads, n.Writes
	if len(s.reads) == 0 {
		s.reads, s.writes = []string{"/"}, []string{"/"}
	}
	return s
}

// stageMap has the footprints of the live functions, other than watches.
type stageMap struct {
	byName   map[string]footprint
	upstream map[string][]string // the results of upstreamOf
}

func newStageMap(list []fs.Trigger, all map[string]run.NeededGrants) stageMap {
	m := stageMap{make(map[string]footprint), make(map[string][]string)}
	for i := range list {
		if n, ok := all[list[i].Name]; ok {
			m.byName[list[i].Name] = footprintOf(&list[i], &n)
		}
	}
	return m
}

// upstreamOf implements fs.StageQuery.Upstream: the other functions that may write where a function
// may read, or where they would wake one of those. The caller must not change the result.
func (m stageMap) upstreamOf(name string) []string {
	found, known := m.upstream[name]
	if known || len(m.byName) < 2 {
		return found
	}

	others := slices.DeleteFunc(slices.Sorted(maps.Keys(m.byName)), func(other string) bool { return other == name })
	for targets := slices.Clone(m.byName[name].reads); len(targets) > 0; {
		target := targets[0]
		targets = targets[1:]
		overlaps := func(folder string) bool { return script.Within(folder, target) || script.Within(target, folder) }

		others = slices.DeleteFunc(others, func(other string) bool {
			s := m.byName[other]
			if !slices.ContainsFunc(s.writes, overlaps) {
				return false
			}
			found, targets = append(found, other), append(targets, s.wakes...)
			return true
		})
	}
	m.upstream[name] = found
	return found
}

// AwaitsStage reports whether an event of a function waits for another function.
func (d *Dispatcher) AwaitsStage(trigger string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.q.AwaitsStage(trigger)
}

// reviewedStages is how many waits the timer loop checks at once.
const reviewedStages = 256

// ReviewStages ends the waits whose reasons have changed without a call, as when a person has
// retried, dismissed or deleted a file. It checks up to limit waits.
func (d *Dispatcher) ReviewStages(ctx context.Context, limit int) error {
	d.mu.Lock()
	waits := d.mu.q.StageWaits(limit)
	for i := range waits { // a function may have other folders by now
		waits[i].Query.Upstream = d.mu.stages.upstreamOf(waits[i].Waiter)
	}
	d.mu.Unlock()

	for i := range waits {
		w := &waits[i]
		now, err := d.o.Meta.Awaited(ctx, &w.Query)
		if err != nil {
			return err
		}
		if now != w.OpenEvent {
			d.mu.Lock()
			d.mu.q.WakeWaitersOf(w.Trigger, w.Path)
			d.mu.cond.Broadcast()
			d.mu.Unlock()
		}
	}
	return nil
}
