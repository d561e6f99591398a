package deploy

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

func makeScript(w testcluster.World, name string, uid, gid uint32, mode iofs.FileMode) {
	w.T.Helper()
	must(w.T, errors.Join(w.WriteFile(name, []byte(quietScript)), w.Chown(name, uid, gid), w.Chmod(name, mode)))
}

// scanned runs a scan, and returns the only function.
func (c *cluster) scanned(d *Deployer) fs.Trigger {
	c.T.Helper()
	c.settle(d)
	list, err := c.Meta.Triggers(c.T.Context())
	must(c.T, err)
	if len(list) != 1 {
		c.T.Fatalf("the functions: %+v", list)
	}
	return list[0]
}

func TestWhoseRights(t *testing.T) {
	const folder, f = Dir + "/a", Dir + "/a/f.go"
	const open, team = iofs.ModeSetgid | iofs.ModeSticky | 0o777, iofs.ModeSetgid | 0o775
	type node struct {
		uid, gid uint32
		mode     iofs.FileMode
	}
	roots, adas := node{0, 0, 0o755}, node{ada, ada, 0o755}
	c := newCluster(t)
	d := c.idleDeployer()
	for _, tt := range []struct {
		name         string
		folder, file node
		more         func(w testcluster.World)
		want         string // uid:gid, or a part of the refusal
	}{
		{"root's", roots, node{0, 0, 0o664}, nil, "0:0"},
		{"a user's", roots, node{ada, staff, 0o664}, nil, "1001:50"},
		{"a user's, with root's group", roots, node{ada, 0, 0o644}, nil, "1001:65534"},
		{"root's, in a user's folder", node{ada, staff, 0o755}, node{0, 0, 0o644}, nil, "1001:50"},
		{"that folder has root's group", node{ada, 0, 0o755}, node{0, staff, 0o644}, nil, "1001:65534"},
		{"root's private one there", adas, node{0, 0, 0o600}, nil, "may not read"},
		{"in another user's folder", adas, node{bob, bob, 0o644}, nil, "user 1001 owns /triggers/a"},
		{"in a team's folder", node{0, staff, team}, node{bob, staff, 0o644}, nil, "1002:50"},
		{"in an open setgid folder", node{0, staff, open}, node{bob, staff, 0o644}, nil, "1002:65534"},
		{"in a setgid folder that an ACL opens", node{0, staff, team}, node{bob, staff, 0o644}, func(w testcluster.World) {
			must(t, w.SetXattr(folder, acl.Access, testcluster.ACLOf(7, 7, 7, 5)))
		}, "1002:65534"},
		{"world-writable", roots, node{ada, ada, 0o666}, nil, "every user may write"},
		{"root's, that a group may write", roots, node{0, staff, 0o664}, nil, "group 50 may write"},
		{"root's, that an ACL opens", roots, node{0, 0, 0o644}, func(w testcluster.World) {
			must(t, w.SetXattr(f, acl.Access, testcluster.ACLOf(6, 4, 6, 4)))
		}, "user 1002 may write"},
		{"root's, with a masked ACL", roots, node{0, 0, 0o644}, func(w testcluster.World) {
			must(t, w.SetXattr(f, acl.Access, testcluster.ACLOf(6, 4, 4, 4)))
		}, "0:0"},
		{"below two users' folders", adas, node{0, 0, 0o644}, func(w testcluster.World) {
			must(t, w.Chown(Dir, bob, bob))
		}, "could have put it there"},
		{"a part of a user's function is private", roots, node{0, 0, 0o600}, func(w testcluster.World) {
			makeScript(w, folder+"/a.go", ada, ada, 0o644)
		}, "may not read /triggers/a/f.go"},
		{"behind a user's link", roots, node{0, 0, 0o644}, func(w testcluster.World) {
			must(t, w.Rename(Dir, "/code"))
			w.SymlinkOf("/code", "/current", 0)
			w.SymlinkOf("/current", Dir, 0)
			must(t, errors.Join(w.Lchown("/current", ada, ada), w.Chown("/code", ada, ada)))
		}, "1001:1001"},
	} {
		c.AsRoot(func(w testcluster.World, _ *host.Host) { must(t, w.RemoveAll(Dir)) })
		for name := range c.registered() {
			c.Do(&fs.DropTrigger{Name: name})
		}
		c.AsRoot(func(w testcluster.World, _ *host.Host) {
			w.MakeFolder(folder, tt.folder.uid, tt.folder.gid, tt.folder.mode)
			makeScript(w, f, tt.file.uid, tt.file.gid, tt.file.mode)
			if tt.more != nil {
				tt.more(w)
			}
		})
		got := c.scanned(d)
		runsAs := fmt.Sprintf("%d:%d", got.Owner.UID, got.Owner.GID)
		if got.Version != "" && runsAs != tt.want || got.Version == "" && !strings.Contains(got.Refused, tt.want) {
			t.Errorf("%s: version %.8q runs as %s, refusal %q; want %s", tt.name, got.Version, runsAs, got.Refused, tt.want)
		}
	}
}

func TestRightsFollowTheFolder(t *testing.T) {
	c := newCluster(t)
	d := c.idleDeployer()
	c.AsRoot(func(w testcluster.World, _ *host.Host) { makeScript(w, Dir+"/a/f.go", 0, 0, 0o644) })
	for _, uid := range []uint32{0, ada, 0} {
		c.AsRoot(func(w testcluster.World, _ *host.Host) { must(t, w.Chown(Dir+"/a", uid, uid)) })
		if got := c.scanned(d); got.Owner.UID != uid || len(d.RightsChanges()) > 0 {
			t.Errorf("in a folder of user %d it runs as %d; changes: %v", uid, got.Owner.UID, d.RightsChanges())
		}
	}
}

// What an earlier release has deployed as root keeps running, and is listed, until it is saved.
func TestRightsAfterUpgrade(t *testing.T) {
	c := newCluster(t)
	const f = Dir + "/ada/f.go"
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		w.MakeFolder(Dir+"/ada", ada, ada, 0o755)
		makeScript(w, f, 0, 0, 0o644)
	})
	prog, err := script.Compile("ada.f", map[string]string{"ada.f.go": quietScript})
	must(t, err)
	a, err := c.Files.Resolve(t.Context(), f, true)
	must(t, err)
	old := registry.Registration(prog)
	old.Source = a.Ino
	c.Do(&fs.PutTrigger{Trigger: old, Source: []byte(quietScript)})

	d := c.idleDeployer()
	for range 2 {
		got, changes := c.scanned(d), d.RightsChanges()
		if got.Owner.UID != 0 || len(changes) != 1 || !strings.Contains(changes[0].Why, "/triggers/ada") {
			t.Fatalf("it runs as %d; changes: %v", got.Owner.UID, changes)
		}
	}
	c.Write(f, quietScript)
	if got := c.scanned(d); got.Owner.UID != ada || len(d.RightsChanges()) > 0 {
		t.Errorf("after a save it runs as %d; changes: %v", got.Owner.UID, d.RightsChanges())
	}
}

func TestRestoredScriptGoesLive(t *testing.T) {
	c := newCluster(t)
	d := c.idleDeployer()
	const f = Dir + "/f.go"
	c.Write(f, quietScript)
	good := c.scanned(d)
	c.Write(f, quietScript+"// bad\n")
	bad := c.scanned(d)

	back, err := Rollback(&bad, good.Version, []byte(quietScript), c.Clock())
	must(t, err)
	c.Do(&fs.PutTrigger{Trigger: back})
	c.AsRoot(func(w testcluster.World, _ *host.Host) { must(t, w.Chmod(f, 0o600)) })
	if got := c.scanned(c.idleDeployer()); got.Version != good.Version {
		t.Error("a restart has undone the rollback")
	}

	c.Write(f, quietScript+"// worse\n")
	c.scanned(d)
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		long := time.Unix(1e9, 0)
		must(t, errors.Join(w.WriteFile(f, []byte(quietScript)), w.Chtimes(f, long, long)))
	})
	if got := c.scanned(d); got.Version != good.Version {
		t.Error("the restored script is not live")
	}
}
