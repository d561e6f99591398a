package meta

import "time"

// groupCommit decides for how many writers an entry waits. An entry costs the same syncs and messages whatever is in it, and writers that come one after the
// other, as the kernel lets them into a directory, would each have one of their own however many they are.
//
// Those of the last entry and those who came while it was on its way are all that are known. The next one waits for three quarters of them, so that the others
// have work meanwhile. So one or two writers never wait, the number falls as soon as nobody comes during a commit, and at a steady
// rate to gather takes no longer than three commits. Guarded by Node.prop.
type groupCommit struct {
	want  int
	until time.Time // then it waits for nobody any more
}

// maxGroupDelay is the longest that an entry waits for more writers.
const maxGroupDelay = 10 * time.Millisecond

// committed takes note of an entry for which some waited, and of how many wait behind it.
func (g *groupCommit) committed(waiters, behind int, sent, now time.Time) {
	g.want = (waiters + behind) * 3 / 4
	g.until = now.Add(min(3*now.Sub(sent), maxGroupDelay))
}

// remaining is for how long an entry with so many waiters is to wait for more.
func (g *groupCommit) remaining(waiters int, now time.Time) time.Duration {
	if waiters >= g.want {
		return 0
	}
	return max(g.until.Sub(now), 0)
}
