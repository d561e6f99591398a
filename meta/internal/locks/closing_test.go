package locks

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TestRequestAwaitsAnnouncedClose checks that a request that does not block waits for a lock whose
// close was announced, and for no other, and only briefly.
func TestRequestAwaitsAnnouncedClose(t *testing.T) {
	const holder, other, requester = 1, 2, 3
	const releaseTakes = releaseWithin / 10
	for name, c := range map[string]struct {
		announced, released, shared bool
		granted                     bool
		takes                       time.Duration
	}{
		"no close":                   {},
		"the last close":             {announced: true, released: true, granted: true, takes: releaseTakes},
		"closes of other duplicates": {announced: true, takes: releaseWithin},
		"one of two holders closes":  {announced: true, released: true, shared: true},
	} {
		for call, try := range map[string]func(*testing.T, *Table, fs.Lock) bool{
			"Set": func(t *testing.T, table *Table, l fs.Lock) bool { return table.Set(t.Context(), requester, l) == nil },
			"Test": func(t *testing.T, table *Table, l fs.Lock) bool {
				l, err := table.Test(t.Context(), requester, l)
				return err == nil && l.Type == fs.Unlock
			},
		} {
			t.Run(name+"/"+call, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					table := newLog().lead(holder, other, requester)
					set := func(session fs.SessionID, typ fs.LockType) {
						if err := table.Set(t.Context(), session, fs.Lock{Ino: 1, Flock: true, Type: typ}); err != nil {
							t.Error(err)
						}
					}
					set(holder, fs.LockRead)
					if c.shared {
						set(other, fs.LockRead)
					}
					if c.announced {
						set(holder, fs.LockClosing)
					}
					time.AfterFunc(releaseTakes, func() {
						if c.released {
							set(holder, fs.Unlock)
						} else {
							set(holder, fs.LockClosing)
						}
					})
					began := time.Now()
					granted := try(t, table, fs.Lock{Ino: 1, Flock: true, Type: fs.LockWrite})
					if took := time.Since(began); granted != c.granted || took != c.takes {
						t.Errorf("granted: %v after %v; want %v after %v", granted, took, c.granted, c.takes)
					}
				})
			})
		}
	}
}
