package trust

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A token for one folder acts as a user, and has the present rights of that user's account. Each
// refresh of the member list also reads the accounts. The groups in the token's record count only
// for a user ID that has no account.

// An Account has the rights of a user.
type Account struct {
	Cred      fs.Cred
	ReadOnly  bool
	Suspended bool
}

// FollowAccounts gives the tokens the rights that read returns for their user IDs. Call it before
// Use.
func (a *Authority) FollowAccounts(read func(context.Context) (map[uint32]Account, error)) {
	a.list.refreshMu.Lock()
	defer a.list.refreshMu.Unlock()
	a.list.readAccounts = read
}

// refreshAccountsLocked reloads the accounts, if any of the members has a user.
func (r *memberCache) refreshAccountsLocked(ctx context.Context, members []fs.Member) error {
	hasUser := func(m fs.Member) bool { return m.Folder != 0 }
	if r.readAccounts == nil || !slices.ContainsFunc(members, hasUser) {
		return nil
	}
	accounts, err := r.readAccounts(ctx)
	if err != nil {
		return err
	}
	r.accounts.Store(&accounts)
	return nil
}

// rightsOf returns the present rights of a member.
func (r *memberCache) rightsOf(m *fs.Member) Account {
	rights := Account{Cred: m.User}
	if accounts := r.accounts.Load(); m.Folder != 0 && accounts != nil {
		if account, ok := (*accounts)[m.User.UID]; ok {
			rights = account
		}
	}
	rights.ReadOnly = rights.ReadOnly || m.ReadOnly
	return rights
}
