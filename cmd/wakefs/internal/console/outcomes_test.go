package console_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// sorter treats a file as the beginning of its name says.
const sorter = `package main

import (
	"errors"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on arrive,attrib /mail/in/* /mail/many/* /home/eve/*
//wake:attempts 1
func Handle(c *wake.Context, e wake.Event) error {
	switch {
	case e.Type != wake.Arrive:
		return nil
	case strings.HasPrefix(e.Name, "fail"):
		return errors.New("OWNERS error")
	case strings.HasPrefix(e.Name, "reject"):
		return c.Reject(e, "<b>no number</b> in "+e.Name)
	case strings.HasPrefix(e.Name, "aside"):
		return errors.Join(c.Rename(e.Path, "/mail/failed/"+e.Name), c.Reject(e, "no stamp"))
	case strings.HasPrefix(e.Name, "ask"):
		return c.SetProblem("login", "the <b>key</b> has expired")
	case strings.HasPrefix(e.Name, "move"):
		if err := c.Rename(e.Path, "/mail/done/"+e.Name); err != nil {
			return err
		}
	case strings.HasPrefix(e.Name, "lock"):
		return c.Rename(e.Path, "/mail/vault/"+e.Name)
	}
	return errors.Join(c.WriteFile("/mail/out/"+e.Name+".txt", nil), c.WriteFile("/mail/vault/OWNERS", nil))
}
`

func TestOutcomes(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	o := newOffice(t)
	for _, dir := range []string{"in", "many", "done", "failed", "out"} {
		o.folderOf(0, "/mail/"+dir, 0o777)
	}
	o.folderOf(0, "/mail/vault", 0o700)
	o.write(0, "/mail/in/early", "", 0o644)
	o.write(0, "/triggers/sorter.go", sorter, 0o600)
	o.settle()
	o.refresh()

	for _, part := range []func(*office){
		statesOfRows, statesAreForReaders, attentionOnOtherPages, oneUploadOneCall, movedFiles, keepBoth,
		outcomesWithoutHistory, functionAsksForAPerson, filesMovedAside, filesOfPartners, restoredFileIsHandled,
		movedFileIsLost,
	} {
		part(o)
	}
}

// follow returns a page as its event stream first sends it.
func (v *visitor) follow(target string) response {
	v.w.t.Helper()
	r := v.send("GET", target, nil, "Accept", "text/event-stream")
	_, data, _ := strings.Cut(r.text, "data: ")
	check(v.w.t, json.Unmarshal([]byte(data), &r.text))
	return r
}

var stateOfRow = regexp.MustCompile(`<bdi>([^<]*)</bdi></a>.*<span class="state[^"]*">([^<]*)</span>`)

// wantStates fails unless exactly some rows have states, given as "name label, name label".
func (r response) wantStates(t *testing.T, want string) response {
	t.Helper()
	var got []string
	for _, match := range stateOfRow.FindAllStringSubmatch(r.text, -1) {
		got = append(got, match[1]+" "+match[2])
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("%s shows %q, want %q", r.Request.URL, got, want)
	}
	return r
}

func statesOfRows(o *office) {
	for _, name := range []string{"good", "fail", "reject"} {
		o.ada.put("/mail/in/"+name, 204)
	}
	o.settle()

	const reason = "&lt;b&gt;no number&lt;/b&gt; in reject"
	o.bob.get("/files/mail/in").wantStates(o.t, "") // they would make the page cost more
	o.bob.follow("/files/mail/in").wantStates(o.t, "early unknown, fail failed, good done, reject rejected").
		want(o.t, 200, `href="/attention/mail/in">2 files need attention`).want(o.t, 200, reason).lacks(o.t, "OWNERS")
	o.bob.get("/attention/mail/in").want(o.t, 200, reason).want(o.t, 200, `href="/files/mail/in/fail"`).
		lacks(o.t, "OWNERS", "good", "/functions/sorter")
	o.bob.get("/files/mail/in/reject").want(o.t, 200, "Rejected by the function sorter").want(o.t, 200, reason).
		lacks(o.t, ">done<")
	o.bob.get("/files/mail/in/fail").want(o.t, 200, "Could not be processed by").lacks(o.t, "OWNERS", "dead")
	o.bob.get("/files/mail/in/good").want(o.t, 200, `That run wrote</span> <a class="path" href="/files/mail/out/good.txt"`).
		lacks(o.t, "OWNERS")

	for _, page := range []string{"/files/mail/in/fail", "/attention/mail/in", "/functions/sorter/attention"} {
		o.admin.get(page).want(o.t, 200, "OWNERS error")
	}
	o.admin.get("/functions/sorter").want(o.t, 200, `href="/functions/sorter/attention"`)
	o.bob.get("/functions/sorter/attention").want(o.t, 404, "")
}

func filesMovedAside(o *office) {
	const link = `href="/attention/mail/failed">`
	o.write(adaID, "/mail/in/aside-own", "", 0o600)
	o.settle()
	o.bob.follow("/files/mail/in").lacks(o.t, "/mail/failed")

	o.write(adaID, "/mail/in/aside", "", 0o644)
	o.settle()
	o.bob.follow("/files/mail/in").want(o.t, 200, link+"1 file in")
	o.ada.get("/attention/mail/in").want(o.t, 200, link+"2 files in")
	o.bob.get("/files/mail/failed/aside").want(o.t, 200, "the folder that this one came from")
}

func functionAsksForAPerson(o *office) {
	o.ada.put("/mail/in/ask", 204)
	o.settle()
	o.refresh()

	o.admin.get("/").want(o.t, 200, "needs a person")
	o.admin.get("/functions/sorter").want(o.t, 200, "the &lt;b&gt;key&lt;/b&gt; has expired")
	o.bob.get("/").lacks(o.t, "needs a person", "expired")
}

func statesAreForReaders(o *office) {
	o.write(adaID, "/mail/in/reject-own", "", 0o600)
	o.write(adaID, "/mail/in/reject-shared", "", 0o600)
	o.write(adaID, "/mail/in/reject-denied", "", 0o644)
	o.ada.acts("/grant/mail/in/reject-shared", "with=bob", "Shared")
	o.setACL("/mail/in/reject-denied", acl.Access, acl.List{
		{Tag: acl.Owner, Perm: 6}, {Tag: acl.NamedUser, ID: bobID}, {Tag: acl.OwningGroup, Perm: 4},
		{Tag: acl.Mask, Perm: 4}, {Tag: acl.Other, Perm: 4},
	})
	o.eve.put("/home/eve/reject-diary", 204)
	o.settle()

	const open = "early unknown, fail failed, good done, reject rejected"
	o.ada.follow("/files/mail/in").want(o.t, 200, "5 files need attention")
	o.bob.follow("/files/mail/in").wantStates(o.t, open+", reject-shared rejected").
		want(o.t, 200, "3 files need attention").lacks(o.t, "in reject-own", "in reject-denied")
	o.eve.follow("/files/mail/in").wantStates(o.t, open+", reject-denied rejected")
	o.bob.get("/attention/mail/in").want(o.t, 200, "reject-shared").lacks(o.t, "reject-own", "reject-denied")
	for _, name := range []string{"reject-own", "reject-denied"} {
		o.bob.get("/files/mail/in/"+name).want(o.t, 200, "").lacks(o.t, "sorter", "no number", "rejected")
	}

	o.eve.follow("/files/home/eve").wantStates(o.t, "reject-diary rejected")
	o.bob.get("/attention/home/eve").want(o.t, 403, "").lacks(o.t, "diary")
	o.bob.follow("/files/home/eve").lacks(o.t, "diary", "/attention")

	// The permissions would let this key read all that is open, but it is valid only for the homes.
	key := o.logIn(o.addKey(admin.S3Key{Name: "homes", Buckets: []string{"home"}}))
	for _, page := range []string{"/files/mail/in", "/files/mail/in/reject", "/attention/mail/in"} {
		key.get(page).want(o.t, 403, "")
		key.follow(page).lacks(o.t, "no number", "sorter", "need attention")
	}

	// A function's owner does not learn of the files that are closed to her.
	o.folderOf(bobID, "/triggers/bob", 0o755)
	o.folderOf(bobID, "/mail/bobs", 0o777)
	o.write(bobID, "/triggers/bob/copy.go", copier("/mail/bobs/*/*", "/home/bob", ""), 0o600)
	o.settle()
	o.write(adaID, "/mail/bobs/open/bad", "", 0o644)
	o.write(adaID, "/mail/bobs/closed/bad", "", 0o644)
	o.settle()
	o.chmod("/mail/bobs/closed/bad", 0o600)
	o.bob.get("/functions/bob.copy/attention").want(o.t, 200, "/mail/bobs/open/bad").lacks(o.t, "closed/bad")
}

func attentionOnOtherPages(o *office) {
	empty := func(name string, mode uint32) {
		dir, err := o.stat("/mail/many")
		check(o.t, err)
		_, err = o.files.Make(o.t.Context(), cred(adaID), &fs.Create{Parent: dir.Ino, Name: name, Mode: mode})
		check(o.t, err)
	}
	for i := range 600 { // more than a page, and than a step through the folder
		empty(fmt.Sprint("a", i), fs.ModeDir|0o755)
	}
	for i := range 52 {
		o.write(adaID, fmt.Sprintf("/mail/many/reject%02d", i), "", 0o644)
	}
	o.write(adaID, "/mail/many/reject-own", "", 0o600)
	o.settle()

	// The second page is counted like that of a folder that is too large to sort.
	for _, page := range []string{"/files/mail/many", "/files/mail/many?from=a"} {
		o.bob.follow(page).wantStates(o.t, "").want(o.t, 200, ">52 files need attention")
		o.ada.follow(page).want(o.t, 200, ">53 files need attention")
	}
	o.bob.get("/attention/mail/many").want(o.t, 200, `href="?after=reject49"`).want(o.t, 200, "reject00").
		lacks(o.t, "reject50", "reject-own")
	o.bob.get("/attention/mail/many?after=reject49").want(o.t, 200, "reject51").lacks(o.t, "reject49", `rel="next"`)
	o.admin.get("/functions/sorter/attention").want(o.t, 200, "These are only the first")
}

func oneUploadOneCall(o *office) {
	const upload = "/put/mail/in/dated?replace=yes&modified=1600000000000"
	o.ada.post(upload, "first").want(o.t, 204, "")
	o.settle()
	q := admin.RecentRequest{Path: []byte("/mail/in/dated"), Last: 10}
	if calls := ask[admin.Recent](o.world, "trigger.recent", q).Entries; len(calls) != 1 {
		o.t.Errorf("one upload has caused the calls %+v", calls)
	}

	o.chmod("/mail/in/dated", 0o664)
	o.settle()
	page := o.ada.get("/files/mail/in/dated").lacks(o.t, ">Restore<")
	if n := strings.Count(page.text, "Woke "); n != 1 {
		o.t.Errorf("an upload and a chmod show as %d calls", n)
	}

	o.ada.post(upload, "second").want(o.t, 204, "")
	o.settle()
	page = o.ada.get("/files/mail/in/dated")
	_, history, _ := strings.Cut(page.text, "Its history")
	if strings.Contains(history, "2020-") || strings.Count(history, ">Restore<") != 1 {
		o.t.Errorf("the history of two uploads of today is %s", history)
	}

	earlier := regexp.MustCompile(`href="([^"]*)">Open<`).FindStringSubmatch(history)[1]
	_, main, _ := strings.Cut(o.ada.get(earlier).want(o.t, 200, "first").text, "<title")
	if text := regexp.MustCompile(`<[^>]*>`).ReplaceAllString(main, ""); strings.Contains(text, ".past") || strings.Contains(text, "~") {
		o.t.Errorf("the page of an earlier version says %s", text)
	}
}

// wantMoved uploads a file that the function moves, and checks its former and its present page.
func (o *office) wantMoved(name string) {
	o.t.Helper()
	o.ada.put("/mail/in/"+name, 204)
	o.settle()

	result := `href="/files/mail/out/` + name + `.txt"`
	o.bob.get("/files/mail/in/"+name).want(o.t, 200, `moved to <a class="path" href="/files/mail/done/`+name+`"`).
		want(o.t, 200, result).lacks(o.t, "has been deleted", "OWNERS")
	o.bob.get("/files/mail/done/"+name).want(o.t, 200, "Processed by the function sorter").want(o.t, 200, result).
		want(o.t, 200, "Woke the function sorter").lacks(o.t, "OWNERS")
}

func movedFiles(o *office) {
	o.wantMoved("move")
	o.bob.get("/files/mail/done/move").lacks(o.t, ">Restore<")
	o.wantMoved("move") // it replaces the first
	o.bob.follow("/files/mail/done").wantStates(o.t, "move done")

	o.ada.put("/mail/in/lock", 204)
	o.write(adaID, "/mail/in/move-own", "", 0o600)
	o.settle()
	o.bob.get("/files/mail/in/lock").lacks(o.t, "vault")
	o.bob.get("/files/mail/in/move-own").want(o.t, 404, "").lacks(o.t, "sorter", "/mail/done")
	o.ada.get("/files/mail/in/move-own").want(o.t, 200, "/mail/done/move-own")
}

func keepBoth(o *office) {
	o.folderOf(0, "/both", 0o777)
	o.write(bobID, "/both/a.tar.gz", "his", 0o644)
	o.ada.post("/put/both/a.tar.gz?check=1", "").want(o.t, 200, `"error"`).want(o.t, 200, `"beside":true`)
	for _, text := range []string{"second", "third"} {
		o.ada.post("/put/both/a.tar.gz?beside=yes&replace=yes", text).want(o.t, 204, "")
	}
	for name, text := range map[string]string{"a": "his", "a%20(2)": "second", "a%20(3)": "third"} {
		o.ada.get("/download/both/"+name+".tar.gz").want(o.t, 200, text)
	}

	o.chmod("/both", 0o755)
	o.ada.post("/put/both/a.tar.gz?check=1", "").want(o.t, 200, `"error"`).lacks(o.t, "beside")
	o.ada.post("/put/both/a.tar.gz?beside=yes", "").want(o.t, 403, "")
}

func outcomesWithoutHistory(o *office) {
	o.write(0, "/triggers/sorter.go", strings.Replace(sorter, "//wake:attempts", "//wake:history off\n//wake:attempts", 1), 0o600)
	o.settle()
	o.wantMoved("move-unkept")

	o.write(adaID, "/mail/in/move-unkept-own", "", 0o600)
	o.settle()
	o.bob.get("/files/mail/in/move-unkept-own").want(o.t, 404, "")
}

// booker rejects the orders that have no price list, and moves them aside with their mates.
const booker = `package main

import (
	"errors"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on ready /orders/in/**/*.csv
//wake:needs {stem}.sig
func Handle(c *wake.Context, e wake.Event) error {
	if c.Exists("/orders/prices") {
		return nil
	}
	stem := strings.TrimSuffix(e.Path, ".csv")
	aside := strings.Replace(stem, "/in/", "/failed/", 1)
	if strings.Contains(e.Name, "stays") {
		return c.Reject(e, "no price")
	}
	return errors.Join(c.MkdirAll(path.Dir(aside)), c.Rename(e.Path, aside+".csv"), c.Rename(stem+".sig", aside+".sig"), c.Reject(e, "no price"))
}
`

func filesOfPartners(o *office) {
	for _, dir := range []string{"in", "in/acme", "in/zeta", "failed"} {
		o.folderOf(0, "/orders/"+dir, 0o777)
	}
	o.folderOf(adaID, "/orders/in/private", 0o700)
	o.write(0, "/triggers/booker.go", booker, 0o600)
	o.settle()
	o.refresh()

	for _, stem := range []string{"acme/stays", "zeta/stays", "private/stays", "acme/1", "zeta/2"} {
		o.write(adaID, "/orders/in/"+stem+".sig", "", 0o644)
		o.write(adaID, "/orders/in/"+stem+".csv", "", 0o644)
	}
	o.settle()
	o.bob.follow("/files/orders/in").want(o.t, 200, ">2 files need attention").want(o.t, 200, `/attention/orders/failed">2 files in`)
	o.bob.get("/attention/orders/in").want(o.t, 200, ">acme/stays.csv<").want(o.t, 200, ">zeta/stays.csv<").lacks(o.t, "private", "Dismiss")
	o.bob.get("/attention/?after=mail/zz").want(o.t, 200, ">orders/failed/acme/1.csv<")
	o.bob.post("/functions/booker/dismiss?file=/orders/in/acme/stays.csv", "").want(o.t, 404, "")

	o.admin.get("/attention/orders/in").want(o.t, 200, "/functions/booker/dismiss?file=").want(o.t, 200, "/functions/booker/run-needy?")
	o.admin.acts("/functions/booker/dismiss?file=/orders/in/acme/stays.csv&folder=/orders/in", "", "Dismissed")
	o.write(0, "/orders/prices", "", 0o644)
	o.admin.post("/functions/booker/run-needy?folder=/orders/in/acme", "").want(o.t, 200, "That makes 1 file")
	o.admin.acts("/functions/booker/run-needy?folder=/orders/in", "confirmed=yes", "Queued 4 files")
	o.settle()
	o.admin.get("/attention/orders").want(o.t, 200, "No file that you may read needs attention")
	o.bob.follow("/files/orders/in/acme").wantStates(o.t, "1.csv done, stays.csv skipped")

	o.write(adaID, "/orders/in/acme/3.csv", "", 0o644)
	testkit.Until(o.t, "the page names the mate", func() bool {
		return strings.Contains(o.bob.get("/files/orders/in/acme/3.csv").text, "It waits for 3.sig")
	})
	o.write(adaID, "/orders/in/acme/3.sig", "", 0o644)
}

func restoredFileIsHandled(o *office) {
	o.folderOf(0, "/bills", 0o777)
	o.write(0, "/triggers/once.go", `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on ready /bills/*.pdf
//wake:ignore handled
func Handle(c *wake.Context, e wake.Event) error {
	calls, _ := c.ReadText("/bills/calls")
	return c.WriteFile("/bills/calls", []byte(calls+"["+e.Name+"]"))
}
`, 0o600)
	o.settle()
	o.ada.put("/bills/1.pdf", 204)
	o.settle()

	o.ada.post("/delete/bills", "item=1.pdf&confirmed=yes").want(o.t, 303, "")
	o.ada.acts("/restore/.past/deleted/bills/1.pdf", "confirmed=yes", "Restored")
	o.settle()
	if calls := o.admin.get("/download/bills/calls").text; calls != "[1.pdf]" {
		o.t.Errorf("the calls are %s", calls)
	}
	o.ada.get("/files/bills/1.pdf").want(o.t, 200, "Processed by")
}

func movedFileIsLost(o *office) {
	o.folderOf(0, "/dues", 0o777)
	o.write(0, "/triggers/dues.go", `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on ready /dues/*.pdf
//wake:ignore handled
func Handle(c *wake.Context, e wake.Event) error { return nil }
`, 0o600)
	o.settle()
	o.admin.post("/functions/dues/disable", "").want(o.t, 303, "")
	o.write(adaID, "/dues/1.pdf", "monday", 0o644)
	o.ada.acts("/rename/dues/1.pdf", "to=1.old", "Renamed")
	o.admin.post("/functions/dues/enable", "").want(o.t, 303, "")
	o.settle()

	o.ada.get("/files/dues/1.old").want(o.t, 200, "It was moved here before its turn")
	page := o.admin.get("/functions/dues")
	page.want(o.t, 200, "moved away before its call, to /dues/1.old")
	page.want(o.t, 200, "It has missed 1 file")

	discard := regexp.MustCompile(`action="(/functions/dues/drop\?id=\d+)"`).FindStringSubmatch(page.text)
	if discard == nil {
		o.t.Fatal("the letter has no button that discards it")
	}
	o.admin.post(discard[1], "confirmed=yes").want(o.t, 303, "")
	o.ada.get("/files/dues/1.old").want(o.t, 200, "Skipped by")
}
