package console_test

import (
	"bytes"
	"fmt"
	"html"
	"image"
	"image/png"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/examples"
)

// lacks fails if a page has one of the texts.
func (r response) lacks(t *testing.T, texts ...string) response {
	t.Helper()
	for _, text := range texts {
		if strings.Contains(r.text, text) {
			t.Errorf("%s has %q", r.Request.URL.RequestURI(), text)
		}
	}
	return r
}

func TestPagesOfATeam(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	o := newOffice(t)
	noPagesAboutFunctions(o)
	o.run(map[string]func(*office){
		"team's folder": folderForTeam, "rows": rowsShowReach, "calls": foreignCalls, "pending": pendingCalls,
		"own scripts": functionInOwnFolder, "time": uploadKeepsTime, "removal": removedAdministrator,
		"album": undoOfAlbum,
	})
}

func noPagesAboutFunctions(o *office) {
	o.eve.get("/files/home/eve").want(o.t, 200, ">Shared<").lacks(o.t, ">Overview<", ">Flow<", ">Functions<", ">Library<")
	for _, page := range []string{"/", "/flow", "/functions"} {
		if to := o.eve.get(page).want(o.t, 303, "").Header.Get("Location"); to != "/files/home/eve" {
			o.t.Errorf("%s leads to %s", page, to)
		}
		o.admin.get(page).want(o.t, 200, ">Flow<")
	}
}

func folderForTeam(o *office) {
	o.admin.acts("/mkdir/", "name=open", "is ready")
	o.admin.acts("/grant/open", "with=eve", "Shared")
	o.admin.get("/files/open").want(o.t, 200, `<option value="office">`)
	o.admin.acts("/mkdir/open", "name=team&with=office", "closed to all but the group office")
	o.ada.put("/open/team/dir/file", 204)
	o.bob.reads(200, "/open/team/dir/file")
	o.eve.reads(403, "/open/team/dir/file")
	o.bob.acts("/delete/open/team/dir", "confirmed=yes", "Deleted")
	o.admin.post("/mkdir/", "name=open&with=office").want(o.t, 409, "")
	o.admin.post("/mkdir/", "name=other&with=nosuch").want(o.t, 400, "")
	o.admin.get("/files/other").want(o.t, 404, "")

	o.bob.acts("/mkdir/home/bob", "name=ours&with=eve", "closed to all but eve")
	o.eve.put("/home/bob/ours/file", 204)
	o.bob.reads(200, "/home/bob/ours/file")
}

func rowsShowReach(o *office) {
	o.folderOf(adaID, "/r", 0o755)
	o.folderOf(adaID, "/r/closed", 0o700)
	for _, name := range []string{"/r/all", "/r/closed/inner", "/home/ada/diary", "/home/ada/plans/a"} {
		o.ada.put(name, 204)
	}
	o.write(adaID, "/r/secret", "", 0o600)
	o.admin.put("/home/ada/gift", 204)
	o.ada.acts("/mkdir/r", "name=team&with=office", "is ready")
	o.ada.put("/r/team/notes", 204)
	o.ada.acts("/grant/home/ada/plans", "with=4242&confirmed=yes", "Shared")
	row := regexp.MustCompile(`<bdi>([^<]*)</bdi></a>.*<b class="[^"]+">([^<]*)</b>`)
	for page, want := range map[string]string{
		"/r":              "closed private, team shared, all open to all, secret private",
		"/r/closed":       "inner private",
		"/r/team":         "notes shared",
		"/r?q=inner":      "inner private",
		"/home/ada":       "plans shared, diary private, gift private",
		"/home/ada/plans": "a shared",
	} {
		var got []string
		for _, match := range row.FindAllStringSubmatch(o.ada.get("/files"+page).text, -1) {
			got = append(got, match[1]+" "+match[2])
		}
		if strings.Join(got, ", ") != want {
			o.t.Errorf("%s shows %q, want %q", page, got, want)
		}
	}
}

// reporter writes a result for the file's readers and a copy for root, and fails for the file bad.
const reporter = `package main

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on arrive /calls/in/*
//wake:attempts 1
func Handle(c *wake.Context, e wake.Event) error {
	c.Log("HIDDEN output")
	if e.Name == "bad" {
		return errors.New("HIDDEN error")
	}
	if err := c.WriteFile("/calls/vault/HIDDEN", nil); err != nil {
		return err
	}
	return c.WriteFileFrom("/calls/out/"+e.Name, nil, e.Path)
}
`

func foreignCalls(o *office) {
	o.folderOf(0, "/calls/in", 0o777)
	o.folderOf(0, "/calls/vault", 0o700)
	o.write(0, "/triggers/reporter.go", reporter, 0o600)
	o.settle()
	o.ada.put("/calls/in/good", 204)
	o.ada.put("/calls/in/bad", 204)
	o.write(adaID, "/calls/in/private", "", 0o600)
	o.settle()
	const woke = "Woke the function reporter"
	o.bob.get("/files/calls/in/good").want(o.t, 200, woke).want(o.t, 200, `href="/files/calls/out/good"`).
		lacks(o.t, "HIDDEN", "/functions/reporter")
	o.bob.get("/files/calls/in/bad").want(o.t, 200, ">failed<").lacks(o.t, "HIDDEN", "/functions/reporter")
	o.bob.get("/files/calls/in/private").want(o.t, 200, "").lacks(o.t, "reporter")
	o.ada.get("/files/calls/in/private").want(o.t, 200, woke)
	o.admin.get("/files/calls/in/bad").want(o.t, 200, "HIDDEN error")

	// Another file of the same name has not had that call.
	o.admin.post("/functions/reporter/disable", "confirmed=yes").want(o.t, 303, "")
	o.ada.acts("/delete/calls/in/bad", "confirmed=yes", "Deleted")
	o.bob.put("/calls/in/bad", 204)
	o.bob.get("/files/calls/in/bad").want(o.t, 200, "Waiting to be processed by the function reporter").lacks(o.t, woke)
	o.admin.post("/functions/reporter/remove", "confirmed=yes").want(o.t, 303, "")
}

const sleeper = `package main

import (
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on arrive /slow/*
//wake:budget wall=10m
func Handle(c *wake.Context, e wake.Event) error {
	c.Log("HIDDEN output")
	time.Sleep(time.Hour)
	return nil
}
`

func pendingCalls(o *office) {
	o.folderOf(0, "/slow", 0o777)
	o.write(0, "/slow/earlier", "", 0o644)
	o.write(0, "/triggers/sleeper.go", sleeper, 0o600)
	o.settle()
	o.write(adaID, "/slow/file", "", 0o600)
	testkit.Eventually(o.t, "the page shows the call", func() error {
		if page := o.ada.get("/files/slow/file"); !strings.Contains(page.text, "Being processed by the function sleeper") {
			return fmt.Errorf("it has %s", page.text)
		}
		return nil
	})
	o.ada.get("/files/slow/file").lacks(o.t, "HIDDEN", "/functions/sleeper")
	o.ada.get("/files/slow/earlier").want(o.t, 200, "It is not known whether").lacks(o.t, "Being processed", "Waiting")
	o.bob.get("/files/slow/file").want(o.t, 200, "").lacks(o.t, "sleeper")
	o.admin.post("/functions/sleeper/remove", "confirmed=yes").want(o.t, 303, "")
}

func functionInOwnFolder(o *office) {
	o.admin.acts("/mkdir/triggers", "name=bob", "is ready")
	o.admin.acts("/chown/triggers/bob", "owner=bob&group=bob&confirmed=yes", "are saved")
	o.bob.get("/functions").want(o.t, 200, ">Library<").lacks(o.t, ">Flow<")
	o.bob.get("/library/csv2json").want(o.t, 200, `value="bob.csv2json"`)
	editor := o.bob.get("/new-function?name=copy").want(o.t, 303, "").Header.Get("Location")
	o.bob.get(editor).want(o.t, 200, "package copy")
	draft := o.bob.edit(editor, "save", copier("/home/bob/in/*", "/home/bob/out", ""))
	o.bob.acts(editor, draft.Encode(), "Saved as version")
	if f := ask[admin.FunctionDetail](o.world, "trigger.show", admin.FunctionRequest{Trigger: "bob.copy"}); f.Owner != bobID {
		o.t.Errorf("the function runs as %d", f.Owner)
	}
	o.bob.get("/").want(o.t, 200, ">Flow<")
	for _, name := range []string{"bob", "bob..x", "../x", "bob.x_test", "testdata.x"} {
		o.bob.get("/new-function?name="+url.QueryEscape(name)).want(o.t, 400, "")
	}
	o.eve.get("/functions/bob.other/edit").want(o.t, 403, "")
}

func uploadKeepsTime(o *office) {
	o.folderOf(0, "/dated", 0o777)
	o.write(bobID, "/dated/his", "", 0o666)
	for i, name := range []string{"/dated/new", "/dated/new", "/dated/his"} {
		want := time.Date(2001+i, 2, 3, 4, 5, 6, 7e6, time.UTC)
		o.ada.post(fmt.Sprintf("/put%s?replace=yes&modified=%d", name, want.UnixMilli()), "text").want(o.t, 204, "")
		if a, err := o.stat(name); err != nil || a.Mtime != want.UnixNano() {
			o.t.Errorf("%s has the time %v, %v; want %v", name, time.Unix(0, a.Mtime), err, want)
		}
	}
	o.ada.post("/put/dated/far?modified=99999999999999999", "text").want(o.t, 204, "")
	if a, err := o.stat("/dated/far"); err != nil || a.Mtime < a.Btime {
		o.t.Errorf("an impossible time has become %v, %v", time.Unix(0, a.Mtime), err)
	}
}

// undoOfAlbum deletes and restores photos while the sample removes and makes their thumbnails.
func undoOfAlbum(o *office) {
	samples := examples.Library()
	sample := samples[slices.IndexFunc(samples, func(s examples.Sample) bool { return s.Name == "thumbnail" })]
	o.admin.acts("/mkdir/", "name=photos&with=office", "is ready")
	for name, text := range sample.Files() {
		o.write(0, "/triggers/thumbnail/"+name, text, 0o644)
	}
	o.settle()
	var photo bytes.Buffer
	check(o.t, png.Encode(&photo, image.NewGray(image.Rect(0, 0, 1, 1))))
	var all []string
	for i := range 40 {
		name := fmt.Sprintf("/photos/trip/%d.png", i)
		o.ada.post("/put"+name, photo.String()).want(o.t, 204, "")
		all = append(all, name, fmt.Sprintf("/photos/trip/thumbs/%d.png", i))
	}
	o.settle()
	deleted := o.ada.post("/delete/photos", "item=trip&confirmed=yes").want(o.t, 303, "")
	page := o.ada.get(deleted.Header.Get("Location")).text
	deletion := regexp.MustCompile(`name="deletion" value="([^"]*)"`).FindStringSubmatch(page)
	if deletion == nil {
		o.t.Fatal("the page offers no undo")
	}
	o.settle()
	o.ada.acts("/undelete/photos", "item=trip&deletion="+url.QueryEscape(html.UnescapeString(deletion[1])), "Restored")
	o.settle()
	o.bob.reads(200, all...)
}

func removedAdministrator(o *office) {
	boss := o.addUser("name=boss&role=administrator")
	boss.post("/access/key", "name=hers&user=0:0&all=on").want(o.t, 200, "")
	o.admin.post("/access/key", "name=others&user=0:0&all=on").want(o.t, 200, "")
	added := o.copied(boss.post("/users", "name=deputy&role=administrator"))
	again := o.copied(boss.post("/users/eve/invite", ""))
	boss.post("/users", "name=carl").want(o.t, 200, "")
	superseding := o.copied(o.admin.post("/users/carl/invite", ""))

	o.admin.post("/users/boss/remove", "").want(o.t, 200, "the key hers").want(o.t, 200, "the invitation for deputy").
		want(o.t, 200, "the invitation for eve").lacks(o.t, "others", "carl")
	o.admin.acts("/users/boss/remove", "confirmed=yes", "Removed")
	if keys := ask[[]admin.S3Key](o.world, "s3.key.list", nil); len(keys) != 1 || keys[0].Name != "others" {
		o.t.Errorf("the keys are %v", keys)
	}
	stranger := &visitor{w: o.world}
	stranger.accept(added, password).want(o.t, 403, "")
	stranger.accept(again, password).want(o.t, 403, "")
	stranger.accept(superseding, password).want(o.t, 303, "")
	o.eve.get("/account").want(o.t, 200, "")
}
