package metrics

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u Users
		for _, c := range []struct {
			session            string
			every              time.Duration
			minQuiet, maxQuiet float64
		}{
			{"functions", 10 * time.Millisecond, 1, 1},
			{"mount pc:/mnt", 100 * time.Millisecond, 0, 0.1},
			{"janitor", 10 * time.Millisecond, 1, 1},
			{"node", time.Second, 0.8, 0.9},
		} {
			for range 3 * time.Second / c.every {
				time.Sleep(c.every)
				u.NoteSession(c.session)
			}
			if quiet := u.Quiet(); quiet < c.minQuiet || quiet > c.maxQuiet || u.Busy() != (c.maxQuiet < 1) {
				t.Errorf("%+v: quiet %v, busy %v", c, quiet, u.Busy())
			}
		}

		time.Sleep(busyWindow)
		if u.Busy() {
			t.Error("still busy")
		}
	})
}
