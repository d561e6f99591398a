package console_test

import (
	"fmt"
	"path"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestOwnerDecides has the cases of sharing that need a mount's tools, or that the model of teams
// does not make.
func TestOwnerDecides(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	newOffice(t).run(map[string]func(*office){
		"hard links": shareLeavesLinkedFiles, "private file": ownerOpensNothingPrivate, "script": scriptKeepsItsOwner,
		"nested share": colleagueKeepsWhatHeMayChange, "one file": ownerSharesColleaguesFile,
		"homes": homesStayWithTheirUsers, "former member": formerMemberLosesHisFiles,
		"take out": takenOutFilesAreInTrash, "no account": strangerLosesHisFiles,
		"given": ownerDecidesAboutWhatIsGiven, "take over": moverResharesWhatHeTakesOut,
	})
}

func (w *world) link(from, to string) {
	w.t.Helper()
	file, err := w.stat(from)
	check(w.t, err)
	dir, err := w.stat(path.Dir(to))
	check(w.t, err)
	_, err = w.files.Link(w.t.Context(), cred(0), file.Ino, dir.Ino, path.Base(to))
	check(w.t, err)
	check(w.t, w.files.Meta().Sync(w.t.Context()))
}

func (o *office) wantOwnerOfAll(uid uint32, names ...string) {
	o.t.Helper()
	for _, name := range names {
		if a, err := o.stat(name); err != nil || a.UID != uid {
			o.t.Errorf("%s belongs to %d, want %d: %v", name, a.UID, uid, err)
		}
	}
}

// adaShares makes a closed folder of ada, which a colleague may change.
func (o *office) adaShares(dir, with string) {
	o.t.Helper()
	o.folderOf(adaID, dir, 0o700)
	o.ada.acts("/grant"+dir, "may=change&with="+with, "Shared")
}

func shareLeavesLinkedFiles(o *office) {
	o.adaShares("/links", "bob")
	o.bob.put("/links/inside", 204)
	o.bob.put("/links/dir/other", 204)
	o.bob.put("/home/bob/outside", 204)
	o.link("/links/inside", "/links/dir/second")
	o.link("/home/bob/outside", "/links/outside")
	before, err := o.stat("/links/outside")
	check(o.t, err)

	o.ada.acts("/grant/links", "with=eve&confirmed=yes", "hard link outside the folder: /links/outside.")
	o.ada.acts("/revoke/links", "with=bob&confirmed=yes", "hard link outside the folder: /links/outside.")
	o.ada.post("/grant/links/outside", "with=eve").want(o.t, 403, "")
	o.eve.reads(200, "/links/inside")
	o.wantOwnerOfAll(adaID, "/links/inside", "/links/dir")
	if after, err := o.stat("/links/outside"); err != nil || after.Version != before.Version {
		o.t.Errorf("the file was %+v, and is %+v: %v", before, after, err)
	}
}

func ownerOpensNothingPrivate(o *office) {
	o.adaShares("/secrets", "bob")
	o.folderOf(0, "/pool", 0o777)
	o.bob.put("/pool/diary", 204)
	o.bob.put("/pool/closed/HIDDEN", 204)
	o.chmod("/pool/diary", 0o600)
	o.chmod("/pool/closed", 0o700)
	o.move(adaID, "/pool/diary", "/secrets/diary")
	o.move(adaID, "/pool/closed", "/secrets/closed")

	o.ada.acts("/grant/secrets", "with=eve&confirmed=yes", "can decide about /secrets/closed, /secrets/diary.")
	o.ada.acts("/grant/secrets", "with=bob&confirmed=yes", "Who can change something: bob (closed).")
	o.ada.post("/grant/secrets/diary", "with=eve").want(o.t, 403, "")
	o.ada.post("/grant/secrets/closed/missing", "with=eve").want(o.t, 403, "")
	o.ada.reads(403, "/secrets/diary", "/secrets/closed/HIDDEN")
	o.eve.reads(403, "/secrets/diary", "/secrets/closed/HIDDEN")

	o.admin.acts("/revoke/secrets", "with=bob&confirmed=yes", "the owner: eve.")
	o.wantOwnerOfAll(adaID, "/secrets/diary", "/secrets/closed/HIDDEN")
}

func ownerDecidesAboutWhatIsGiven(o *office) {
	o.adaShares("/given", "bob")
	o.bob.put("/home/bob/private/file", 204)
	o.bob.put("/given/created", 204)
	o.chmod("/home/bob/private/file", 0o600)
	o.chmod("/home/bob/private", 0o700)
	o.chmod("/given/created", 0o600)
	o.move(bobID, "/home/bob/private", "/given/moved")
	o.bob.acts("/mkdir/given", "name=closed&with=bob", "a shared folder of ada, who can open it too")
	o.bob.put("/given/closed/file", 204)
	files := []string{"/given/moved/file", "/given/created", "/given/closed/file"}

	o.ada.post("/grant/given", "with=eve").want(o.t, 200, "/given/moved")
	o.eve.reads(403, files...)
	o.ada.acts("/grant/given", "with=bob&may=view&confirmed=yes", "Who can change something: nobody.")
	o.wantOwnerOfAll(adaID, append(files, "/given/moved", "/given/closed")...)
	o.ada.reads(200, files...)
	o.bob.post("/put/given/moved/new", "his").want(o.t, 403, "")
}

func scriptKeepsItsOwner(o *office) {
	o.adaShares("/code", "bob")
	o.bob.put("/code/main.go", 204)
	o.ada.acts("/grant/code", "with=eve&may=change", "can decide about /code/main.go.")
	o.eve.reads(200, "/code/main.go")
	o.eve.post("/put/code/main.go?replace=yes", "hers").want(o.t, 403, "")
	o.ada.acts("/revoke/code", "with=bob&confirmed=yes", "can decide about /code/main.go.")
	o.wantOwnerOfAll(bobID, "/code/main.go")
}

func colleagueKeepsWhatHeMayChange(o *office) {
	o.adaShares("/nested", "office")
	o.ada.put("/nested/inner/first", 204)
	o.ada.acts("/grant/nested/inner", "with=bob&may=change", "Shared")
	for _, name := range []string{"/nested/outer", "/nested/his/file", "/nested/inner/his"} {
		o.bob.put(name, 204)
	}
	o.ada.acts("/grant/nested", "with=eve", "Shared") // which names bob in his folder's default ACL
	o.ada.put("/nested/his/hers", 204)

	o.ada.acts("/grant/nested", "with=office&may=view", "Who can change something: bob (inner).")
	o.wantOwnerOfAll(adaID, "/nested/outer", "/nested/his", "/nested/his/file")
	o.wantOwnerOfAll(bobID, "/nested/inner/his")
	o.ada.put("/nested/his/later", 204)
	for _, name := range []string{"/nested/outer", "/nested/his/hers", "/nested/his/later"} {
		o.bob.reads(200, name)
		o.bob.post("/put"+name+"?replace=yes", "his").want(o.t, 403, "")
	}
}

func ownerSharesColleaguesFile(o *office) {
	o.adaShares("/one", "bob")
	o.bob.put("/one/dir/file", 204)
	o.bob.put("/one/dir/beside", 204)
	o.ada.get("/permissions/one/dir/file").want(o.t, 200, `id="grant"`)
	o.ada.acts("/grant/one/dir/file", "with=eve", "the owner: ada, eve.")
	o.eve.reads(200, "/one/dir/file")
	o.eve.reads(403, "/one/dir/beside")
	o.eve.post("/grant/one/dir/file", "with=office").want(o.t, 403, "")
	o.bob.post("/revoke/one/dir", "with=ada&confirmed=yes").want(o.t, 403, "keeps access")
	o.ada.put("/one/dir/hers", 204)
	o.bob.acts("/grant/one/dir", "with=ada&may=view", "Shared")
	o.wantOwnerOfAll(adaID, "/one/dir/hers")

	o.ada.acts("/revoke/one/dir/file", "with=eve", "the owner: ada.")
	o.eve.reads(403, "/one/dir/file")
}

func homesStayWithTheirUsers(o *office) {
	const kimID = 5020
	o.folderOf(0, "/staff", 0o755)
	o.folderOf(bobID, "/staff/project", 0o700)
	o.admin.acts("/grant/staff", "with=office&confirmed=yes", "Shared")
	o.admin.acts("/grant/staff", "with=eve&may=change&confirmed=yes", "Shared")
	o.admin.acts("/revoke/staff", "with=eve&confirmed=yes", "No longer")
	o.wantOwnerOfAll(bobID, "/staff/project")

	o.addUser(fmt.Sprint("name=kim&groups=office&home=/staff/kim&uid=", kimID)).put("/staff/kim/file", 204)
	o.admin.acts("/grant/staff", "with=office&may=change&confirmed=yes", "Shared")
	o.admin.acts("/revoke/staff", "with=office&confirmed=yes", "No longer")
	o.wantOwnerOfAll(kimID, "/staff/kim", "/staff/kim/file")
}

func formerMemberLosesHisFiles(o *office) {
	o.adaShares("/former", "office")
	const leeID = 5021
	lee := o.addUser(fmt.Sprint("name=lee&groups=office&uid=", leeID))
	lee.put("/former/his", 204)
	o.ada.put("/former/info/file", 204)
	o.ada.acts("/grant/former/info", "with=lee", "Shared")
	o.adaShares("/former-closed", "office")
	lee.put("/former-closed/his", 204)
	for i := range 250 { // more than the page of shares searches
		o.folderOf(0, fmt.Sprint("/archive", i), 0o755)
	}
	o.folderOf(0, "/archive99/far", 0o755)
	o.adaShares("/archive99/far/team", "office")
	lee.put("/archive99/far/team/his", 204)
	o.admin.acts("/users/lee", "role=user", "Saved")

	lee.reads(403, "/former/his")
	lee.reads(200, "/former/info/file")
	o.wantOwnerOfAll(adaID, "/former/his", "/former-closed/his", "/archive99/far/team/his")
	o.ada.acts("/grant/former-closed", "with=lee&may=view", "Shared")
	lee.reads(200, "/former-closed/his")
	lee.post("/put/former-closed/his?replace=yes", "again").want(o.t, 403, "")
}

func strangerLosesHisFiles(o *office) {
	o.adaShares("/stranger", "group:777")
	member := &fs.Cred{UID: 4242, GID: 777}
	check(o.t, o.files.WriteFile(o.t.Context(), member, "/stranger/file", nil, 0o666))
	o.ada.acts("/grant/stranger", "with=group:777", "the owner: the group 777. Who can change something: nobody.")
	o.wantOwnerOfAll(adaID, "/stranger/file")

	o.adaShares("/stranger-left", "group:777") // no account tells that he has left the group
	check(o.t, o.files.WriteFile(o.t.Context(), &fs.Cred{UID: 4242, GID: 4242, Groups: []uint32{777}}, "/stranger-left/file", nil, 0o666))
	o.ada.acts("/grant/stranger-left", "with=4242&may=view&confirmed=yes", "Shared")
	o.wantOwnerOfAll(adaID, "/stranger-left/file")
}

func takenOutFilesAreInTrash(o *office) {
	o.adaShares("/plan", "office")
	o.ada.put("/plan/contracts/signed/a", 204)
	o.ada.put("/plan/contracts/locked", 204)
	o.ada.put("/plan/note", 204)
	o.chmod("/plan/contracts/locked", 0o600)
	o.bob.put("/plan/his", 204)

	o.bob.acts("/rename/plan/contracts", "to=deals", "Renamed")
	o.bob.acts("/move/plan/his", "to=/home/bob", "Moved")
	o.bob.acts("/move/plan/deals", "to=/home/bob&reshare=on", "now belong to you")
	o.move(bobID, "/plan/note", "/home/bob/note")
	o.wantOwnerOfAll(bobID, "/home/bob/deals/signed/a")
	o.bob.reads(403, "/home/bob/deals/locked")
	o.bob.post("/put/home/bob/deals/signed/a?replace=yes", "his").want(o.t, 204, "")

	o.ada.acts("/revoke/plan", "with=office&confirmed=yes", "No longer")
	o.ada.get("/trash/plan").want(o.t, 200, "<bdi>deals<")
	o.ada.get("/trash/plan").want(o.t, 200, "<bdi>note<")
	o.ada.get("/files/.past/deleted/plan/his").want(o.t, 404, "")
	o.ada.acts("/restore/.past/deleted/plan/deals", "confirmed=yes", "Restored")
	o.ada.acts("/restore/.past/deleted/plan/note", "confirmed=yes", "Restored")
	for _, name := range []string{"/plan/deals/signed/a", "/plan/deals/locked", "/plan/note"} {
		o.ada.get("/download"+name).want(o.t, 200, "text")
		o.bob.reads(403, name)
	}
}

func moverResharesWhatHeTakesOut(o *office) {
	o.admin.acts("/mkdir/", "name=first&with=office", "ready")
	o.admin.acts("/mkdir/", "name=second&with=bob", "ready")
	o.admin.acts("/grant/second", "with=eve&confirmed=yes", "Shared")
	o.admin.put("/first/dir/file", 204)
	o.admin.put("/first/stays/file", 204)

	o.bob.acts("/move/first/stays", "to=/first/dir&reshare=on", "Moved")
	o.wantOwnerOfAll(0, "/first/dir/stays/file")
	o.bob.acts("/move/first/dir", "to=/second&reshare=on", "now belong to you")
	o.eve.reads(200, "/second/dir/file", "/second/dir/stays/file")
	o.bob.get("/trash/first").want(o.t, 200, "<bdi>dir<")
}
