package console_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

func TestOfficeWork(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	newOffice(t).run(map[string]func(*office){
		"move to another quota": moveAcrossQuotas, "move that does not fit": moveIsAllOrNothing,
		"move another's folder": carriedFolderAdmitsNobodyNew, "size": sizeOfWhatIsVisible,
		"trash": trashFollowsItsFolder, "trash behind a secret": trashKeepsNewNameSecret,
		"successor": successorFindsHome, "suspension": suspendAndResume,
		"undo": undoReturnsTheFilesThemselves, "undo without rights": undoLendsNoRights,
		"move to an owning group": moveSharesWithOwningGroup, "link from the log": garbledLinkFindsItsFile,
	})
}

func (o *office) setQuota(dir, size string) {
	o.t.Helper()
	o.admin.post("/history/quota", "folder="+dir+"&size="+size).want(o.t, 303, "")
}

func (o *office) inodeOf(name string) fs.Ino {
	o.t.Helper()
	a, err := o.stat(name)
	check(o.t, err)
	return a.Ino
}

func moveAcrossQuotas(o *office) {
	o.setQuota("/home/ada", "1GiB")
	o.admin.acts("/mkdir/", "name=team&with=office", "ready")
	o.ada.put("/home/ada/offer/drafts/a", 204)
	o.ada.acts("/mkdir/home/ada/offer", "name=empty", "ready")
	before := o.inodeOf("/home/ada/offer/drafts/a")

	o.ada.acts("/move/home/ada", "item=offer&to=/team&reshare=yes", "Moved")
	o.bob.reads(200, "/team/offer/drafts/a")
	o.bob.put("/team/offer/drafts/b", 204)
	o.bob.put("/team/offer/empty/c", 204)
	o.eve.reads(403, "/team/offer/drafts/a")
	o.ada.post("/delete/home/ada/offer", "").want(o.t, 404, "")
	if o.inodeOf("/team/offer/drafts/a") != before {
		o.t.Error("the file is another one")
	}

	o.ada.put("/home/ada/private/a", 204)
	o.ada.acts("/move/home/ada", "item=private&to=/team", "Moved")
	o.bob.reads(403, "/team/private/a")
	o.ada.put("/team/private/later", 204)
	o.bob.reads(403, "/team/private/later")
}

func moveIsAllOrNothing(o *office) {
	o.folderOf(adaID, "/from", 0o755)
	o.folderOf(adaID, "/small", 0o755)
	o.setQuota("/small", "10B")
	names := []string{"/from/dir/a", "/from/dir/b", "/from/dir/sub/c"}
	for _, name := range names {
		o.ada.put(name, 204)
	}
	o.ada.post("/move/from", "item=dir&to=/small").want(o.t, 507, "nothing was moved")

	o.ada.reads(200, names...)
	o.ada.get("/files/small").want(o.t, 200, "This folder is empty")

	// Another user's folder stays the same, with its quota.
	o.setQuota("/small", "1MiB")
	o.folderOf(bobID, "/from/dir/sub", 0o555)
	o.setQuota("/from/dir/sub", "1MiB")
	sub := o.inodeOf("/from/dir/sub")
	o.ada.acts("/move/from", "item=dir&to=/small", "Moved")
	if o.inodeOf("/small/dir/sub") != sub {
		o.t.Error("the folder was made anew")
	}
	o.ada.reads(200, "/small/dir/sub/c")
}

func undoReturnsTheFilesThemselves(o *office) {
	o.folderOf(0, "/undo", 0o777)
	o.folderOf(bobID, "/undo/dir", 0o777)
	o.write(bobID, "/undo/dir/his", "text", 0o644)
	o.write(adaID, "/undo/dir/tool", "text", 0o755)
	o.chmod("/undo/dir/tool", 0o4755)
	_, err := o.files.Link(o.t.Context(), cred(0), o.inodeOf("/undo/dir/his"), o.inodeOf("/undo/dir"), "link")
	check(o.t, err)
	o.setQuota("/undo/dir", "10B")
	describe := func() (text string) {
		for _, name := range []string{"", "/his", "/link", "/tool"} {
			a, err := o.stat("/undo/dir" + name)
			check(o.t, err)
			text += fmt.Sprintf("%s: inode %d, owner %d, mode %o, %d links\n", name, a.Ino, a.UID, a.Mode, a.Nlink)
		}
		return text
	}

	before := describe()
	o.ada.acts("/delete/undo/dir", "confirmed=yes", "Deleted")
	o.ada.acts("/restore/.past/deleted/undo/dir", "confirmed=yes&earlier=yes", "Restored")
	if after := describe(); after != before {
		o.t.Errorf("the folder had\n%sand has\n%s", before, after)
	}
	o.ada.put("/undo/dir/more", 507)
}

func undoLendsNoRights(o *office) {
	o.folderOf(0, "/lend", 0o777)
	for name, c := range map[string]struct {
		deleter *visitor
		mode    uint32
	}{"/lend/withdrawn": {o.bob, 0o644}, "/lend/tool": {o.ada, 0o4755}, "/lend/script.go": {o.ada, 0o644}} {
		o.write(bobID, name, "text", 0o644)
		o.chmod(name, c.mode)
		c.deleter.acts("/delete"+name, "confirmed=yes", "Deleted")
		o.ada.acts("/restore/.past/deleted"+name, "confirmed=yes", "Restored")
		if a, err := o.stat(name); err != nil || a.UID != adaID || a.Mode&fs.ModeSetUID != 0 {
			o.t.Errorf("%s has the owner %d and the mode %o: %v", name, a.UID, a.Mode, err)
		}
	}

	o.write(bobID, "/lend/other.go", "text", 0o644)
	o.ada.post("/delete/lend/other.go", "").want(o.t, 200, "would own 1 item")

	o.ada.deletes("/lend/late")
	o.chmod("/lend", 0o755)
	o.ada.post("/restore/.past/deleted/lend/late", "confirmed=yes").want(o.t, 403, "")
}

func moveSharesWithOwningGroup(o *office) {
	o.folderOf(0, "/owned", 0o2770)
	o.admin.acts("/chown/owned", "owner=ada&group=office", "saved")
	o.folderOf(adaID, "/apart", 0o755)
	o.write(adaID, "/apart/in", "text", 0o600)
	o.ada.post("/move/apart/in", "open=/owned").want(o.t, 200, "Also share it with")
	o.ada.acts("/move/apart/in", "to=/owned&reshare=on", "Moved")
	o.write(adaID, "/owned/out", "text", 0o640)
	o.bob.reads(200, "/owned/in", "/owned/out")

	o.ada.acts("/move/owned", "item=in&item=out&to=/apart&reshare=on", "Moved")
	o.bob.reads(403, "/apart/in", "/apart/out")
}

func garbledLinkFindsItsFile(o *office) {
	const link = "/files/caf%EF%BF%BD/in/%EF%BF%BD%EF%BF%BD.txt"
	o.write(0, "/caf\xe9/in/\xe4\xf6.txt", "text", 0o644)
	if to := o.ada.get(link).Header.Get("Location"); to != "/files/caf%E9/in/%E4%F6.txt" {
		o.t.Errorf("the link leads to %q", to)
	}

	o.chmod("/caf\xe9/in", 0o711)
	if to := o.ada.get(link).Header.Get("Location"); to != "" {
		o.t.Errorf("a user who may not list the folder learns of %q", to)
	}
}

// The folder's group has no access, and bob is in it. ada cannot give her copy that group.
func carriedFolderAdmitsNobodyNew(o *office) {
	o.folderOf(eveID, "/open", 0o777)
	o.folderOf(adaID, "/open/dir", 0o755)
	o.write(adaID, "/open/dir/file", "text", 0o644)
	_, err := o.files.SetAttr(o.t.Context(), cred(0), &fs.SetAttr{Ino: o.inodeOf("/open/dir"), Set: fs.SetGID, GID: bobID})
	check(o.t, err)
	o.setACL("/open/dir", acl.Access, acl.FromMode(0o705))
	o.folderOf(adaID, "/limited", 0o755)
	o.setQuota("/limited", "1MiB")
	o.bob.reads(403, "/open/dir/file")

	o.ada.acts("/move/open", "item=dir&to=/limited", "Moved")
	o.bob.reads(403, "/limited/dir/file")
	o.eve.reads(200, "/limited/dir/file")
}

func sizeOfWhatIsVisible(o *office) {
	o.folderOf(adaID, "/sized", 0o755)
	o.write(adaID, "/sized/open/deep/a", strings.Repeat("a", 100), 0o644)
	o.write(adaID, "/sized/open/closed/HIDDEN/b", strings.Repeat("b", 20), 0o644)
	o.write(adaID, "/sized/c", "ccc", 0o644)
	o.chmod("/sized/open/closed", 0o700)

	o.ada.get("/size/sized").want(o.t, 200, "<dd>123").want(o.t, 200, ">120").lacks(o.t, "at least")
	o.bob.get("/size/sized").want(o.t, 200, "<dd>at least 103").want(o.t, 200, "leaves out 1 folder")
	o.bob.get("/size/sized/open").want(o.t, 200, ">closed<td>").lacks(o.t, "HIDDEN")
	o.bob.get("/size/sized/open/closed").want(o.t, 403, "")
	o.admin.get("/users").want(o.t, 200, `"/size/home/bob"`)
}

// deletes uploads files, and deletes them.
func (v *visitor) deletes(names ...string) {
	v.w.t.Helper()
	for _, name := range names {
		v.put(name, 204)
		v.post("/delete"+name, "confirmed=yes").want(v.w.t, 303, "")
	}
}

func trashFollowsItsFolder(o *office) {
	o.folderOf(adaID, "/t", 0o755)
	o.ada.deletes("/t/old/first", "/t/old/sub/second", "/t/old/leaves/third")
	o.ada.acts("/rename/t/old", "to=new", "Renamed")
	o.ada.acts("/rename/t/new/leaves", "to=/t/left", "Renamed")
	o.ada.deletes("/t/new/fourth")
	o.ada.acts("/mkdir/t", "name=old", "ready")

	for dir, want := range map[string]string{
		"/": "first second third fourth", "/t": "first second third fourth", "/t/new": "first second fourth",
		"/t/new/sub": "second", "/t/left": "third", "/t/old": "",
	} {
		page := o.ada.get("/trash"+dir).want(o.t, 200, "").lacks(o.t, "<bdi>leaves<")
		for name := range strings.FieldsSeq("first second third fourth") {
			if strings.Contains(page.text, "<bdi>"+name+"<") != strings.Contains(want, name) {
				o.t.Errorf("the trash of %s is wrong about %s; it should have %q", dir, name, want)
			}
		}
	}

	o.ada.acts("/restore/.past/deleted", "item=t/old/first&item=t/old/sub/second&item=t/old/leaves/third", "Restored")
	o.ada.reads(200, "/t/new/first", "/t/new/sub/second", "/t/left/third")
	o.ada.get("/files/t/old").want(o.t, 200, "This folder is empty")
	o.ada.get("/trash/t/new").lacks(o.t, "<bdi>first<")
}

func trashKeepsNewNameSecret(o *office) {
	o.folderOf(adaID, "/unlisted", 0o711)
	o.folderOf(adaID, "/unlisted/known", 0o777)
	o.ada.deletes("/unlisted/known/file")
	o.ada.acts("/rename/unlisted/known", "to=HIDDEN", "Renamed")

	o.ada.get("/files/.past/deleted/unlisted/known/file").want(o.t, 200, "HIDDEN")
	o.eve.get("/files/.past/deleted/unlisted/known/file").want(o.t, 200, "").lacks(o.t, "HIDDEN")
	o.eve.get("/trash/").want(o.t, 200, "").lacks(o.t, "HIDDEN")
}

func successorFindsHome(o *office) {
	o.addUser("name=kim").put("/home/kim/notes", 204)
	o.admin.post("/users/kim/remove", "").want(o.t, 200, "successor")
	o.admin.post("/users/kim/remove", "confirmed=yes").want(o.t, 303, "")
	o.admin.acts("/chown/home/kim", "owner=bob&group=bob&below=yes", "saved")

	o.bob.get("/shared").want(o.t, 200, `<tr><td><a href="/files/home/kim"`).lacks(o.t, `<tr><td><a href="/files/home/bob"`)
	o.bob.reads(200, "/home/kim/notes")
	o.eve.get("/shared").lacks(o.t, "kim")
}

func suspendAndResume(o *office) {
	const lee = 5010
	user, stranger := o.addUser(fmt.Sprint("name=lee&role=administrator&uid=", lee)), &visitor{w: o.world}
	user.put("/home/lee/file", 204)
	link := o.copied(user.post("/share/home/lee/file", "for=1h"))
	key := admin.S3Key{Name: "lees", UID: lee, GIDs: []uint32{lee}, AllBuckets: true}
	byKey := o.logIn(ask[admin.NewS3Key](o.world, "s3.key.add", key).S3Key)
	user.post("/access/key", "name=issued&user=7:8&all=yes").want(o.t, 200, "")
	invitation := o.copied(user.post("/users", "name=max"))
	login := url.Values{"key": {"lee"}, "secret": {password}}.Encode()

	user.post("/users/lee/suspend", "confirmed=yes").want(o.t, 400, "yourself")
	o.admin.post("/users/lee/suspend", "").want(o.t, 200, "the key issued")
	o.admin.acts("/users/lee/suspend", "confirmed=yes", ">suspended<")
	user.put("/home/lee/other", 401)
	byKey.put("/home/lee/other", 401)
	stranger.get(link).want(o.t, 403, "")
	stranger.post("/login", login).want(o.t, 403, "suspended")
	o.admin.post("/users/lee/invite", "").want(o.t, 400, "suspended")
	o.admin.post("/access/key", "name=more&user=lee&all=yes").want(o.t, 400, "suspended")
	o.admin.post("/users", "name=lee").want(o.t, 400, "already")
	o.wantSuspendedKeys("issued", "lees")

	o.admin.acts("/users/lee/resume", "", "Resumed lee.")
	o.wantSuspendedKeys()
	user.put("/home/lee/other", 401)
	stranger.get(link).want(o.t, 200, "text")
	stranger.get(invitation).want(o.t, 403, "")
	byKey.reads(200, "/home/lee/file")
	user.post("/login", login).want(o.t, 303, "")
	user.put("/home/lee/other", 204)
}

func (o *office) wantSuspendedKeys(want ...string) {
	o.t.Helper()
	var got []string
	for _, k := range ask[[]admin.S3Key](o.world, "s3.key.list", nil) {
		if k.Suspended {
			got = append(got, k.Name)
		}
	}
	if !slices.Equal(got, want) {
		o.t.Errorf("the keys %q are suspended, want %q", got, want)
	}
}
