package console_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestSlips makes the small mistakes of users, which the console must catch or let them take back.
func TestSlips(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	newOffice(t).run(map[string]func(*office){
		"group": mistypedGroup, "number": numberAsColleague, "lift": liftingAsks, "home": newHomeGetsQuota,
		"accents": oneVisibleName, "spaces": blankNames, "library": fileAsFolder, "trial": trialThatRejects,
		"crumbs": crumbsLeadToOpenFolders, "dismissal": runAfterDismissal,
	})
}

func (o *office) userNamed(name string) admin.User {
	list := ask[[]admin.User](o.world, "user.list", nil)
	if i := slices.IndexFunc(list, func(u admin.User) bool { return u.Name == name }); i >= 0 {
		return list[i]
	}
	return admin.User{}
}

func mistypedGroup(o *office) {
	o.admin.post("/users", "name=sam&groups=Office+Sales+Team").want(o.t, 200, "Make 2 new groups?").want(o.t, 200, ">sales\nteam<")
	const form = "role=user&home=/home/eve&groups=ofice"
	o.admin.post("/users/eve", form).want(o.t, 200, "The groups so far: office.")
	if sam, eve := o.userNamed("sam"), o.userNamed("eve"); sam.Name != "" || len(eve.Groups) > 0 {
		o.t.Errorf("a question has changed users: %+v, %+v", sam, eve)
	}

	o.admin.acts("/users/eve", form+"&confirmed=yes", "Saved")
	first := o.userNamed("eve").GIDs[1]
	o.admin.post("/groups/remove?name=ofice", "confirmed=yes").want(o.t, 400, "has members (eve)")
	o.admin.acts("/users/eve", "role=user&home=/home/eve&groups=office", "/groups/remove?name=ofice")
	o.admin.acts("/groups/remove?name=ofice", "confirmed=yes", "Removed the group")
	o.admin.get("/users").want(o.t, 200, "ada, bob, eve").lacks(o.t, "ofice")

	o.admin.acts("/users/eve", form+"&confirmed=yes", "Saved")
	if o.userNamed("eve").GIDs[1] == first {
		o.t.Error("a new group has the ID of a removed one, and so its shares")
	}
}

func numberAsColleague(o *office) {
	o.ada.put("/home/ada/year/file", 204)
	o.ada.post("/grant/home/ada/year", "with=62027").want(o.t, 200, "No user or group is named 62027")
	o.ada.get("/permissions/home/ada/year").want(o.t, 200, "").lacks(o.t, "with=62027", ">62027<")
	o.ada.post("/mkdir/home/ada", "name=next&with=62027").want(o.t, 200, "No user or group is named 62027")
	o.ada.get("/files/home/ada/next").want(o.t, 404, "")
	o.ada.acts("/grant/home/ada/year", fmt.Sprint("with=", bobID), "Shared with bob")
}

// limitOf returns 0 for a folder without a quota.
func (o *office) limitOf(dir string) int64 {
	for _, q := range ask[[]admin.Quota](o.world, string(admin.Quotas), admin.QuotaRequest{}) {
		if q.Path == dir {
			return q.MaxBytes
		}
	}
	return 0
}

func liftingAsks(o *office) {
	const lift = "/history/quota?remove=yes&folder=/limited"
	o.folderOf(0, "/limited", 0o755)
	o.admin.acts("/history/quota", "folder=/limited&size=20MiB&files=7", "is set")
	question := o.admin.post(lift, "").want(o.t, 200, "Its limit is 20\u00a0MiB and 7 files")
	o.admin.acts("/history/quota", "folder=/limited&size=30MiB", "is set")
	o.admin.post(lift, "confirmed=yes"+question.seen(o.t, "/history/quota")).want(o.t, 409, hasChanged)
	o.admin.acts(lift, "confirmed=yes", "Its limit was 30\u00a0MiB and 7 files")
	if limit := o.limitOf("/limited"); limit != 0 {
		o.t.Errorf("the limit is still %d", limit)
	}
}

func newHomeGetsQuota(o *office) {
	o.addUser("name=kim&quota=1MiB")
	o.admin.acts("/users/kim", "role=user&home=/staff/kim", "Saved")
	carried := o.limitOf("/staff/kim")
	o.admin.acts("/history/quota", "folder=/home/kim&size=2MiB", "is set")
	o.admin.acts("/users/kim", "role=user&home=/home/kim", "Saved")
	if own := o.limitOf("/home/kim"); carried != 1<<20 || own != 2<<20 {
		o.t.Errorf("a new home has the limit %d, and one that had its own has %d", carried, own)
	}
}

func oneVisibleName(o *office) {
	const dir, composed, decomposed = "/home/ada/accents", "R\u00e9sum\u00e9", "Re\u0301sume\u0301"
	o.ada.put(dir+"/new/"+decomposed, 204)
	o.ada.post("/put"+dir+"/new/"+composed+"?check=1", "").want(o.t, 200, "exists")
	o.ada.put(dir+"/new/"+decomposed, 409)
	o.ada.put(dir+"/new/other", 204)
	o.ada.post("/rename"+dir+"/new/other", "to="+decomposed).want(o.t, 409, "")
	o.holds(dir+"/new", composed, "text", "other", "text")

	o.write(adaID, dir+"/mac/"+decomposed+"/"+decomposed, "from a mount", 0o644)
	check(o.t, o.files.Meta().Sync(o.t.Context()))
	o.ada.acts("/mkdir"+dir+"/mac", "name="+composed, "ready")
	o.ada.replace(dir+"/mac/"+composed+"/"+composed, "replaced")
	o.holds(dir+"/mac", decomposed+"/"+decomposed, "replaced")
	if _, err := o.stat(dir + "/mac/" + composed); err == nil {
		o.t.Error("there is a second folder of the same visible name")
	}
}

func blankNames(o *office) {
	const refusal = "only spaces"
	o.ada.put("/home/ada/blank/file", 204)
	o.ada.post("/put/home/ada/blank/%20%20", "text").want(o.t, 400, refusal)
	o.ada.post("/put-folder/home/ada/blank/%20/below", "").want(o.t, 400, refusal)
	o.ada.post("/mkdir/home/ada/blank", "name=+").want(o.t, 400, refusal)
	o.ada.post("/rename/home/ada/blank/file", "to=++").want(o.t, 400, refusal)
	o.admin.post("/history/snapshot", "name=++").want(o.t, 400, refusal)
	o.holds("/home/ada/blank", "file", "text")

	o.write(adaID, "/home/ada/blank/ ", "from a mount", 0o644)
	check(o.t, o.files.Meta().Sync(o.t.Context()))
	o.ada.replace("/home/ada/blank/%20", "replaced")
}

func fileAsFolder(o *office) {
	o.admin.put("/tables/notes", 204)
	install := func(out string) response {
		return o.admin.post("/library/csv2json", url.Values{"name": {"tables"}, "value.In": {"/tables/in"}, "value.Out": {out}}.Encode())
	}
	install("/tables/notes").want(o.t, 400, "/tables/notes is a file")
	install("/tables/notes/below").want(o.t, 400, "/tables/notes is a file")
	install("/tables/out").want(o.t, 200, "already do not wake it")
}

func trialThatRejects(o *office) {
	o.admin.put("/orders/tried", 204)
	form := o.admin.edit("/functions/draft/edit", "try", rejecter)
	form.Set("try", "/orders/tried")
	o.admin.post("/functions/draft/edit", form.Encode()).want(o.t, 200, `The trial <span class="state bad">rejected<`)
}

func crumbsLeadToOpenFolders(o *office) {
	o.ada.put("/home/ada/closed/open/file", 204)
	o.ada.acts("/grant/home/ada/closed/open", "with=bob", "Shared")
	o.bob.get("/files/home/ada/closed").want(o.t, 403, "")
	page := o.bob.get("/files/home/ada/closed/open/file").want(o.t, 200, `href="/files/home/ada/closed/open"`)
	page.want(o.t, 200, ">closed<").lacks(o.t, `href="/files/home/ada"`, `href="/files/home/ada/closed"`)
}

// gatekeeper fails on the file "fails", and rejects any other, until /gate/open exists.
const gatekeeper = `package main

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on arrive /gate/in/*
//wake:attempts 1
func Handle(c *wake.Context, e wake.Event) error {
	if _, err := c.Stat("/gate/open"); err == nil {
		return c.WriteFile("/gate/out/"+e.Name, []byte("ran"))
	}
	if e.Name == "fails" {
		return errors.New("closed")
	}
	return c.Reject(e, "closed")
}
`

func runAfterDismissal(o *office) {
	o.write(0, "/triggers/gate.go", gatekeeper, 0o644)
	o.settle()
	for _, name := range []string{"fails", "dismissed*", "dismissed too", "rejected"} {
		o.admin.put("/gate/in/"+url.PathEscape(name), 204)
	}
	o.settle()
	o.refresh()
	action := func(verb, name string) string {
		return "/functions/gate/" + verb + "?file=" + url.QueryEscape("/gate/in/"+name)
	}
	stale := o.admin.get("/files/gate/in/fails").seen(o.t, "/run-again")
	for _, name := range []string{"fails", "dismissed*", "dismissed too"} {
		o.admin.acts(action("dismiss", name), "", "press Run again")
	}
	folder := o.admin.send("GET", "/files/gate/in", nil, "Accept", "text/event-stream")
	if n := strings.Count(folder.text, "/run-again?"); n != 3 {
		o.t.Errorf("%d rows offer to run again:\n%s", n, folder.text)
	}
	o.ada.get("/files/gate/in/rejected").want(o.t, 200, "Rejected by").lacks(o.t, "/run-again")
	o.admin.post(action("run-again", "fails"), "confirmed=yes"+stale).want(o.t, 409, hasChanged)

	o.admin.put("/gate/open", 204)
	for _, name := range []string{"fails", "dismissed*", "rejected"} {
		seen := o.admin.get("/files/gate/in/"+url.PathEscape(name)).seen(o.t, "/run-again")
		o.admin.acts(action("run-again", name), "confirmed=yes"+seen, "Queued 1 file.")
	}
	o.settle()
	o.holds("/gate/out", "dismissed*", "ran", "fails", "ran", "rejected", "ran")
	o.admin.post(action("run-again", "rejected"), "confirmed=yes").want(o.t, 400, "cannot run again")
}
