package console_test

import (
	"io"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// These are parts of TestSealedFolders.

func (o *office) snapshot(name string) {
	ask[admin.Snapshot](o.world, "snapshot.create", admin.SnapshotRequest{Name: []byte(name)})
}

func (o *office) wantOwner(name string, uid uint32) {
	o.t.Helper()
	if a, err := o.stat(name); err != nil || a.UID != uid {
		o.t.Errorf("%s belongs to %d, want %d: %v", name, a.UID, uid, err)
	}
}

func versionKeepsPresentRights(o *office) {
	o.folderOf(0, "/versions", 0o777)
	o.write(adaID, "/versions/pay", "draft", 0o644)
	o.snapshot("draft")
	o.ada.post("/put/versions/pay?replace=yes", "final").want(o.t, 204, "")
	o.ada.acts("/permissions/versions/pay", "bits=600", "saved")
	const restore, form = "/restore/.past/draft/versions/pay", "to=/versions/pay&confirmed=yes&replace=yes"
	o.ada.acts(restore, form, "Restored")
	o.ada.get("/download/versions/pay").want(o.t, 200, "draft")
	o.eve.reads(403, "/versions/pay")

	o.ada.acts("/grant/versions/pay", "with=bob&may=view", "Shared")
	o.ada.post("/put/versions/pay?replace=yes", "final").want(o.t, 204, "")
	o.snapshot("final")
	o.bob.post("/restore/.past/final/versions/pay", form).want(o.t, 403, "")
	o.ada.acts(restore, form, "Restored")
	o.bob.get("/download/versions/pay").want(o.t, 200, "draft")

	o.ada.acts("/grant/versions/pay", "with=bob&may=change", "Shared")
	o.snapshot("shared")
	o.bob.acts("/restore/.past/shared/versions/pay", form, "Restored")
	o.wantOwner("/versions/pay", adaID)
}

func restoreKeepsClosed(o *office) {
	o.admin.acts("/mkdir/", "name=firm&with=office", "closed to all but")
	o.ada.put("/firm/hr/pay", 204)
	o.ada.put("/firm/plan", 204)
	o.folderOf(0, "/yard", 0o777)
	o.folderOf(adaID, "/yard/shed", 0o700)
	for _, name := range []string{"private", "open", "not-eve", "given", "shed/key"} {
		o.write(adaID, "/yard/"+name, "text", 0o644)
	}
	o.snapshot("monday")
	o.ada.acts("/revoke/firm/hr", "with=office&confirmed=yes", "No longer")
	o.admin.acts("/grant/firm/plan", "with=eve&confirmed=yes", "Shared")
	o.chmod("/yard/private", 0o600)
	o.setACL("/yard/not-eve", acl.Access, acl.FromMode(0o644).With(acl.Entry{Tag: acl.NamedUser, ID: eveID}))
	o.admin.acts("/chown/yard/given", "owner=bob&group=bob", "saved")
	o.chmod("/yard/given", 0o600)
	const items = "item=private&item=open&item=not-eve&item=given&item=shed/key"
	o.admin.acts("/delete/yard", items+"&confirmed=yes", "Deleted")
	o.ada.acts("/delete/firm", "item=hr&item=plan&confirmed=yes", "Deleted")
	o.chmod("/yard/shed", 0o755)

	o.ada.acts("/restore/.past/monday/firm", "item=hr&item=plan", "Restored")
	o.admin.acts("/restore/.past/monday/yard", items, "Restored")
	o.ada.put("/firm/hr/later", 204)
	o.ada.reads(200, "/firm/hr/pay", "/yard/private", "/yard/shed/key")
	o.ada.reads(403, "/yard/given")
	o.bob.reads(200, "/firm/plan", "/yard/open", "/yard/not-eve")
	o.eve.reads(403, "/yard/not-eve")
	o.chmod("/firm/hr", 0o755) // so that only its entries keep bob out
	o.bob.reads(403, "/firm/hr/pay", "/firm/hr/later", "/yard/private", "/yard/shed/key")
}

// wantRights checks what a user may do with files, as "rw", "r" or "". It ignores their folders.
func (o *office) wantRights(user fs.Cred, want string, names ...string) {
	o.t.Helper()
	for _, name := range names {
		a, err := o.stat(name)
		check(o.t, err)
		list, err := acl.Read(o.t.Context(), o.files.Meta(), &a, acl.Access)
		check(o.t, err)
		got := ""
		if list.Permits(&a, &user, 4) {
			got += "r"
		}
		if list.Permits(&a, &user, 2) {
			got += "w"
		}
		if got != want {
			o.t.Errorf("%v has %q on %s, want %q; its ACL is %v", user, got, name, want, list)
		}
	}
}

func restoreKeepsLoweredShare(o *office) {
	o.admin.acts("/mkdir/", "name=studio&with=office", "closed to all but")
	for _, name := range []string{"plan", "kept", "saved", "team", "drafts/one"} {
		o.ada.put("/studio/"+name, 204)
	}
	shared := []string{"plan", "kept", "saved", "drafts"}
	for _, name := range shared {
		o.admin.acts("/grant/studio/"+name, "with=eve&may=change&confirmed=yes", "Shared")
	}
	o.snapshot("tuesday")
	o.ada.post("/put/studio/saved?replace=yes", "newer").want(o.t, 204, "")
	for _, name := range shared {
		o.admin.acts("/grant/studio/"+name, "with=eve&may=view&confirmed=yes", "Shared")
	}
	o.ada.acts("/grant/studio/team", "with=bob&may=view", "Shared")
	const items = "item=plan&item=team&item=drafts"
	o.ada.acts("/delete/studio", items+"&confirmed=yes", "Deleted")

	o.ada.acts("/restore/.past/tuesday/studio", items, "Restored")
	for _, name := range []string{"kept", "saved"} {
		o.ada.acts("/restore/.past/tuesday/studio/"+name, "confirmed=yes&to=/studio/old-"+name, "Restored")
	}
	o.ada.put("/studio/drafts/later", 204)
	lowered := []string{"/studio/plan", "/studio/old-kept", "/studio/old-saved", "/studio/drafts/one",
		"/studio/drafts/later"}
	o.eve.reads(200, lowered...)
	o.wantRights(fs.Cred{UID: eveID, GID: eveID}, "r", lowered...)
	o.eve.put("/studio/drafts/hers", 403)
	o.bob.post("/put/studio/plan?replace=yes", "his").want(o.t, 204, "")
	o.bob.reads(200, "/studio/team")
	o.bob.post("/put/studio/team?replace=yes", "his").want(o.t, 403, "")
}

func restoreKeepsStrangersOut(o *office) {
	const stranger, strangers = 7001, 7002
	noUser := acl.Entry{Tag: acl.NamedUser, ID: stranger}
	o.folderOf(0, "/park", 0o777)
	o.folderOf(adaID, "/park/gate", 0o750)
	o.folderOf(adaID, "/park/lawn", 0o755)
	for _, name := range []string{"user", "group", "moved", "gate/key"} {
		o.write(adaID, "/park/"+name, "text", 0o644)
	}
	o.setACL("/park/gate/key", acl.Access, acl.FromMode(0o600).With(acl.Entry{Tag: acl.NamedGroup, ID: adaID, Perm: 4}))
	o.setACL("/park/lawn", acl.Default, acl.FromMode(0o755))
	o.snapshot("wednesday")
	o.setACL("/park/user", acl.Access, acl.FromMode(0o644).With(noUser))
	o.setACL("/park/moved", acl.Access, acl.FromMode(0o644).With(noUser))
	o.setACL("/park/group", acl.Access, acl.FromMode(0o644).With(acl.Entry{Tag: acl.NamedGroup, ID: strangers}))
	o.setACL("/park/gate", acl.Access, acl.FromMode(0o750).With(noUser))
	o.setACL("/park/lawn", acl.Default, acl.FromMode(0o755).With(noUser))
	o.admin.acts("/move/park", "item=moved&to=/park/lawn", "Moved")
	o.admin.acts("/delete/park", "item=user&item=group&item=lawn&confirmed=yes", "Deleted")

	o.admin.acts("/restore/.past/wednesday/park", "item=user&item=group&item=moved&item=lawn", "Restored")
	o.admin.acts("/restore/.past/wednesday/park/gate/key", "confirmed=yes&to=/park/key", "Restored")
	o.ada.put("/park/lawn/later", 204)
	o.wantRights(fs.Cred{UID: stranger, GID: adaID}, "", "/park/user", "/park/moved", "/park/key", "/park/lawn/later")
	o.wantRights(fs.Cred{UID: 7003, GID: strangers}, "", "/park/group")
	o.wantRights(fs.Cred{UID: 7003, GID: adaID}, "r", "/park/user", "/park/group", "/park/key")
	o.eve.reads(200, "/park/user", "/park/group", "/park/lawn/later")
	o.ada.reads(200, "/park/moved")
}

func restoreReturnsNoOwnership(o *office) {
	o.folderOf(0, "/notices", 0o755)
	o.write(0, "/notices/rota", "text", 0o644)
	o.admin.acts("/chown/notices/rota", "owner=ada&group=ada", "saved")
	o.snapshot("thursday")
	o.admin.acts("/chown/notices/rota", "owner=bob&group=bob", "saved")
	o.admin.acts("/delete/notices/rota", "confirmed=yes", "Deleted")
	o.admin.acts("/restore/.past/thursday/notices", "item=rota", "Restored")
	o.wantRights(fs.Cred{UID: adaID, GID: adaID}, "r", "/notices/rota")
}

func restoreKeepsPipeClosed(o *office) {
	o.folderOf(0, "/pipes", 0o755)
	dir, err := o.stat("/pipes")
	check(o.t, err)
	_, err = o.files.Make(o.t.Context(), cred(0), &fs.Create{Parent: dir.Ino, Name: "jobs", Mode: fs.ModeFIFO})
	check(o.t, err)
	o.chmod("/pipes/jobs", 0o666)
	o.snapshot("friday")
	o.chmod("/pipes/jobs", 0o644)
	o.admin.acts("/delete/pipes", "item=jobs&confirmed=yes", "Deleted")
	o.admin.acts("/restore/.past/friday/pipes", "item=jobs", "Restored")
	o.wantRights(fs.Cred{UID: eveID, GID: eveID}, "r", "/pipes/jobs")
}

func restoreKeepsOwnShares(o *office) {
	clerk := o.addUser("name=clerk&groups=office,payroll")
	o.admin.acts("/mkdir/", "name=works&with=office", "closed to all but")
	o.admin.acts("/mkdir/works", "name=hr&with=payroll&confirmed=yes", "closed to all but")
	o.admin.put("/works/hr/pay", 204)
	o.admin.acts("/delete/works/hr", "confirmed=yes", "Deleted")
	o.admin.acts("/restore/.past/deleted/works/hr", "confirmed=yes", "Restored")
	clerk.reads(200, "/works/hr/pay")
	clerk.put("/works/hr/new", 204)
	o.bob.reads(403, "/works/hr/pay", "/works/hr/new")
}

func viewerReplacesNothing(o *office) {
	o.admin.acts("/mkdir/", "name=rules&with=office", "closed to all but")
	o.ada.put("/rules/policy", 204)
	o.ada.acts("/grant/rules/policy", "with=office&may=view", "Shared")
	o.bob.post("/put/rules/policy?check=3", "").want(o.t, 200, `{"error":`)
	o.bob.post("/put/rules/policy?replace=yes", "his").want(o.t, 403, "ask its owner")
	o.wantOwner("/rules/policy", adaID)

	// S3 lets whoever may change the folder replace the file, as a mount does. Its readers stay.
	key := admin.S3Key{Name: "editor", UID: 6001, GIDs: []uint32{6001}, Buckets: []string{"rules"}}
	key = ask[admin.NewS3Key](o.world, "s3.key.add", key).S3Key
	o.admin.acts("/grant/rules", "with=6001&may=change&confirmed=yes", "Shared")
	o.admin.acts("/grant/rules/policy", "with=6001&may=view&confirmed=yes", "Shared")
	_, err := s3test.New(o.node.S3Endpoint(), key.ID, key.Secret).OK(o.t.Context(), "PUT", "rules/policy", []byte("new"))
	check(o.t, err)
	o.bob.get("/download/rules/policy").want(o.t, 200, "new")
}

// A pause is a part of a body that yields nothing, and calls a function when its turn comes.
type pause func()

func (p pause) Read([]byte) (int, error) {
	p()
	return 0, io.EOF
}

func uploadEndsWithItsUser(o *office) {
	o.admin.acts("/mkdir/", "name=ledger&with=office", "closed to all but")
	o.ada.post("/put/ledger/sum", "hers").want(o.t, 204, "")
	for _, c := range []struct {
		name, call string
		status     int
	}{{"leaver", "user.set", 403}, {"removed", "user.remove", 401}} {
		user := o.addUser("groups=office&name=" + c.name)
		change := pause(func() {
			request := map[string]any{"name": c.name}
			if c.call == "user.set" {
				request["groups"] = []string{}
			}
			if _, err := admin.Call[admin.User](o.t.Context(), o.api, c.call, request); err != nil {
				o.t.Error(err)
			}
		})
		// The client sends the body only once the console has begun to read it.
		body := io.MultiReader(strings.NewReader("his"), change)
		user.send("POST", "/put/ledger/sum?replace=yes", body, "Expect", "100-continue").want(o.t, c.status, "")
	}
	o.ada.get("/download/ledger/sum").want(o.t, 200, "hers")
}
