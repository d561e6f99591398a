package fs

import "time"

const (
	// LeaseTTL is how long a session may use a cached result, from the time of its request or of
	// its last Meta.Lease. Its kernel may use what it is given in that time for as long again.
	LeaseTTL = 400 * time.Millisecond
	// LeaseExpiry is when both caches have surely expired, and so the longest that a change waits
	// for a session that does not confirm an invalidation.
	LeaseExpiry = 2*LeaseTTL + 100*time.Millisecond
)

// MaxLeased is how many names and inodes a session may cache before it must drop them all and start
// over. The leader has to track each of them.
const MaxLeased = 1 << 17
