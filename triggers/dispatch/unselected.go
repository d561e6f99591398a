package dispatch

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
)

// unselected counts the events that one deployment has not got because of its globs.
type unselected struct {
	deployed int64 // see fs.Trigger
	events   uint64
}

func (d *Dispatcher) countUnselectedLocked(t *fs.Trigger, dropped []admit.Verdict) {
	for i := range dropped {
		if !dropped[i].Unselected {
			continue
		}

		count := d.mu.unselected[t.Name]
		if count.deployed != t.Deployed {
			count = unselected{deployed: t.Deployed}
		}
		count.events++
		d.mu.unselected[t.Name] = count
	}
}

// Unselected returns how many events this leader has dropped since a version went live, because
// none of its rules selects their files.
func (d *Dispatcher) Unselected(t *fs.Trigger) uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()

	if count := d.mu.unselected[t.Name]; count.deployed == t.Deployed {
		return count.events
	}
	return 0
}
