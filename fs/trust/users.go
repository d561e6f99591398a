package trust

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A token for one folder acts as a user, and shares the fate of that user's account. A suspension
// is not stored with the token: each refresh of the member list also reads the accounts.

// FollowSuspensions refuses the tokens of the user IDs that suspended returns. Call it before Use.
func (a *Authority) FollowSuspensions(suspended func(context.Context) ([]uint32, error)) {
	a.list.refreshMu.Lock()
	defer a.list.refreshMu.Unlock()
	a.list.readSuspended = suspended
}

// refreshSuspendedLocked reloads the suspended users, if any of the members has a user.
func (r *memberCache) refreshSuspendedLocked(ctx context.Context, members []fs.Member) error {
	hasUser := func(m fs.Member) bool { return m.Folder != 0 }
	if r.readSuspended == nil || !slices.ContainsFunc(members, hasUser) {
		return nil
	}
	uids, err := r.readSuspended(ctx)
	if err != nil {
		return err
	}
	r.suspended.Store(&uids)
	return nil
}

// isSuspended reports whether a member acts as a suspended user.
func (r *memberCache) isSuspended(m *fs.Member) bool {
	uids := r.suspended.Load()
	return m.Folder != 0 && uids != nil && slices.Contains(*uids, m.User.UID)
}
