package console_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

func TestUsers(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	w := newWorld(t)
	ada, bob := w.addUser("name=Ada&quota=1MiB"), w.addUser("name=bob&groups=lab")
	for _, part := range []func(w *world, ada, bob *visitor){
		homes, results, colleagues, formerShares, passages, downloadLinks, passwords,
	} {
		part(w, ada, bob)
	}
}

func (v *visitor) put(name string, status int) {
	v.w.t.Helper()
	v.post("/put"+name, "text").want(v.w.t, status, "")
}

// reads checks the status of downloads.
func (v *visitor) reads(status int, names ...string) {
	v.w.t.Helper()
	for _, name := range names {
		v.get("/download"+name).want(v.w.t, status, "")
	}
}

// acts sends a form, and checks the notice on the next page.
func (v *visitor) acts(target, form, notice string) {
	v.w.t.Helper()
	v.get(v.post(target, form).want(v.w.t, 303, "").Header.Get("Location")).want(v.w.t, 200, notice)
}

func homes(w *world, ada, bob *visitor) {
	ada.put("/home/ada/diary", 204)
	w.admin.put("/home/ada/from-root", 204)
	ada.reads(200, "/home/ada/diary", "/home/ada/from-root")
	bob.reads(403, "/home/ada/diary")
	ada.post("/put/home/ada/large?check=2000000", "").want(w.t, 200, "quota")
	ada.get("/functions/hers/edit").want(w.t, 403, "")
	w.admin.acts("/permissions/triggers", "bits=777&sticky=no&sticky=yes", `value="yes" checked`)
	ada.get("/functions/hers/edit").want(w.t, 200, "")
	ada.put("/triggers/notes", 204)
	bob.post("/put/triggers/notes?replace=yes", "his").want(w.t, 403, "")
	ada.post("/account/key", "name=code&buckets=triggers").want(w.t, 400, "can run code")
	ada.post("/chown/home/ada/diary", "owner=bob&group=ada").want(w.t, 403, "")
	ada.post("/chown/home/ada/diary", "group=lab").want(w.t, 403, "not in that group")

	for form, refusal := range map[string]string{
		"name=eve&home=/home/ada": "belongs to user ID", "name=eve&role=viewer&quota=1GiB": "needs a home folder",
		"name=eve&home=/.past/x": "cannot be a home folder", "name=eve&home=/home/ada/eve": "may not enter",
		"name=eve&home=/": "cannot be a home folder", "name=eve&quota=much": "not a size",
	} {
		w.admin.post("/users", form).want(w.t, 400, refusal)
	}
	if users := ask[[]admin.User](w, "user.list", nil); len(users) != 2 {
		w.t.Errorf("the users are %v", users)
	}
}

func colleagues(w *world, ada, bob *visitor) {
	const plans = "/home/ada/work/plans"
	ada.put(plans+"/old/a", 204)
	ada.put("/home/ada/work/beside", 204)
	ada.acts("/grant"+plans, "with=bob", "Shared with bob.")
	ada.put(plans+"/new/b", 204)
	bob.get("/shared").want(w.t, 200, `"/files`+plans+`"`)
	bob.reads(200, plans+"/old/a", plans+"/new/b")
	bob.reads(403, "/home/ada/diary", "/home/ada/work/beside")
	bob.get("/files/home/ada").want(w.t, 403, "")
	bob.put(plans+"/his", 403)

	ada.acts("/grant"+plans, "with=bob&may=change", "may view and change")
	bob.put(plans+"/his/c", 204)
	ada.reads(200, plans+"/his/c")
	ada.acts("/grant"+plans, "with=bob&may=change", "Who can change something: bob.</")
	bob.post("/grant"+plans, "with=4242").want(w.t, 403, "")
	bob.post("/grant"+plans+"/his", "with=4242").want(w.t, 403, "may not enter")

	ada.put("/home/ada/draft/d", 204)
	ada.acts("/grant/home/ada/draft/d", "with=bob", "Shared")
	ada.post("/move/home/ada/draft", "open="+plans).want(w.t, 200, "Also share it with bob<")
	ada.acts("/move/home/ada/draft", "reshare=on&to="+plans, "shares replace those of its former one.<")
	bob.reads(200, plans+"/draft/d")
	ada.acts("/grant"+plans+"/draft/d", "with=bob", "Shared") // the share has replaced the passage
	bob.get("/files"+plans+"/draft").want(w.t, 200, "")
	ada.post("/delete"+plans, "").want(w.t, 200, "You can undo this.")
	ada.post("/move"+plans+"/draft", "open=/home/ada").want(w.t, 200, "Also stop sharing it with bob<")
	ada.acts("/move"+plans+"/draft", "reshare=on&to=/home/ada", "shares replace those of its former one.<")
	bob.reads(403, "/home/ada/draft/d")

	// The passage stays for as long as something lies behind it.
	ada.acts("/grant/home/ada/diary", "with=bob", "Shared")
	bob.post("/revoke"+plans+"/his", "with=ada&confirmed=yes").want(w.t, 403, "keeps access")
	ada.acts("/revoke"+plans, "with=bob&confirmed=yes", "the owner: nobody. Who can change something: nobody.</")
	bob.reads(403, plans+"/old/a", plans+"/his/c")
	bob.reads(200, "/home/ada/diary")
	ada.acts("/revoke/home/ada/diary", "with=bob", "No longer")
	ada.get("/permissions/home/ada").want(w.t, 200, "Nobody beyond")
}

// formerShares checks that a restored file is shared as its folder is now, and that the page says
// if a share does not work.
func formerShares(w *world, ada, bob *visitor) {
	const top, gone, kept = "/home/ada/top", "/home/ada/top/gone", "/home/ada/top/kept"
	for _, dir := range []string{gone, kept} {
		ada.put(dir+"/file", 204)
		ada.acts("/grant"+dir, "with=bob&may=change", "Shared")
	}
	ask[admin.Snapshot](w, "snapshot.create", admin.SnapshotRequest{Name: []byte("shared")})
	ada.acts("/revoke"+gone, "with=bob&confirmed=yes", "No longer")
	for _, p := range []string{gone, kept + "/file"} {
		ada.acts("/delete"+p, "confirmed=yes", "Deleted")
		ada.acts("/restore/.past/shared"+p, "", "Restored")
	}
	bob.reads(403, gone+"/file")
	bob.put(gone+"/new", 403)
	bob.reads(200, kept+"/file")
	ada.put(gone+"/later", 204)
	for _, p := range []string{gone, gone + "/file", gone + "/later"} {
		ada.get("/permissions"+p).want(w.t, 200, "Nobody beyond")
	}

	ada.acts("/grant"+top, "with=lab", "Shared")
	bob.get("/files"+top).want(w.t, 200, "gone")
	ada.acts("/revoke"+top, "with=lab&confirmed=yes", "No longer")
	bob.reads(200, kept+"/file")
	w.chmod(top, 0o700)
	ada.get("/permissions"+kept).want(w.t, 200, "A folder above this is closed")
	ada.post("/revoke/home/ada", "with=bob").want(w.t, 200, "shared separately")
	ada.acts("/revoke/home/ada", "with=bob&confirmed=yes", "Nobody beyond")
}

// results checks that a user can read what a function of root makes in the home folder, and delete
// it with its folders.
func results(w *world, ada, _ *visitor) {
	w.write(0, "/triggers/copy.go", copier("/home/ada/pics/*", "/home/ada/pics/small/new", ""), 0o644)
	w.settle()
	ada.put("/home/ada/pics/a", 204)
	w.settle()
	ada.reads(200, "/home/ada/pics/small/new/a")
	ada.acts("/delete/home/ada/pics", "confirmed=yes", "Deleted")
}

func passages(w *world, ada, bob *visitor) {
	for i := range 300 { // more than one Tx takes
		w.write(0, fmt.Sprint("/home/ada/many/", i), "", 0o600)
	}
	w.admin.acts("/chown/home/ada/many", "owner=ada&group=ada&below=on", "are saved.</")
	ada.acts("/permissions/home/ada/diary", "bits=600&bits=4", "are saved")
	bob.reads(403, "/home/ada/diary", "/home/ada/many/99")
	ada.acts("/grant/home/ada/many", "with=lab", "the owner: bob, the group lab. Who can change something: nobody.</")
	bob.reads(200, "/home/ada/many/99")
	bob.reads(403, "/home/ada/diary")
	ada.acts("/permissions/home/ada/diary", "bits=600&bits=4", "are saved")
	ada.acts("/revoke/home/ada/diary", "with=bob", "apart from the owner: bob, the group lab.")
	w.admin.acts("/users/bob", "role=user&home=/home/bob", "Saved")
	bob.reads(403, "/home/ada/many/99")
}

func downloadLinks(w *world, ada, bob *visitor) {
	stranger := &visitor{w: w}
	link := w.copied(ada.post("/share/home/ada/diary", "for=1h"))
	stranger.get(link).want(w.t, 200, "text")
	stranger.get(strings.Replace(link, "diary", "from-root", 1)).want(w.t, 403, "")
	ada.acts("/account/links/revoke", "confirmed=yes", "revoked")
	stranger.get(link).want(w.t, 403, "")

	ada.acts("/grant/home/ada/diary", "with=bob", "Shared")
	link = w.copied(bob.post("/share/home/ada/diary", "for=1h"))
	stranger.get(link).want(w.t, 200, "text")
	ada.acts("/revoke/home/ada/diary", "with=bob", "No longer")
	stranger.get(link).want(w.t, 403, "")

	vera := w.addUser("name=vera&role=viewer")
	vera.reads(200, "/home/ada/diary")
	vera.post("/share/home/ada/diary", "for=1h").want(w.t, 403, "viewer can share only")
}

func passwords(w *world, ada, _ *visitor) {
	other := &visitor{w: w}
	login := url.Values{"key": {" ADA "}, "secret": {password}}.Encode()
	if to := other.post("/login", login).want(w.t, 303, "").Header.Get("Location"); to != "/files/home/ada" {
		w.t.Errorf("the login leads to %s", to)
	}
	const change = "password=battery+staple&again=battery+staple&present="
	ada.post("/account/password", change).want(w.t, 403, "present password is wrong")
	ada.acts("/account/password", change+url.QueryEscape(password), "Your password is changed")
	other.get("/account").want(w.t, 303, "")
	other.post("/login", login).want(w.t, 403, "is wrong")
	ask[string](w, "web", admin.WebRequest{LogOut: true})
	ada.get("/account").want(w.t, 303, "")
}
