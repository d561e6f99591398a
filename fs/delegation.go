package fs

import (
	"context"
	"time"
)

// Delegator is a Meta whose session may keep the locks that its programs release, and give them to
// the same owners again without a request. That right, for one file, is a delegation. The leader
// holds kept locks like any others, and recalls the delegation when a request conflicts with one.
//
// The methods may be called concurrently, and have the errors of Meta.
type Delegator interface {
	// LockAndKeep is like Meta.Lock, and also asks for a delegation. It returns 0 if the lock comes
	// without one. No ID is returned twice.
	LockAndKeep(ctx context.Context, l Lock) (DelegationID, error)
	// UpdateDelegations renews or ends delegations, and reports for each whether it goes on. It never
	// waits for another session. After an error, any of the updates may still take effect, unless one
	// with a higher Seq has.
	UpdateDelegations(ctx context.Context, updates []DelegationUpdate) (renewed []bool, err error)
	// RecalledDelegations waits until the session must end delegations, and returns them until it has.
	// It may return none. With all, it returns all of the session's delegations, and does not wait.
	RecalledDelegations(ctx context.Context, all bool) ([]Delegation, error)
}

// DelegationTTL is how long a session may use a delegation, from the time of the request that
// granted or renewed it. It is less than the time for which a new leader awaits the locks that the
// log does not know of.
const DelegationTTL = 1500 * time.Millisecond

// DelegationID identifies a delegation among those of all leaders.
type DelegationID uint64

// Delegation names a session's delegation.
type Delegation struct {
	Ino Ino
	ID  DelegationID
}

// DelegationUpdate replaces a session's locks on a file with Held and Wanted, and renews the
// delegation. If Wanted is empty, or the leader refuses it, only Held is left, and the delegation
// ends. The update of a delegation that has ended changes nothing.
type DelegationUpdate struct {
	Delegation
	Seq    uint64 // grows with each update
	Held   []Lock // all that programs hold on the file
	Wanted []Lock // to be kept, or taken; where they overlap, the stronger counts
	// Unused ends a delegation under which the session has never kept a lock. The locks stay as they
	// are, and Held and Wanted are ignored.
	Unused bool
}
