package trust

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Holds says what is held after a restore or recovery, until an administrator resumes it.
type Holds struct {
	Members map[string]bool // by ID
	Any     bool            // credentials of any kind are held
}

// MayBeHeld reports whether a member is a token or a mount. A node needs no hold, because the new
// generation has fenced it.
func MayBeHeld(m fs.Member) bool { return m.Role != fs.NodeMember || m.Joined == 0 }

// FollowHolds refuses the members that read reports as held, from each refresh of the member list
// on. Call it before Use.
func (a *Authority) FollowHolds(read func(context.Context, []fs.Member) (Holds, error)) {
	a.list.refreshMu.Lock()
	defer a.list.refreshMu.Unlock()
	a.list.readHolds = read
}

// refreshHoldsLocked reloads the holds, if any of the members may be held.
func (r *memberCache) refreshHoldsLocked(ctx context.Context, members []fs.Member) error {
	if r.readHolds == nil || !slices.ContainsFunc(members, MayBeHeld) {
		return nil
	}
	holds, err := r.readHolds(ctx, members)
	if err != nil {
		return err
	}
	r.holds.Store(&holds)
	return nil
}

func (r *memberCache) lastHolds() Holds {
	if holds := r.holds.Load(); holds != nil {
		return *holds
	}
	return Holds{}
}

// errIgnoresHolds refuses a node of release 0.10.0, which would accept the held credentials.
var errIgnoresHolds = fs.Errorf("join", fs.KindUnsupported, "",
	"this node's release would accept the credentials that are held since the restore or recovery; "+
		"upgrade the node, or first see `wakefs resume` on a running node")
