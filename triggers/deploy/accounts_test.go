package deploy

import (
	"context"
	"fmt"
	iofs "io/fs"
	"strings"
	"sync"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
)

const board = 51

// adasAccount is Accounts in which only ada has one.
type adasAccount struct {
	registry.NoAccounts
	mu   sync.Mutex
	cred fs.Cred
}

func (a *adasAccount) set(gid uint32, groups ...uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cred = fs.Cred{UID: ada, GID: gid, Groups: groups}
}

func (a *adasAccount) Identity(_ context.Context, uid uint32) (*fs.Cred, bool, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if uid != ada {
		return nil, false, nil
	}
	return new(a.cred), a.cred.GID == ada, nil
}

// withAccount gives ada an account, in the given groups besides her own.
func (c *cluster) withAccount(groups ...uint32) *adasAccount {
	a := new(adasAccount)
	a.set(ada, groups...)
	c.o.Accounts = a
	c.d = dispatch.NewDispatcher(c.o)
	return a
}

func groupsOf(t fs.Trigger) string { return fmt.Sprint(t.Owner.GID, t.Owner.Groups) }

func TestGroupsOfAccount(t *testing.T) {
	const f = Dir + "/f.go"
	writableBy := func(tag acl.Tag, id uint32) func(testcluster.World) {
		return func(w testcluster.World) {
			must(t, w.SetXattr(f, acl.Access, acl.FromMode(0o644).With(acl.Entry{Tag: tag, ID: id, Perm: 6}).Bytes()))
		}
	}
	for _, tt := range []struct {
		name     string
		uid, gid uint32
		mode     iofs.FileMode
		more     func(testcluster.World)
		want     string
	}{
		{"her own group", ada, ada, 0o644, nil, "1001 [1001 50 51]"},
		{"one of her groups", ada, staff, 0o644, nil, "50 [1001 50 51]"},
		{"another group", ada, 99, 0o644, nil, "1001 [1001 50 51]"},
		{"root's group", ada, 0, 0o644, nil, "1001 [1001 50 51]"},
		{"her own group may write", ada, ada, 0o664, nil, "1001 [1001 50 51]"},
		{"an ACL names her", ada, ada, 0o644, writableBy(acl.NamedUser, ada), "1001 [1001 50 51]"},
		{"her team may write", ada, staff, 0o664, nil, "50 [50]"},
		{"an ACL names her team", ada, ada, 0o644, writableBy(acl.NamedGroup, staff), "1001 [50]"},
		{"bob may write", ada, ada, 0o644, writableBy(acl.NamedUser, bob), "1001 []"},
		{"another group may write", ada, 99, 0o664, nil, "65534 []"},
		{"no account", bob, staff, 0o644, nil, "50 []"},
	} {
		c := newCluster(t)
		c.withAccount(staff, board)
		d := c.idleDeployer()
		c.AsRoot(func(w testcluster.World, _ *host.Host) {
			makeScript(w, f, tt.uid, tt.gid, tt.mode)
			if tt.more != nil {
				tt.more(w)
			}
		})
		if got := groupsOf(c.scanned(d)); got != tt.want {
			t.Errorf("%s: it has the groups %s, want %s", tt.name, got, tt.want)
		}
		r, _ := d.Rights("f")
		if withheld := tt.uid == ada && !strings.Contains(tt.want, "51"); withheld != (r.Reason != "") {
			t.Errorf("%s: the reason is %q", tt.name, r.Reason)
		}
	}
}

func TestGroupsFollowTheAccount(t *testing.T) {
	const f = Dir + "/f.go"
	for name, tt := range map[string]struct {
		then   func(w testcluster.World)
		rejoin string
	}{
		"unchanged":      {func(testcluster.World) {}, "50 [1001 50]"},
		"a refused save": {func(w testcluster.World) { must(t, w.WriteFile(f, []byte("no Go"))) }, "50 [1001 50]"},
		"missing":        {func(w testcluster.World) { must(t, w.Remove(f)) }, "1001 [1001]"},
	} {
		c := newCluster(t)
		account := c.withAccount(staff)
		d := c.idleDeployer()
		c.AsRoot(func(w testcluster.World, _ *host.Host) { makeScript(w, f, ada, staff, 0o644) })
		first := c.scanned(d)
		c.AsRoot(func(w testcluster.World, _ *host.Host) { tt.then(w) })
		c.scanned(d)
		for _, step := range []struct {
			account []uint32
			want    string
		}{
			{[]uint32{ada}, "1001 [1001]"},
			{[]uint32{ada, staff}, tt.rejoin},
			{[]uint32{registry.NoGroup}, "65534"}, // she is removed
		} {
			account.set(step.account[0], step.account[1:]...)
			got := c.scanned(d)
			if !strings.HasPrefix(groupsOf(got), step.want) || got.Owner.Member(staff) != (step.want == "50 [1001 50]") {
				t.Errorf("%s: with the groups %v it has %s, want %s", name, step.account, groupsOf(got), step.want)
			}
			if got.Version != first.Version || got.Deployed != first.Deployed {
				t.Errorf("%s: it was deployed again", name)
			}
		}
	}
}
