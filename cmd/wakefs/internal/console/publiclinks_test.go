package console_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/account"
)

func TestLinksBelongToTheirFiles(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	newOffice(t).run(map[string]func(*office){
		"follow": publicLinkFollows, "end": publicLinkEnds, "revoke": ownerSeesAndRevokes,
		"planted": publicLinkServesNoPlantedFile, "hard link": publicLinkOutlastsHardLink, "limit": publicLinksAreBounded,
		"upload": uploadLinkFollows, "signed for a path": linkSignedForPath, "stored with a path": linkStoredWithPath,
	})
}

func (v *visitor) publish(name string) string {
	v.w.t.Helper()
	return v.w.copied(v.post("/share"+name, "for=1h"))
}

// serves checks what a stranger gets from a link. It is over if text is empty.
func (w *world) serves(link, text string) {
	w.t.Helper()
	r := (&visitor{w: w}).get(link)
	if text == "" {
		r.want(w.t, 403, "ask its sender").lacks(w.t, "/home")
	} else if r.StatusCode != 200 || r.text != text {
		w.t.Errorf("the link gives %d %.100q, want %q", r.StatusCode, r.text, text)
	}
}

// move does what mv does on a mount.
func (w *world) move(uid uint32, from, to string) {
	w.t.Helper()
	source, err := w.stat(path.Dir(from))
	check(w.t, err)
	target, err := w.stat(path.Dir(to))
	check(w.t, err)
	op := &fs.Rename{Parent: source.Ino, Name: path.Base(from), NewParent: target.Ino, NewName: path.Base(to)}
	_, err = w.files.Rename(w.t.Context(), cred(uid), op)
	check(w.t, err)
	check(w.t, w.files.Meta().Sync(w.t.Context()))
}

func publicLinkFollows(o *office) {
	o.ada.put("/home/ada/f/scan", 204)
	link := o.ada.publish("/home/ada/f/scan")
	o.ada.acts("/rename/home/ada/f/scan", "to=first", "Renamed")
	o.ada.post("/put/home/ada/f/first?replace=yes", "second").want(o.t, 204, "")
	o.ada.acts("/rename/home/ada/f", "to=g", "Renamed")
	o.ada.post("/put/home/ada/f/scan", "another").want(o.t, 204, "")
	o.serves(link, "second")

	o.write(adaID, "/home/ada/g/.saving", "third", 0o600)
	o.move(adaID, "/home/ada/g/.saving", "/home/ada/g/first")
	o.move(adaID, "/home/ada/g/first", "/home/ada/g/last")
	o.serves(link, "third")

	o.ada.acts("/grant/home/ada/g", "with=bob&may=change", "Shared")
	o.bob.post("/put/home/ada/g/last?replace=yes", "his").want(o.t, 204, "")
	o.serves(link, "his")
	o.write(bobID, "/home/ada/g/.saving", "his save", 0o660)
	o.move(bobID, "/home/ada/g/.saving", "/home/ada/g/last")
	o.serves(link, "his save")
	o.ada.get("/files/home/ada/g").want(o.t, 200, ">public link<")
	o.ada.get("/files/home/ada/f").want(o.t, 200, ">private<").lacks(o.t, ">public link<")
}

func publicLinkEnds(o *office) {
	const file = "/home/ada/ends/scan"
	o.ada.put(file, 204)
	link := o.ada.publish(file)
	o.ada.acts("/delete"+file, "confirmed=yes", "Deleted")
	o.ada.acts("/restore/.past/deleted"+file, "confirmed=yes", "Restored")
	o.serves(link, "")

	link = o.ada.publish(file)
	o.ada.acts("/delete"+file, "confirmed=yes", "Deleted")
	o.ada.put(file, 204)
	o.serves(link, "")
	o.ada.get("/files"+file).want(o.t, 200, "").lacks(o.t, "Public links")

	link = o.ada.publish(file)
	o.ada.acts("/grant/home/ada/ends", "with=bob&may=change", "Shared")
	o.folderOf(bobID, "/taken-by-bob", 0o755)
	o.move(bobID, file, "/taken-by-bob/scan")
	o.serves(link, "")
}

var linkID = regexp.MustCompile(`<tr id="link-(\w+)"><td><bdi>(\w+)`)

func ownerSeesAndRevokes(o *office) {
	const file = "/home/ada/seen/report"
	o.ada.put(file, 204)
	o.ada.acts("/grant/home/ada/seen", "with=office&may=view", "Shared")
	his := o.bob.publish(file)
	o.ada.get("/files/home/ada/seen").want(o.t, 200, ">public link<")
	hers := o.ada.publish(file)
	rows := linkID.FindAllStringSubmatch(o.ada.get("/files"+file).text, -1)
	if len(rows) != 2 || rows[0][2] != "bob" || rows[1][2] != "ada" {
		o.t.Fatalf("the page lists %q", rows)
	}

	o.bob.get("/files"+file).want(o.t, 200, rows[0][1]).lacks(o.t, rows[1][1])
	o.bob.post("/unshare"+file, "name="+rows[1][1]).want(o.t, 404, "no such link")
	o.admin.acts("/users/bob/suspend", "confirmed=yes", "Suspended")
	o.ada.get("/files"+file).want(o.t, 200, "bob, who is suspended")
	o.ada.acts("/unshare"+file, "name="+rows[0][1], "Revoked")
	o.admin.acts("/users/bob/resume", "", "Resumed")
	o.bob.post("/login", url.Values{"key": {"bob"}, "secret": {password}}.Encode()).want(o.t, 303, "")
	o.serves(his, "")
	o.serves(hers, "text")

	o.ada.acts("/account/links/revoke", "confirmed=yes", "revoked")
	o.ada.get("/files/home/ada/seen").want(o.t, 200, ">shared<").lacks(o.t, ">public link<")
}

func publicLinkServesNoPlantedFile(o *office) {
	o.folderOf(adaID, "/planted", 0o777)
	for _, planted := range []struct {
		uid  uint32
		mode uint32
	}{{adaID, 0o600}, {bobID, 0o644}} {
		name := fmt.Sprint("/planted/", planted.uid)
		o.write(adaID, name, "hers", 0o644)
		o.write(planted.uid, "/planted/other", "other", planted.mode)
		o.chmod("/planted/other", planted.mode)
		link := o.ada.publish(name)
		o.move(bobID, "/planted/other", name)
		o.serves(link, "")
	}
}

func publicLinkOutlastsHardLink(o *office) {
	o.ada.put("/home/ada/linked", 204)
	link := o.ada.publish("/home/ada/linked")
	o.folderOf(0, "/copies", 0o700)
	o.link("/home/ada/linked", "/copies/linked")
	o.serves(link, "text")
}

func publicLinksAreBounded(o *office) {
	o.ada.put("/home/ada/popular", 204)
	for range 50 {
		o.ada.publish("/home/ada/popular")
	}
	o.ada.post("/share/home/ada/popular", "for=1h").want(o.t, 400, "50 public links")
}

func (w *world) wantLink(id, folder, state string) {
	w.t.Helper()
	for _, l := range ask[[]admin.UploadLink](w, "link.list", nil) {
		if l.ID == id && (l.Folder != folder || l.State != state) {
			w.t.Errorf("the link is %s at %s, want %s at %s", l.State, l.Folder, state, folder)
		}
	}
}

func uploadLinkFollows(o *office) {
	h := o.addLink("/home/ada/inbox", admin.LinkRequest{User: "ada"})
	h.stage("1", "staged", "a")
	end := h.begin("slow", "b")
	o.ada.acts("/rename/home/ada/inbox", "to=acme", "Renamed")
	o.ada.acts("/mkdir/home/ada", "name=inbox", "")
	if status := end("c"); status != 201 {
		o.t.Errorf("an upload that outlasts the rename gets %d", status)
	}
	h.end("1", 1).want(o.t, 200, "")
	h.upload("later", "d").want(o.t, 201, "")
	o.holds("/home/ada/acme", "later", "d", "slow", "bc", "staged", "a")
	o.holds("/home/ada/inbox")
	o.ada.get("/links/home/ada/acme").want(o.t, 200, h.id)

	o.folderOf(0, "/HIDDEN", 0o700)
	o.move(0, "/home/ada/acme", "/HIDDEN/acme")
	h.upload("x", "").want(o.t, 403, "")
	o.wantLink(h.id, "/home/ada/acme", admin.LinkPaused)
	o.move(0, "/HIDDEN/acme", "/home/ada/acme")

	o.ada.acts("/delete/home/ada/acme", "confirmed=yes", "Deleted")
	o.ada.acts("/restore/.past/deleted/home/ada/acme", "confirmed=yes", "Restored")
	h.upload("x", "").want(o.t, 403, "")
	o.wantLink(h.id, "/home/ada/acme", admin.LinkEnded)
}

// editNote replaces a note of the metadata.
func (w *world) editNote(name string, edit func([]byte) []byte) {
	w.t.Helper()
	old, err := w.files.Meta().Note(w.t.Context(), name)
	check(w.t, err)
	tx := &fs.Tx{Ops: []fs.Op{&fs.PutNote{Name: name, Old: old, Value: edit(old)}}}
	_, err = w.files.Meta().Propose(w.t.Context(), tx, fs.Committed)
	check(w.t, err)
}

// awaitNextSecond separates what has happened from a token's time, which is in whole seconds.
func awaitNextSecond() { time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) }

// linkSignedForPath signs as release 0.10.0 did. Every other file is older than the links.
func linkSignedForPath(o *office) {
	const week = 7 * 24 * time.Hour
	ordinary := func(dir string) { o.write(adaID, dir+"/in/added", "", 0o644) }
	cases := []struct {
		name   string
		life   time.Duration
		change func(dir string)
		serves string
	}{
		{"kept", week, ordinary, "then"},
		{"new mode", week, func(dir string) { o.chmod(dir+"/in/scan", 0o604) }, "then"},
		{"made anew", week, func(dir string) {
			o.ada.acts("/delete"+dir+"/in/scan", "confirmed=yes", "Deleted")
			o.write(adaID, dir+"/in/scan", "later", 0o644)
		}, ""},
		{"older file", week, func(dir string) { o.move(adaID, dir+"/other/scan", dir+"/in/scan") }, ""},
		{"older folder", week, func(dir string) {
			o.move(adaID, dir+"/in", dir+"/away")
			o.move(adaID, dir+"/other", dir+"/in")
		}, ""},
		{"hard link", week, func(dir string) {
			o.move(adaID, dir+"/in/scan", dir+"/away")
			o.link(dir+"/other/scan", dir+"/in/scan")
		}, ""},
		// The same token could have been signed for a week, before the file was there.
		{"short life", time.Hour, ordinary, ""},
	}

	o.folderOf(adaID, "/earlier", 0o755)
	for i := range cases {
		o.write(adaID, fmt.Sprint("/earlier/", i, "/in/scan"), "then", 0o644)
		o.write(adaID, fmt.Sprint("/earlier/", i, "/other/scan"), "private", 0o644)
	}
	o.snapshot("earlier")
	k := o.addKey(admin.S3Key{Name: "earlier", AllBuckets: true})
	sign := func(p string, life time.Duration) string {
		return "/public" + p + "?token=" + url.QueryEscape(account.Sign(k.ID, k.Secret, "link "+p, life).String())
	}
	awaitNextSecond()
	o.serves(strings.Replace(sign("/earlier/0/in/scan", week), "/in/", "/other/", 1), "")
	o.serves(sign("/.past/earlier/earlier/0/in/scan", week), "")

	for i, c := range cases {
		o.t.Log(c.name)
		dir := fmt.Sprint("/earlier/", i)
		link := sign(dir+"/in/scan", c.life)
		if c.life == week {
			o.serves(link, "then")
		}
		c.change(dir)
		check(o.t, o.files.Meta().Sync(o.t.Context()))
		o.serves(link, c.serves)
	}
}

// linkStoredWithPath has records as release 0.10.0 stored them.
func linkStoredWithPath(o *office) {
	stored := func(folder string, age time.Duration) *holder {
		h := o.addLink(folder, admin.LinkRequest{})
		o.editNote("upload link "+h.id, func(old []byte) []byte {
			var record map[string]any
			check(o.t, json.Unmarshal(old, &record))
			delete(record, "anchor")
			record["created"] = time.Now().Add(-age)
			value, err := json.Marshal(record)
			check(o.t, err)
			return value
		})
		return h
	}
	h := stored("/stored", 0)
	h.upload("a", "1").want(o.t, 201, "")
	o.rename("stored", "renamed")
	h.upload("b", "2").want(o.t, 201, "")
	o.holds("/renamed", "a", "1", "b", "2")

	h = stored("/made-later", time.Hour)
	h.upload("a", "1").want(o.t, 403, "")
	o.wantLink(h.id, "/made-later", admin.LinkEnded)
}
