package install

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/funcapi"
)

func (w *world) attr(p string) fs.Attr {
	w.t.Helper()
	a, err := w.files.Resolve(w.t.Context(), p, false)
	must(w.t, err)
	return a
}

func (w *world) chmod(p string, mode uint32) {
	w.t.Helper()
	_, err := w.files.SetAttr(w.t.Context(), &root, &fs.SetAttr{Ino: w.attr(p).Ino, Set: fs.SetMode, Mode: mode})
	must(w.t, err)
}

// TestRefusedFileIsNotAdopted: saved again as the owner's, these files would pass the deployer.
func TestRefusedFileIsNotAdopted(t *testing.T) {
	for name, c := range map[string]struct {
		owner, author fs.Cred
		mode          uint32
		refusal       string
	}{
		"a user's, for root":        {root, bob, 0o644, "f.params belongs to user 1002"},
		"another user's":            {ada, bob, 0o644, "f.params belongs to user 1002"},
		"writable by all":           {ada, ada, 0o666, "every user may write"},
		"root's, for others' group": {ada, fs.Cred{GID: bob.GID}, 0o664, "group 1002 may write"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			files := version("", wordParam)
			must(t, w.run(funcapi.InstallRequest{Action: funcapi.Install, Files: files, Owner: &c.owner}))
			w.chmod("/triggers/f", 0o1777)
			w.write(c.author, "/triggers/f/f.params", "In: /secret\n")
			w.chmod("/triggers/f/f.params", c.mode)
			w.live.Refused = "by the deployer"
			for _, action := range []funcapi.Action{funcapi.Set, funcapi.Upgrade, funcapi.Apply} {
				values := map[string]string{"Word": "new"}
				w.refused(funcapi.InstallRequest{Action: action, Files: files, Values: values, Force: true, AllowWider: true}, c.refusal)
			}
		})
	}
}

// TestRootsScriptTakesValuesOfItsUser: after sudo cp, the folder's owner still has the function.
func TestRootsScriptTakesValuesOfItsUser(t *testing.T) {
	w := newWorld(t)
	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Install, Files: version(""), Values: map[string]string{"In": "/a"}, Owner: &ada}))
	_, err := w.files.SetAttr(t.Context(), &root, &fs.SetAttr{Ino: w.live.Source, Set: fs.SetUID | fs.SetGID})
	must(t, err)
	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Set, Values: map[string]string{"In": "/b"}}))
	if got := w.read("/triggers/f/f.params"); got != "In: /b\n" || w.live.Owner.UID != ada.UID {
		t.Errorf("it runs as user %d with %q", w.live.Owner.UID, got)
	}
}

func TestPlantedFileLendsNoPermissions(t *testing.T) {
	w := newWorld(t)
	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Install, Files: version(""), Owner: &ada}))
	w.make(ada, "/triggers/f/data", fs.ModeDir|0o1777, "")
	w.make(bob, "/triggers/f/data/a", fs.ModeRegular|0o664, "")
	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Upgrade, Files: withData(map[string]string{"data/a": "code"}), Force: true}))
	w.expect("f:1001:755 [data:1001:777 [a:1001:644] f.go:1001:644 f.lock:0:644]")
}

func TestPermissionsStayWithTheirGroup(t *testing.T) {
	for gid, mode := range map[uint32]string{ada.GID: "660", 2000: "600"} {
		w := newWorld(t)
		must(t, w.run(funcapi.InstallRequest{Action: funcapi.Install, Files: version(""), Values: map[string]string{"In": "/a"}, Owner: &ada}))
		share := &fs.SetAttr{Ino: w.attr("/triggers/f/f.params").Ino, Set: fs.SetGID | fs.SetMode, GID: gid, Mode: 0o660}
		_, err := w.files.SetAttr(t.Context(), &root, share)
		must(t, err)
		must(t, w.run(funcapi.InstallRequest{Action: funcapi.Set, Values: map[string]string{"In": "/b"}}))
		w.expect("f:1001:755 [f.go:1001:644 f.lock:0:644 f.params:1001:" + mode + "]")
	}
}

func TestNewOwnerGetsNoOtherFunction(t *testing.T) {
	for _, c := range []struct{ from, to fs.Cred }{{ada, root}, {root, ada}} {
		w := newWorld(t)
		must(t, w.run(funcapi.InstallRequest{Action: funcapi.Install, Files: version(""), Owner: &c.from}))
		w.make(root, "/triggers/f/sub", fs.ModeDir|0o755, "")
		w.write(root, "/triggers/f/sub/g.go", source("on arrive /**"))
		upgrade := funcapi.InstallRequest{Action: funcapi.Upgrade, Files: version("", wordParam), Owner: &c.to, AllowWider: true}
		w.refused(upgrade, "/triggers/f/sub/g.go")
		upgrade.Owner = &c.from
		must(t, w.run(upgrade))
	}
}

func TestFormerOwnerKeepsNoWriteAccess(t *testing.T) {
	w := newWorld(t)
	files := withData(map[string]string{"data/a": ""})
	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Install, Files: files, Owner: &ada}))
	w.chmod("/triggers/f", 0o2777)
	forAda := acl.List{
		{Tag: acl.Owner, Perm: 7}, {Tag: acl.NamedUser, ID: ada.UID, Perm: 7}, {Tag: acl.OwningGroup},
		{Tag: acl.Mask, Perm: 7}, {Tag: acl.Other},
	}
	data := w.attr("/triggers/f/data").Ino
	for _, name := range []string{acl.Access, acl.Default} {
		must(t, w.files.SetXattr(t.Context(), &ada, &fs.SetXattr{Ino: data, Name: name, Value: forAda.Bytes()}))
	}
	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Upgrade, Files: files, Owner: &bob, AllowWider: true}))
	w.expect("f:1002:755 [data:1002:750 [a:1002:644] f.go:1002:644 f.lock:0:644]")
	for _, name := range []string{acl.Access, acl.Default} {
		if _, err := w.in.Meta.GetXattr(t.Context(), data, name); err == nil {
			t.Errorf("the folder still has %s", name)
		}
	}
}

func TestValuesWithAURLArePrivate(t *testing.T) {
	w := newWorld(t)
	files := version("", "//wake:param url\nvar Hook = \"https://example.com/\"")
	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Install, Files: files, Values: map[string]string{"In": "/a"}, Owner: &ada}))
	w.expect("f:1001:755 [f.go:1001:644 f.lock:0:644 f.params:1001:644]")

	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Set, Values: map[string]string{"Hook": "https://example.com/s3cret"}, Force: true}))
	w.expect("f:1001:755 [f.go:1001:644 f.lock:0:644 f.params:1001:600]")
}
