package meta

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

func TestGroupCommit(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		what            string
		waiters, behind int           // waiters of the last entry, and of those behind it
		took, ago       time.Duration // how long its commit took, and how long ago it ended
		now             int           // waiters of the next entry
		left            time.Duration
	}{
		{"one writer", 1, 0, ms, 0, 1, 0},
		{"two alternating", 1, 1, ms, 0, 1, 0},
		{"two together", 2, 0, ms, 0, 1, 0},
		{"sixteen, few have arrived", 12, 4, ms, ms, 11, 2 * ms},
		{"sixteen, most have arrived", 12, 4, ms, ms, 12, 0},
		{"one, after sixteen have ended", 12, 4, ms, 3 * ms, 1, 0},
		{"a disk that stalled", 12, 4, time.Minute, 0, 4, maxGroupDelay},
	} {
		var g groupCommit
		at := time.Now()
		g.committed(c.waiters, c.behind, at.Add(-c.took), at)
		if left := g.remaining(c.now, at.Add(c.ago)); left != c.left {
			t.Errorf("%s: the entry waits for %v, want %v", c.what, left, c.left)
		}
	}
}

// TestBatchDelays checks in simulated time which Txs wait for a timer: only those that no caller
// waits for, and the first after many writers have left.
func TestBatchDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memory(t, Options{})
		open := func(name string) fs.Meta {
			s, err := n.OpenSession(t.Context(), name)
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		unapplied := func() uint64 {
			synctest.Wait()
			return n.stats.entries.Load() - n.stats.applied.Load()
		}
		mount, other := open(fs.SessionMount.Name("here")), open("function")
		began := time.Now()
		for i := range 3*maxUnapplied + 1 {
			mustCreate(t, mount, fmt.Sprint(i), fs.Committed)
		}
		if unapplied() > 0 {
			t.Error("a committed entry is not applied at once")
		}
		if _, err := other.Lookup(t.Context(), fs.RootIno, fmt.Sprint(3*maxUnapplied)); err != nil {
			t.Errorf("another session does not see what is committed: %v", err)
		}
		mustCreate(t, other, "result", fs.Committed)
		if unapplied() > 0 {
			t.Error("another session's change is not applied at once")
		}
		if took := time.Since(began); took > 0 {
			t.Errorf("a caller waited %v for a timer", took)
		}

		mustCreate(t, mount, "last", fs.Accepted)
		before := n.applied.Load()
		time.Sleep(2 * privateBatchDelay)
		if unapplied() > 0 || n.applied.Load() == before {
			t.Error("a Tx that no caller waits for is never applied")
		}

		n.proposer.Lock()
		n.proposer.group.committed(100, 0, began, time.Now())
		n.proposer.Unlock()
		began = time.Now()
		mustCreate(t, mount, "after many", fs.Committed)
		mustCreate(t, mount, "alone again", fs.Committed)
		if took := time.Since(began); took != maxGroupDelay {
			t.Errorf("the last of many writers has waited for the others for %v, want once for %v", took, maxGroupDelay)
		}
	})
}

// commits plays the commits of a cluster, which take a millisecond each.
type commits struct {
	groupCommit
	now time.Time
}

// lone commits an entry of one writer, which waits as long as it is asked to. It returns that time.
func (c *commits) lone(behind int) time.Duration {
	waited := c.remaining(1, c.now)
	sent := c.now.Add(waited)
	c.now = sent.Add(time.Millisecond)
	c.committed(1, behind, sent, c.now)
	return waited
}

func TestPairing(t *testing.T) {
	c := commits{groupCommit{replicated: true}, time.Now()}
	for _, behind := range []int{0, 0, 1} {
		if c.lone(behind) > 0 {
			t.Error("a writer that was alone has waited")
		}
	}
	if c.remaining(1, c.now) == 0 || c.remaining(2, c.now) > 0 {
		t.Error("of two writers, the first does not wait, or the second does")
	}

	// The other writer is slow, and never comes in time.
	const n = 10_000
	var waited time.Duration
	for i := range n {
		behind := 0
		if i%10 == 0 {
			behind = 1
		}
		waited += c.lone(behind)
	}
	if waited > n*time.Millisecond/50 {
		t.Errorf("in %d commits, a fast writer has waited %v for a slow one", n, waited)
	}
}

func TestStreak(t *testing.T) {
	c := commits{groupCommit{replicated: true}, time.Now()}
	expected := func() bool { return c.now.Before(c.streak.expected) }
	for range 3 { // files that come one at a time
		for range 3 {
			c.lone(0)
		}
		if expected() {
			t.Error("the event of a single file waits for its writer")
		}
		c.now = c.now.Add(2 * maxGroupDelay)
	}

	for range minStreak {
		c.lone(0)
	}
	if !expected() || c.streak.expected.Sub(c.now) > maxGroupDelay {
		t.Errorf("a busy writer is expected back for %v", c.streak.expected.Sub(c.now))
	}
}
