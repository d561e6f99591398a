package registry

import (
	"context"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// NoGroup is the group of a function whose user may not be in the group of its script.
const NoGroup = 65534

// Accounts knows the users of the console. It is safe for concurrent use.
type Accounts interface {
	// Identity returns the groups that a user ID had at most a second ago, or nil if it has never had
	// an account. A removed user has group 65534 alone. ownGroup says that no other user is in the
	// primary group.
	Identity(ctx context.Context, uid uint32) (cred *fs.Cred, ownGroup bool, err error)
	// Barred says why the functions of a user ID must not run, as of at most a second ago.
	Barred(ctx context.Context, uid uint32) (fs.Bar, error)
	// Refresh makes the other methods reflect all changes that were committed before the call.
	Refresh(ctx context.Context) error
}

// NoAccounts is the default Accounts.
type NoAccounts struct{}

func (NoAccounts) Identity(context.Context, uint32) (*fs.Cred, bool, error) { return nil, false, nil }
func (NoAccounts) Refresh(context.Context) error                            { return nil }
func (NoAccounts) Barred(context.Context, uint32) (fs.Bar, error)           { return "", nil }

// Present returns the registrations, in which the functions of barred users are disabled. That is
// not stored, so a function runs again when its user is resumed, or when it gets another owner.
func Present(ctx context.Context, meta fs.Meta, accounts Accounts) ([]fs.Trigger, error) {
	list, err := meta.Triggers(ctx)
	for i := 0; i < len(list) && err == nil; i++ {
		var bar fs.Bar
		bar, err = BarOf(ctx, accounts, &list[i])
		list[i].Disabled = list[i].Disabled || bar != ""
	}
	return list, err
}

// BarOf says why the owner of a function may not run it.
func BarOf(ctx context.Context, accounts Accounts, t *fs.Trigger) (fs.Bar, error) {
	if t.Owner.UID == 0 || IsWatch(t.Name) {
		return "", nil
	}
	return accounts.Barred(ctx, t.Owner.UID)
}

// PresentOwner returns a function's identity without the groups that its user has left.
func PresentOwner(ctx context.Context, accounts Accounts, owner fs.Cred) (fs.Cred, error) {
	if owner.UID == 0 {
		return owner, nil
	}
	account, _, err := accounts.Identity(ctx, owner.UID)
	if account == nil {
		return owner, err
	}
	hasLeft := func(gid uint32) bool { return !account.Member(gid) }
	owner.Groups = slices.DeleteFunc(slices.Clone(owner.Groups), hasLeft)
	switch {
	case !hasLeft(owner.GID):
	case slices.Contains(owner.Groups, account.GID):
		owner.GID = account.GID
	default:
		owner.GID = NoGroup
	}
	return owner, nil
}

func SameGroups(a, b *fs.Cred) bool { return a.GID == b.GID && slices.Equal(a.Groups, b.Groups) }

// WritersOf returns who may write an inode besides its owner. The entry of the owning group has
// that group's ID.
func WritersOf(ctx context.Context, meta fs.Meta, a *fs.Attr) (writers []acl.Entry, err error) {
	const write = 2
	list, err := acl.Read(ctx, meta, a, acl.Access)
	if list == nil {
		list = acl.FromMode(a.Mode)
	}
	for _, e := range list {
		masked := e.Tag != acl.Other && a.Mode>>3&write == 0
		if e.Tag == acl.Owner || e.Tag == acl.Mask || e.Perm&write == 0 || masked {
			continue
		}
		if e.Tag == acl.OwningGroup {
			e.ID = a.GID
		}
		writers = append(writers, e)
	}
	return writers, err
}

func DescribeWriter(e acl.Entry) string {
	if e.Tag == acl.NamedUser {
		return fmt.Sprintf("user %d", e.ID)
	}
	return fmt.Sprintf("group %d", e.ID)
}
