package console_test

import (
	"html"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// seen returns the field that a page sends with the first form whose tag has a text.
func (r response) seen(t *testing.T, inTag string) string {
	t.Helper()
	form := regexp.MustCompile(`(?s)<form[^>]*` + regexp.QuoteMeta(inTag) + `.*?</form>`).FindString(r.text)
	field := regexp.MustCompile(`name="seen" value="(\w+)"`).FindStringSubmatch(form)
	if field == nil {
		t.Fatalf("%s has no form with %s that says what it has shown:\n%s", r.Request.URL, inTag, r.text)
	}
	return "&seen=" + field[1]
}

func TestFormsActOnWhatTheyShowed(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	newOffice(t).run(map[string]func(*office){
		"user": staleUserForm, "file": staleFileForms, "permissions": stalePermissions, "dismiss": staleDismissal,
		"shown": rejectedFilesAreShown, "rollback": formsStartFromLiveVersion, "folder": staleFolderDeletion,
	})
}

const hasChanged = "has changed since this page was loaded"

func staleUserForm(o *office) {
	ask[admin.User](o.world, "user.add", map[string]any{"name": "dan", "groups": []string{"office"}})
	const form = "role=user&groups=office&home=/home/dan&quota=1GiB"
	seen := o.admin.get("/users/dan").seen(o.t, `id="change-user"`)
	ask[admin.User](o.world, "user.set", map[string]any{"name": "dan", "groups": []string{}})
	o.admin.post("/users/dan", form+seen).want(o.t, 409, hasChanged)
	page := o.admin.get("/users/dan").want(o.t, 200, `name="groups" value=""`)
	o.admin.acts("/users/dan", "role=user&home=/home/dan&quota=1GiB"+page.seen(o.t, `id="change-user"`), "Saved")
}

func staleFileForms(o *office) {
	const file = "/home/ada/stale"
	o.ada.put(file, 204)
	page := o.ada.get("/files" + file)
	question := o.ada.post("/delete/home/ada", "item=stale").seen(o.t, "/delete")
	o.ada.post("/put"+file+"?replace=yes", "newer").want(o.t, 204, "")

	o.ada.post("/delete/home/ada", "item=stale&confirmed=yes"+question).want(o.t, 409, hasChanged)
	for _, verb := range []string{"/delete", "/rename", "/share"} {
		o.ada.post(verb+file, "to=other&for=1h"+page.seen(o.t, verb)).want(o.t, 409, hasChanged)
	}
	question = o.ada.post("/delete"+file, o.ada.get("/files"+file).seen(o.t, "/delete")).seen(o.t, "/delete")
	o.ada.acts("/delete"+file, "confirmed=yes"+question, "Deleted")
}

func staleFolderDeletion(o *office) {
	counted := func(question response) string {
		return "confirmed=yes&counted=" + regexp.MustCompile(`name="counted" value="(\w+)"`).FindStringSubmatch(question.text)[1]
	}
	o.ada.put("/home/ada/growing/sub/first", 204)
	question := o.ada.post("/delete/home/ada/growing", "").want(o.t, 200, "1 file")
	o.ada.put("/home/ada/growing/sub/late", 204)

	question = o.ada.post("/delete/home/ada/growing", counted(question)).want(o.t, 200, "2 files")
	o.ada.reads(200, "/home/ada/growing/sub/late")
	o.ada.acts("/delete/home/ada/growing", counted(question), "Deleted")
}

func stalePermissions(o *office) {
	o.folderOf(adaID, "/stale", 0o755)
	page := o.ada.get("/permissions/stale")
	o.chmod("/stale", 0o700)
	o.ada.post("/permissions/stale", "bits=775"+page.seen(o.t, `id="mode"`)).want(o.t, 409, hasChanged)
	o.eve.get("/files/stale").want(o.t, 403, "")
	o.ada.acts("/permissions/stale", "bits=775"+o.ada.get("/permissions/stale").seen(o.t, `id="mode"`), "saved")

	const file = "/stale/plan"
	o.write(adaID, file, "plan", 0o600)
	o.ada.acts("/grant"+file, "with=bob", "Shared")
	page = o.ada.get("/permissions" + file)
	o.move(adaID, file, "/stale/former")
	o.write(adaID, file, "salaries", 0o600)
	o.ada.post("/grant"+file, "with=eve"+page.seen(o.t, "/grant")).want(o.t, 409, hasChanged)
	o.ada.post("/revoke"+file, "with=bob"+page.seen(o.t, "/revoke")).want(o.t, 409, hasChanged)
	o.eve.reads(403, file)
	o.ada.acts("/grant"+file, "with=eve"+o.ada.get("/permissions"+file).seen(o.t, "/grant"), "Shared")
}

const rejecter = `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on arrive /orders/**
func Handle(c *wake.Context, e wake.Event) error { return c.Reject(e, "no total") }
`

func staleDismissal(o *office) {
	const dismiss = "/functions/picky/dismiss?file=/orders/a"
	o.write(0, "/triggers/picky.go", rejecter, 0o644)
	o.settle()
	o.admin.put("/orders/a", 204)
	o.settle()
	o.refresh()
	seen := o.admin.get("/attention/orders").seen(o.t, "/dismiss")
	o.admin.post("/put/orders/a?replace=yes", "as bad").want(o.t, 204, "")
	o.settle()

	o.admin.post(dismiss, seen).want(o.t, 409, hasChanged)
	o.admin.acts(dismiss, o.admin.get("/functions/picky/attention").seen(o.t, "/dismiss"), "Dismissed")
}

func rejectedFilesAreShown(o *office) {
	stream := func(target string) response { return o.admin.send("GET", target, nil, "Accept", "text/event-stream") }
	o.write(0, "/triggers/strict.go", strings.Replace(rejecter, "orders", "bills", 1), 0o644)
	o.settle()
	o.admin.put("/bills/acme/b", 204)
	o.settle()
	o.refresh()
	stream("/").want(o.t, 200, "Some files need attention")
	for _, target := range []string{"/", "/flow", "/functions"} {
		stream(target).want(o.t, 200, "1 file in <bdi>/bills</bdi> needs attention")
	}
	stream("/files/bills").want(o.t, 200, "1 file needs attention</small>")
	stream("/files/").want(o.t, 200, "1 file in <bdi>/bills</bdi> needs attention")

	seen := o.admin.get("/files/bills/acme/b").seen(o.t, "/dismiss")
	o.admin.acts("/functions/strict/dismiss?file=/bills/acme/b", seen, "Dismissed")
	stream("/").lacks(o.t, "Some files", "needy-folders")
}

const tunable = `package main

import "github.com/wakefs/wakefs/triggers/wake"

var (
	//wake:param
	Width = 100
	//wake:param
	Height = 100
)

//wake:on arrive /tuned/*
func Handle(c *wake.Context, e wake.Event) error { return nil } // first
`

var reviewToken = regexp.MustCompile(`name="token" value="(\w+)"`)

func formsStartFromLiveVersion(o *office) {
	const at = "/functions/tuned"
	live := func() admin.FunctionDetail {
		o.settle()
		return ask[admin.FunctionDetail](o.world, "trigger.show", admin.FunctionRequest{Trigger: "tuned"})
	}
	set := func(form string) {
		o.t.Helper()
		review := o.admin.post(at+"/values", form+o.admin.get(at+"/values").seen(o.t, "inputs")).want(o.t, 200, "token")
		o.admin.acts(at+"/values", form+"&token="+reviewToken.FindStringSubmatch(review.text)[1], "Saved")
	}
	wantLive := func(width, height, remark string) {
		o.t.Helper()
		f := live()
		if f.Params[0].Value != width || f.Params[1].Value != height || !strings.Contains(f.Files["tuned.go"], remark) {
			o.t.Errorf("the live version has %v, want %s, %s and %q", f.Files, width, height, remark)
		}
	}
	o.write(0, "/triggers/tuned.go", tunable, 0o644)
	good := live().Version

	set("value.Width=1")
	stale := o.admin.get(at+"/values").seen(o.t, "inputs")
	opened := o.admin.edit(at+"/edit", "save", tunable)
	o.admin.acts(at+"/rollback?version="+good, "", "is live")
	o.admin.post(at+"/values", "value.Width=1&value.Height=2"+stale).want(o.t, 409, hasChanged)
	o.admin.post(at+"/edit", opened.Encode()).want(o.t, 200, "Not saved")
	edited := strings.Replace(tunable, "first", "second", 1)
	o.admin.acts(at+"/edit", o.admin.edit(at+"/edit", "save", edited).Encode(), "Saved as version")
	wantLive("100", "100", "second")

	o.admin.acts(at+"/rollback?version="+good, "", "is live")
	if page := o.admin.get(at + "/edit"); !strings.Contains(html.UnescapeString(page.text), tunable) {
		o.t.Errorf("the editor does not have the live text:\n%s", page.text)
	}
	set("value.Height=3")
	wantLive("100", "3", "first")
}
