package diagnosis

import "github.com/wakefs/wakefs/fs/node/admin"

// WatchWarnings returns a warning for each durable watch that has dead letters.
func WatchWarnings(f Facts) []admin.Problem {
	d := diagnosis{Facts: f}
	for _, w := range f.Watches {
		if w.Dead > 0 {
			d.add(admin.WarningFunctionFails, "", "watch "+w.Name+" has given up on "+count(w.Dead, "event", "events"),
				"correct the cause and retry, or drop them; to see why, run", "watch", "dead", w.Name).about("watch:" + w.Name)
		}
	}
	return d.found
}
