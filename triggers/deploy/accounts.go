package deploy

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// A function whose user has an account has the groups of that account. Two parts see to that:
//
//   - The Deployer stores the groups in the registration, where they decide which events the
//     function gets. It judges the script, so only the Deployer adds groups.
//   - A Runner takes away the groups that the user has left, before and during each call. The loss
//     of a group thus never depends on the Deployer having heard of it.

// joinGroups gives a function the groups of its user's account. Others who may write its files can
// act as the function, so it gets no group that they may lack, except for that of its script.
func (r *Rights) joinGroups(account *fs.Cred, ownGroup bool) {
	writers := slices.DeleteFunc(slices.Clone(r.writers), func(w acl.Entry) bool {
		if w.Tag == acl.NamedUser {
			return w.ID == r.UID || w.ID == 0
		}
		isOwnGroup := ownGroup && w.ID == account.GID
		return isOwnGroup || w.ID == 0
	})
	all := append([]uint32{account.GID}, account.Groups...)
	r.Groups = slices.DeleteFunc(slices.Clone(all), func(gid uint32) bool {
		mayLack := func(w acl.Entry) bool { return w.Tag == acl.NamedUser || w.ID != gid }
		return slices.ContainsFunc(writers, mayLack)
	})
	withheld := slices.ContainsFunc(account.Groups, func(gid uint32) bool {
		return gid != r.GID && !slices.Contains(r.Groups, gid)
	})
	switch {
	case account.Member(r.GID):
	case slices.Contains(r.Groups, account.GID):
		r.GID = account.GID
	default:
		r.GID = registry.NoGroup
	}
	if withheld {
		r.Reason = fmt.Sprintf("%s may change the script, and would get its owner's other groups; "+
			"to give the function those, take that permission away", registry.DescribeWriter(writers[0]))
	}
	r.hasAccount = true
}

// followAccount gives a live function the groups that a save of its script would give it. It is not
// deployed again, so this also holds after a rollback, and while its latest save is refused.
func (d *Deployer) followAccount(ctx context.Context, t *fs.Trigger, r *Rights) (changed bool, err error) {
	isLive := t != nil && t.Version != ""
	if !isLive || !r.hasAccount || r.Refused != "" || r.UID != t.Owner.UID {
		return false, nil
	}
	owner := r.Cred()
	if registry.SameGroups(&owner, &t.Owner) {
		return false, nil
	}
	t.Owner = owner
	return true, d.proposeAt(ctx, t.Deployed, &fs.PutTrigger{Trigger: *t})
}

// FollowAccounts returns when the registrations have the groups that the accounts had at the call.
// Run must be running. The change feed does not report changes to accounts.
func (d *Deployer) FollowAccounts(ctx context.Context) error {
	scan := d.rescans.next()
	scan.request()
	select {
	case <-scan.ended:
		return scan.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// rescans lets callers ask for the Deployer's next scan. The zero value is ready for use.
type rescans struct {
	mu      sync.Mutex // leaf
	pending *rescan
}

// A rescan is a scan that had not begun when its callers asked for it.
type rescan struct {
	requested context.Context // done once a caller waits
	request   context.CancelFunc
	ended     chan struct{}
	err       error // valid once ended is closed
}

// next returns the scan that begins next.
func (r *rescans) next() *rescan {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending == nil {
		r.pending = &rescan{ended: make(chan struct{})}
		r.pending.requested, r.pending.request = context.WithCancel(context.Background())
	}
	return r.pending
}

// begin begins a scan, and returns the function that reports its outcome.
func (r *rescans) begin() (end func(error)) {
	scan := r.next()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = nil
	return func(err error) {
		scan.err = err
		close(scan.ended)
	}
}
