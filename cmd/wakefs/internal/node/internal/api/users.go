package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/triggers/deploy"
)

// userHandlers serve `wakefs user`, on any node.
type userHandlers struct {
	users      *account.Store
	homes      homes
	consoleURL string // empty if this node serves no console
	follow     call   // followAccountsCall, on the leader
	handOver   func(ctx context.Context, former fs.Cred) error
}

// followAccountsCall returns when the functions have the rights of their users' accounts.
const followAccountsCall = "trigger.accounts"

func (h *triggerHandlers) followAccounts(ctx context.Context, _ struct{}) (struct{}, error) {
	follow := func(ctx context.Context, d *deploy.Deployer) error { return d.FollowAccounts(ctx) }
	if err := h.whileLeading(ctx, follow); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, h.dispatcher().Rescan(ctx)
}

// updateFunctions brings the functions in line with a user who has just been changed.
func (h *userHandlers) updateFunctions(ctx context.Context, u *account.User) error {
	_, err := h.follow(ctx, []byte("{}"))
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s is changed, but that user's functions may not have followed; "+
		"run `wakefs user set` for any user to update them: %w", u.Name, err)
}

func (h *userHandlers) list(ctx context.Context, _ struct{}) (admin.List[admin.User], error) {
	d, err := h.users.Current(ctx)
	if err != nil {
		return nil, err
	}
	var list admin.List[admin.User]
	for _, u := range d.Users {
		list = append(list, describeUser(d, u))
	}
	return list, nil
}

func describeUser(d *account.Directory, u *account.User) admin.User {
	out := admin.User{
		Name: u.Name, UID: u.UID, GIDs: u.GIDs, Groups: []string{}, Role: u.Role, Home: u.Home,
		Created: u.Created, HasPassword: !u.Password.IsZero(), InvitedUntil: u.InvitedUntil,
		Suspended: u.Suspended,
	}
	for _, gid := range u.GIDs[1:] {
		out.Groups = append(out.Groups, cmp.Or(d.GroupName(gid), fmt.Sprint(gid)))
	}
	return out
}

func (h *userHandlers) describe(ctx context.Context, u *account.User) (admin.User, error) {
	d, err := h.users.Current(ctx)
	if err != nil {
		return admin.User{}, err
	}
	return describeUser(d, u), nil
}

// add adds a user, and takes that back if the home folder cannot be made as asked.
func (h *userHandlers) add(ctx context.Context, q admin.UserRequest) (admin.User, error) {
	if err := cleanHome(q.Home); err != nil {
		return admin.User{}, err
	}
	if q.Home == nil && q.Role != account.Viewer {
		q.Home = new(path.Join(homeParent, account.Fold(q.Name)))
	}
	u, err := h.users.Add(ctx, q.Name, q.ID, q.Settings)
	if err != nil {
		return admin.User{}, err
	}
	if err := h.homes.provide(ctx, u, u.Home, q.Quota); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaderWait)
		defer cancel()
		return admin.User{}, errors.Join(err, h.users.Retract(ctx, u))
	}
	if q.ID != nil { // an ID that exists already may have functions
		if err := h.updateFunctions(ctx, u); err != nil {
			return admin.User{}, err
		}
	}
	if q.NoPassword {
		return h.describe(ctx, u)
	}
	return h.invite(ctx, q)
}

func (h *userHandlers) set(ctx context.Context, q admin.UserRequest) (admin.User, error) {
	if err := cleanHome(q.Home); err != nil {
		return admin.User{}, err
	}
	u, err := h.users.Get(ctx, q.Name)
	if err != nil {
		return admin.User{}, err
	}
	if q.Home != nil && q.Quota == nil {
		if q.Quota, err = h.homes.carriedQuota(ctx, u.Home, *q.Home); err != nil {
			return admin.User{}, err
		}
	}
	if q.Home != nil || q.Quota != nil {
		if err := h.homes.provide(ctx, u, *cmp.Or(q.Home, &u.Home), q.Quota); err != nil {
			return admin.User{}, err
		}
	}
	former := *u
	if u, err = h.users.Set(ctx, u, q.Settings); err != nil {
		return admin.User{}, err
	}
	if err := errors.Join(h.updateFunctions(ctx, u), h.afterLeaving(ctx, &former, u)); err != nil {
		return admin.User{}, err
	}
	return h.describe(ctx, u)
}

// afterLeaving takes her uploads from a user who has left a group.
func (h *userHandlers) afterLeaving(ctx context.Context, former, u *account.User) error {
	if !slices.ContainsFunc(former.GIDs, func(gid uint32) bool { return !slices.Contains(u.GIDs, gid) }) {
		return nil
	}
	if err := h.handOver(context.WithoutCancel(ctx), former.Cred()); err != nil {
		return fmt.Errorf("%s is changed, but may still own files in the folders of the former groups; "+
			"add those groups, and remove them again: %w", u.Name, err)
	}
	return nil
}

func (h *userHandlers) invite(ctx context.Context, q admin.UserRequest) (admin.User, error) {
	u, err := h.users.Get(ctx, q.Name)
	if err != nil {
		return admin.User{}, err
	}
	u, link, err := h.users.Invite(ctx, u)
	if err != nil {
		return admin.User{}, err
	}
	out, err := h.describe(ctx, u)
	out.Invitation = h.consoleURL + link
	return out, err
}

func (h *userHandlers) suspend(ctx context.Context, q admin.UserRequest) (admin.User, error) {
	return h.changeSuspension(ctx, q.Name, h.users.Suspend)
}

func (h *userHandlers) resume(ctx context.Context, q admin.UserRequest) (admin.User, error) {
	return h.changeSuspension(ctx, q.Name, h.users.Resume)
}

func (h *userHandlers) changeSuspension(
	ctx context.Context, name string, change func(context.Context, *account.User) (*account.User, []string, error),
) (admin.User, error) {
	u, err := h.users.Get(ctx, name)
	if err != nil {
		return admin.User{}, err
	}
	u, keys, err := change(ctx, u)
	if err != nil {
		return admin.User{}, err
	}

	out := describeUser(h.users.Last(), u)
	out.SuspendedKeys = keys
	out.Tokens, _, err = h.tokensOf(ctx, u.UID)
	return out, errors.Join(err, h.updateFunctions(ctx, u))
}

func (h *userHandlers) remove(ctx context.Context, q admin.UserRequest) (admin.User, error) {
	u, err := h.users.Get(ctx, q.Name)
	if err != nil {
		return admin.User{}, err
	}
	out := describeUser(h.users.Last(), u)

	// The tokens go first, so that the command can be repeated after an error.
	if out.Tokens, err = h.revokeTokensOf(ctx, u.UID); err != nil {
		return out, err
	}
	if out.RemovedKeys, err = h.users.Remove(ctx, u); err != nil {
		return out, err
	}
	return out, h.updateFunctions(ctx, u)
}
