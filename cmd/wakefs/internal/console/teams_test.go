package console_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// An office has the members ada and bob, and the outsider eve. Their IDs are 5001 to 5003.
type office struct {
	*world
	ada, bob, eve *visitor
}

const adaID, bobID, eveID = 5001, 5002, 5003

func newOffice(t *testing.T) *office {
	w := newWorld(t)
	add := func(name string, uid int, groups string) *visitor {
		return w.addUser(fmt.Sprintf("name=%s&uid=%d&groups=%s", name, uid, groups))
	}
	return &office{w, add("ada", adaID, "office"), add("bob", bobID, "office"), add("eve", eveID, "")}
}

// run runs each part as a subtest, on the same node, and always in the same order.
func (o *office) run(parts map[string]func(*office)) {
	top := o.t
	for _, name := range slices.Sorted(maps.Keys(parts)) {
		top.Run(name, func(t *testing.T) {
			o.t = t
			parts[name](o)
		})
		o.t = top
		o.removeNewMembers()
	}
}

// removeNewMembers takes the users that a part has added out of their groups, so that no later part
// shares a folder with them.
func (o *office) removeNewMembers() {
	for _, u := range ask[[]admin.User](o.world, "user.list", nil) {
		if u.UID != adaID && u.UID != bobID && len(u.Groups) > 0 {
			ask[admin.User](o.world, "user.set", map[string]any{"name": u.Name, "groups": []string{}})
		}
	}
}

// setACL does what setfacl does on a mount.
func (w *world) setACL(name, which string, list acl.List) {
	w.t.Helper()
	a, err := w.stat(name)
	check(w.t, err)
	check(w.t, w.files.SetXattr(w.t.Context(), cred(0), &fs.SetXattr{Ino: a.Ino, Name: which, Value: list.Bytes()}))
	check(w.t, w.files.Meta().Sync(w.t.Context()))
}

// folderOf makes a folder without ACLs for a user.
func (w *world) folderOf(uid uint32, name string, mode uint32) {
	w.t.Helper()
	a, err := w.files.MkdirAll(w.t.Context(), cred(0), name, 0o755)
	check(w.t, err)
	_, err = w.files.SetAttr(w.t.Context(), cred(0), &fs.SetAttr{Ino: a.Ino, Set: fs.SetUID | fs.SetGID, UID: uid, GID: uid})
	check(w.t, err)
	w.chmod(name, mode)
}

func TestSealedFolders(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	newOffice(t).run(map[string]func(*office){
		"share": shareOpensNothingBeside, "foreign": shareSealsForeignFiles, "move": moveSeals,
		"restore": restoreSeals, "membership": guestJoinsAndLeaves, "old passages": oldPassages,
		"permissions": closingReachesNewFiles, "owner": newOwner, "new version": newVersionOfSharedFile,
		"move home": movedFolderPassesOnItsOwner, "closed below": closedFolderInTeamFolder,
		"a colleague's file": moveClosesTeamFile, "restore for a team": restoreLeavesTeamItsAccess,
		"undo by a colleague": undoKeepsFormerOwner, "closing one's own": closedFolderPassesOnItsOwner,
		"restore a version": versionKeepsPresentRights, "restore what was closed": restoreKeepsClosed,
		"restore for a nested team": restoreKeepsOwnShares, "a viewer's upload": viewerReplacesNothing,
		"a long upload": uploadEndsWithItsUser, "restore a lowered share": restoreKeepsLoweredShare,
		"restore what shuts out a stranger": restoreKeepsStrangersOut,
		"restore what was given away":       restoreReturnsNoOwnership, "restore a pipe": restoreKeepsPipeClosed,
	})
}

func shareOpensNothingBeside(o *office) {
	o.folderOf(adaID, "/a", 0o700)
	o.ada.acts("/grant/a", "with=office", "Shared")
	o.setACL("/a", acl.Default, acl.FromMode(0o755))
	var beside []string
	for _, name := range []string{"/a/file", "/a/dir/file", "/a/way/file", "/a/way/to/file"} {
		o.ada.put(name, 204)
		beside = append(beside, name)
	}
	for i := range 300 { // more than one Tx takes
		o.write(adaID, fmt.Sprint("/a/n", i), "", 0o644)
	}
	o.ada.put("/a/way/to/plans/file", 204)
	o.ada.acts("/grant/a/way/to/plans", "with=eve", "the owner: bob, eve, the group office. Who can change something: nobody.</")
	for _, name := range []string{"/a/later", "/a/way/later", "/a/way/to/later"} {
		o.ada.put(name, 204)
		beside = append(beside, name)
	}
	o.ada.put("/a/way/to/plans/later", 204)
	beside = append(beside, "/a/n0", "/a/n99")
	o.eve.reads(403, beside...)
	o.eve.reads(200, "/a/way/to/plans/file", "/a/way/to/plans/later")
	o.bob.reads(200, beside...)
	o.ada.get("/permissions/a").want(o.t, 200, "<bdi>eve</bdi></strong>\n    <td>may only pass through")

	o.ada.acts("/revoke/a/way/to/plans", "with=eve&confirmed=yes", "the owner: bob, the group office. Who can change something: nobody.</")
	if page := o.ada.get("/permissions/a"); strings.Contains(page.text, "pass through") {
		o.t.Error("the passage has outlasted its share")
	}
}

func shareSealsForeignFiles(o *office) {
	o.folderOf(adaID, "/b", 0o700)
	o.write(0, "/b/roots", "", 0o644)
	o.write(0, "/b/linked", "", 0o644)
	o.link("/b/linked", "/b-linked")
	o.ada.put("/b/plans/file", 204)
	o.ada.post("/grant/b/plans", "with=eve").want(o.t, 200, "/b/linked").lacks(o.t, "/b/roots")
	o.eve.reads(403, "/b/roots", "/b/linked", "/b/plans/file")
	o.ada.acts("/grant/b/plans", "with=eve&confirmed=yes", "Shared")
	o.eve.reads(403, "/b/roots")

	o.chmod("/b/roots", 0o644)
	o.ada.get("/permissions/b").want(o.t, 200, "<bdi>/b/roots</bdi>")
	o.ada.acts("/permissions/b", "bits=700", "are saved")
	o.eve.reads(403, "/b/roots")
	o.ada.reads(200, "/b/roots")
	o.ada.get("/permissions/b").want(o.t, 200, "<bdi>/b/linked</bdi>").lacks(o.t, "/b/roots")
}

func moveSeals(o *office) {
	o.folderOf(adaID, "/c", 0o700)
	o.folderOf(0, "/common", 0o777)
	o.ada.put("/c/lunch/menu", 204)
	o.ada.acts("/grant/c/lunch", "with=bob", "Shared")
	o.ada.put("/common/staff/list", 204)
	o.ada.put("/common/note", 204)
	o.bob.put("/common/his", 204)
	o.ada.acts("/move/common/staff", "to=/c", "Moved")
	o.ada.acts("/rename/common/note", "to=/c/note", "Renamed")
	o.ada.put("/c/staff/salaries", 204)
	o.bob.reads(403, "/c/staff/list", "/c/staff/salaries", "/c/note")

	o.ada.post("/move/common/his", "to=/c").want(o.t, 200, "Move anyway")
	o.ada.post("/rename/common/his", "to=/c/his").want(o.t, 200, "Move anyway")
	o.eve.reads(200, "/common/his")
	o.ada.acts("/move/common/his", "to=/c&confirmed=yes", "Moved")
	o.ada.get("/permissions/c").want(o.t, 200, "<bdi>/c/his</bdi>")
}

func movedFolderPassesOnItsOwner(o *office) {
	o.folderOf(0, "/crew", 0o700)
	o.setACL("/crew", acl.Access, acl.FromMode(0o700).With(acl.Entry{Tag: acl.NamedUser, ID: bobID, Perm: 7}))
	o.setACL("/crew", acl.Default, acl.FromMode(0o700).With(acl.Entry{Tag: acl.NamedUser, ID: eveID, Perm: 7}))
	o.bob.put("/crew/plans/first", 204)
	o.bob.acts("/move/crew/plans", "to=/home/bob&reshare=on", "Moved")
	o.write(0, "/home/bob/plans/of-root", "text", 0o644)
	o.bob.reads(200, "/home/bob/plans/of-root")
}

func closedFolderInTeamFolder(o *office) {
	o.admin.acts("/mkdir/", "name=staff&with=office", "closed to all but")
	o.admin.post("/mkdir/", "name=x&with=ofice").want(o.t, 400, "no user or group")
	o.ada.put("/staff/open/plan", 204)
	o.admin.acts("/grant/staff", "with=office&may=change", "Shared")
	o.write(0, "/staff/private", "text", 0o600)
	o.admin.post("/grant/staff", "with=office&may=view").want(o.t, 200, "/staff/private")
	o.bob.reads(403, "/staff/private")
	o.ada.acts("/mkdir/staff", "name=hr&with=ada", "closed to all but")
	o.ada.put("/staff/hr/pay", 204)
	o.admin.post("/grant/staff", "with=office&may=change").want(o.t, 200, "/staff/hr")
	o.bob.reads(403, "/staff/hr/pay")

	for name, hasUndo := range map[string]bool{"open": true, "hr": false} {
		moved := o.ada.post("/move/staff/"+name, "to=/home/ada&reshare=on").want(o.t, 303, "")
		page := o.ada.get(moved.Header.Get("Location")).want(o.t, 200, "Moved")
		if strings.Contains(page.text, ">Undo<") != hasUndo {
			o.t.Errorf("the move of %s: an undo is offered: %v", name, !hasUndo)
		}
	}
}

func moveClosesTeamFile(o *office) {
	o.admin.acts("/mkdir/", "name=desk&with=office", "closed to all but")
	o.admin.acts("/grant/desk", "with=eve&may=view", "Shared")
	o.folderOf(adaID, "/hers", 0o700)
	o.ada.put("/hers/lunch/menu", 204)
	o.ada.acts("/grant/hers/lunch", "with=eve", "Shared")
	o.bob.put("/desk/his", 204)
	o.ada.acts("/move/desk/his", "to=/hers&reshare=on", "Moved")
	o.eve.reads(403, "/hers/his")
	o.bob.get("/trash/desk").want(o.t, 200, "<bdi>his<")
}

func restoreLeavesTeamItsAccess(o *office) {
	o.admin.acts("/mkdir/", "name=shelf&with=office", "closed to all but")
	o.admin.acts("/grant/shelf", "with=bob&may=view", "Shared")
	o.ada.put("/shelf/book", 204)
	ask[admin.Snapshot](o.world, "snapshot.create", admin.SnapshotRequest{Name: []byte("shelf")})
	o.ada.acts("/delete/shelf/book", "confirmed=yes", "Deleted")
	o.admin.acts("/revoke/shelf", "with=bob&confirmed=yes", "No longer")
	o.ada.acts("/restore/.past/shelf/shelf/book", "confirmed=yes", "Restored")
	o.bob.reads(200, "/shelf/book")
}

func undoKeepsFormerOwner(o *office) {
	o.admin.acts("/mkdir/", "name=room&with=office", "closed to all but")
	o.ada.acts("/mkdir/room", "name=two&with=bob", "closed to all but")
	o.ada.put("/room/two/note", 204)
	began := time.Now().UnixNano()
	o.bob.acts("/delete/room/two", "confirmed=yes", "Deleted")
	o.bob.acts("/undelete/room", fmt.Sprintf("item=two&deletion=%d+%d+0", began, time.Now().UnixNano()), "Restored")
	o.ada.reads(200, "/room/two/note")
}

func closedFolderPassesOnItsOwner(o *office) {
	o.folderOf(bobID, "/bobs", 0o755)
	o.setACL("/bobs", acl.Default, acl.FromMode(0o755))
	o.bob.acts("/permissions/bobs", "bits=700", "saved")
	o.write(0, "/bobs/of-root", "text", 0o644)
	o.bob.reads(200, "/bobs/of-root")
}

func restoreSeals(o *office) {
	o.folderOf(adaID, "/d", 0o700)
	for _, name := range []string{"/d/file", "/d/dir/file", "/d/lunch/menu"} {
		o.ada.put(name, 204)
	}
	ask[admin.Snapshot](o.world, "snapshot.create", admin.SnapshotRequest{Name: []byte("open")})
	o.ada.acts("/delete/d", "item=file&item=dir&confirmed=yes", "Deleted")
	o.ada.acts("/grant/d/lunch", "with=eve", "Shared")
	o.ada.acts("/restore/.past/open/d", "item=file&item=dir", "Restored")
	o.ada.reads(200, "/d/file", "/d/dir/file")
	o.eve.reads(403, "/d/file", "/d/dir/file", "/.past/open/d/file", "/.past/deleted/d/file")
}

func guestJoinsAndLeaves(o *office) {
	o.folderOf(0, "/team", 0o700)
	o.admin.acts("/grant/team", "with=office&may=change", "Shared")
	o.ada.put("/team/handbook/start", 204)
	o.ada.put("/team/budget", 204)
	guest, member := o.addUser("name=guest"), o.addUser("name=member&groups=office")
	for _, name := range []string{"guest", "member"} {
		o.admin.acts("/grant/team/handbook", "with="+name, "Shared")
	}
	o.admin.acts("/users/guest", "role=user&groups=office", "Saved")
	o.admin.acts("/users/member", "role=user", "Saved")
	guest.put("/team/new", 204)
	guest.reads(200, "/team/budget")
	member.reads(200, "/team/handbook/start")
	member.reads(403, "/team/budget", "/team/new")
}

// oldPassages begins with a share as release 0.4.0 made it: the passage names the user, and an
// open folder on the way has none.
func oldPassages(o *office) {
	o.folderOf(adaID, "/e", 0o700)
	for _, name := range []string{"/e/beside", "/e/work/beside", "/e/work/plans/file", "/e/lunch/menu"} {
		o.ada.put(name, 204)
	}
	o.setACL("/e", acl.Access, acl.FromMode(0o700).With(acl.Entry{Tag: acl.NamedUser, ID: bobID, Perm: 1}))
	o.setACL("/e/work/plans", acl.Access, acl.FromMode(0o755).With(acl.Entry{Tag: acl.NamedUser, ID: bobID, Perm: 5}))
	o.bob.reads(200, "/e/work/plans/file", "/e/beside")

	o.ada.acts("/grant/e/lunch", "with=eve", "Shared")
	o.bob.reads(200, "/e/work/plans/file")
	o.bob.reads(403, "/e/beside", "/e/work/beside", "/e/lunch/menu")
	o.eve.reads(403, "/e/beside", "/e/work/plans/file")

	o.ada.acts("/grant/e/work/plans", "with=bob", "Shared")
	dir, err := o.stat("/e")
	check(o.t, err)
	list, err := acl.Read(o.t.Context(), o.files.Meta(), &dir, acl.Access)
	check(o.t, err)
	for _, e := range list.Passages() {
		if e.Tag != acl.NamedGroup {
			o.t.Errorf("the passage %v is not converted", e)
		}
	}
	o.bob.reads(200, "/e/work/plans/file")
}

func closingReachesNewFiles(o *office) {
	o.folderOf(adaID, "/f", 0o755)
	o.ada.acts("/grant/f", "with=bob", "Shared")
	for i, step := range []struct {
		bits  string
		other uint32
	}{{"750", 0}, {"777", 4}, {"700", 0}} {
		name := fmt.Sprint("/f/", i)
		o.ada.acts("/permissions/f", "bits="+step.bits, "are saved")
		o.ada.put(name, 204)
		if a, err := o.stat(name); err != nil || a.Mode&7 != step.other {
			o.t.Errorf("in a folder with %s, a new file has %o, %v", step.bits, a.Mode, err)
		}
	}
}

func newOwner(o *office) {
	o.folderOf(0, "/g", 0o755)
	o.folderOf(adaID, "/g/project", 0o700)
	o.ada.acts("/grant/g/project", "with=bob&may=change", "Shared")
	o.bob.put("/g/project/dir/old", 204)
	o.admin.acts("/chown/g/project", "owner=eve&group=eve&below=on", "are saved")
	o.bob.put("/g/project/dir/new", 204)
	o.eve.reads(200, "/g/project/dir/old", "/g/project/dir/new")
	o.chmod("/g/project", 0o771) // so that only the entries below keep ada out
	o.ada.reads(403, "/g/project/dir/old", "/g/project/dir/new")
}

func newVersionOfSharedFile(o *office) {
	const file, button = "/home/ada/budget", "Upload a new version"
	o.ada.put(file, 204)
	o.ada.acts("/grant"+file, "with=bob&may=change", "Shared")
	o.ada.acts("/grant"+file, "with=eve", "Shared")
	o.bob.get("/files"+file).want(o.t, 200, button)
	o.bob.post("/put"+file+"?check=3", "").want(o.t, 200, `{"exists":`)
	o.bob.put(file, 409)
	o.bob.post("/put"+file+"?replace=yes&modified=1000", "new").want(o.t, 204, "")
	if got := o.ada.get("/download" + file).text; got != "new" {
		o.t.Errorf("the file has %q", got)
	}
	if a, err := o.stat(file); err != nil || a.UID != adaID {
		o.t.Errorf("the file belongs to %d, %v", a.UID, err)
	}
	if strings.Contains(o.eve.get("/files"+file).want(o.t, 200, "").text, button) {
		o.t.Error("a reader is offered an upload")
	}
	o.eve.post("/put"+file+"?check=3", "").want(o.t, 200, `{"error":`)
	o.eve.post("/put"+file+"?replace=yes", "hers").want(o.t, 403, "")
}
