package console_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestActions is what a browser without JavaScript can do. The parts share a node.
func TestActions(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	w := newWorld(t)
	for _, part := range []func(*world){transfers, brokenUploads, rights, otherUsers, pages, saving, changingOwners, queues, longQueues, settings, viewing, logins} {
		part(w)
	}
}

// saving edits a user's function of two files as an administrator.
func saving(w *world) {
	t, v := w.t, w.admin
	w.write(ada, "/triggers/lab/lab.go", copier("/lab/*", "/out", "first"), 0o644)
	w.write(ada, "/triggers/lab/more.go", "package main\n", 0o644)
	w.settle()
	const more = "/functions/lab/edit?file=more.go"
	mine, theirs := v.edit(more, "save", ""), v.edit(more, "save", "")
	mine.Set("text", "package main\r\n\r\nvar x int = \"\"\r\n")
	v.post(more, mine.Encode()).want(t, 200, `data-line="3"`)
	theirs.Set("text", "package main\r\n\r\nconst theirs = 1\r\n")
	v.post(more, theirs.Encode()).want(t, 303, "")
	mine.Set("text", "package main\n\nconst mine = 1\n")
	v.post(more, mine.Encode()).want(t, 200, "somebody else has saved").want(t, 200, "const mine = 1")

	main := v.edit("/functions/lab/edit", "save", copier("/lab/*", "/out", "second"))
	v.post("/functions/lab/edit", main.Encode()).want(t, 303, "")
	f := ask[admin.FunctionDetail](w, "trigger.show", admin.FunctionRequest{Trigger: "lab"})
	if f.Owner != ada || f.Files["more.go"] != "package main\n\nconst theirs = 1\n" || !strings.Contains(f.Files["lab.go"], "second") {
		t.Errorf("the function belongs to %d, and has %q", f.Owner, f.Files)
	}

	w.write(ada, "/triggers/never.go", "not Go", 0o644)
	w.settle()
	w.logIn(w.addKey(admin.S3Key{Name: "own", Buckets: []string{"lab"}})).get("/functions/never").want(t, 200, "was refused")
}

// changingOwners replaces scripts while an administrator has them in the editor.
func changingOwners(w *world) {
	t, v, text := w.t, w.admin, copier("/none/*", "/out", "hers")
	const editor = "/functions/hers/edit"
	w.write(ada, "/triggers/hers.go", text, 0o644)
	w.settle()
	v.post("/put/triggers/hers.go?replace=yes", text+"// one\n").want(t, 204, "")
	save, try := v.edit(editor, "save", text), v.edit(editor, "try", text)
	v.post("/put/triggers/hers.go?replace=yes", text+"// two\n").want(t, 204, "")
	v.post(editor, save.Encode()).want(t, 200, "somebody else has saved")
	v.post("/delete/triggers/hers.go", "confirmed=yes").want(t, 303, "")
	for range 2 { // without the script, and with one of root
		w.settle()
		v.post(editor, try.Encode()).want(t, 409, "// hers")
		v.post(editor, save.Encode()).want(t, 409, "// hers")
		w.write(0, "/triggers/hers.go", text, 0o644)
	}
	(&visitor{w: w}).post(editor, save.Encode()).want(t, 401, "// hers")

	w.write(0, "/triggers/shared/shared.go", text, 0o644)
	w.settle()
	w.write(ada, "/triggers/shared/z.go", "package main\n", 0o644)
	v.get("/functions/shared/edit").want(t, 400, "must have the same owner")
}

// rights checks that what is replaced or restored stays as private as it was.
func rights(w *world) {
	t, v := w.t, w.admin
	has := func(name string, mode uint32) {
		t.Helper()
		testkit.Eventually(t, name, func() error {
			a, err := w.stat(name)
			if err == nil && (a.UID != ada || a.Mode&fs.ModePerm != mode) {
				err = fmt.Errorf("it belongs to %d, with mode %o", a.UID, a.Mode)
			}
			return err
		})
	}
	w.write(ada, "/eve/PROGRA~1/diary", "first", 0o640)
	w.chmod("/eve", 0o700)
	v.post("/put/eve/PROGRA~1/diary?replace=yes", "second").want(t, 204, "")
	has("/eve/PROGRA~1/diary", 0o640)
	v.post("/delete/eve", "confirmed=yes").want(t, 303, "")
	versions := regexp.MustCompile(`href="(/files/.past/[^"]*)">Open`).FindAllStringSubmatch(v.get("/files/eve/PROGRA~1/diary").text, -1)
	action := regexp.MustCompile(`action="(/restore[^"]*)"`).FindStringSubmatch(v.get(versions[1][1]).text)[1]
	v.post(action, "").want(t, 200, "Restore as /eve/PROGRA~1/diary?")
	v.post(action, "confirmed=yes").want(t, 303, "")
	has("/eve", 0o700)
	has("/eve/PROGRA~1/diary", 0o640)
	v.get("/download/eve/PROGRA~1/diary").want(t, 200, "first")

	deep := strings.Repeat("/d", 2000)
	v.post("/mkdir"+deep, "name=d").want(t, 303, "")
	if r := v.get("/files"+deep).want(t, 200, ""); len(r.text) > 110_000 {
		t.Errorf("the page of a deep folder has %d bytes", len(r.text))
	}
	v.post("/mkdir"+deep+deep, "name=d").want(t, 400, "at most 4096 bytes")
}

// otherUsers checks what a key's user can do to the files of another.
func otherUsers(w *world) {
	const bob = ada + 1
	t, v := w.t, w.logIn(w.addKey(admin.S3Key{Name: "neighbour", Buckets: []string{"team"}}))
	w.write(bob, "/team/closed/drop/plan", "x", 0o666)
	w.write(bob, "/team/shared", "x", 0o602)
	w.write(bob, "/team/own", "x", 0o600)
	w.chmod("/team", 0o777)
	w.chmod("/team/shared", 0o602)
	w.chmod("/team/closed/drop", 0o777)
	w.chmod("/team/closed", 0o744)
	if r := v.post("/delete/team/closed", "confirmed=yes").want(t, 403, ""); strings.Contains(r.text, "plan") {
		t.Error("the error names a file in a folder that may not be entered")
	}
	w.admin.get("/download/team/closed/drop/plan").want(t, 200, "x")

	v.post("/put/team/shared?replace=yes", "new").want(t, 204, "")
	v.post("/put/team/own?replace=yes", "new").want(t, 403, "ask its owner")
	for name, want := range map[string]string{"/team/shared": "1002 602 3", "/team/own": "1002 600 1"} {
		testkit.Eventually(t, name, func() error {
			a, err := w.stat(name)
			if got := fmt.Sprintf("%d %o %d", a.UID, a.Mode&fs.ModePerm, a.Size); err == nil && got != want {
				err = fmt.Errorf("its owner, mode and size are %s, want %s", got, want)
			}
			return err
		})
	}

	w.admin.post("/history/quota", "folder=/team&size=1000").want(t, 400, "has no unit")
	w.admin.post("/history/quota", "folder=/team&size=1000B").want(t, 303, "")
	v.post("/put/team/large?check=2000", "").want(t, 200, "quota")
	w.admin.post("/history/quota?remove=yes&folder=/team", "confirmed=yes").want(t, 303, "")

	w.admin.post("/access/key", "name=deep&user=7&buckets=/team/closed").want(t, 400, "lies deeper")
	w.chmod("/team", 0o750)
	w.admin.post("/access/key", "name=outside&user=7&buckets=/team/").want(t, 200, "User 7 may not enter /team")
}

// queues takes a function's events through each state, and acts on them.
func queues(w *world) {
	t, v := w.t, w.admin
	shows := func(texts ...string) {
		t.Helper()
		testkit.Eventually(t, "the page shows it", func() error {
			r := v.get("/functions/slow")
			if slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(r.text, s) }) {
				return fmt.Errorf("not all of %q in\n%s", texts, r.text)
			}
			return nil
		})
	}
	w.write(0, "/q/old", "", 0o644)
	w.write(0, "/triggers/slow.go", `package main

import (
	"errors"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on arrive /q/*
//wake:every @yearly
//wake:budget wall=1h
//wake:attempts 20
func Handle(c *wake.Context, e wake.Event) error {
	switch e.Name {
	case "runs":
		time.Sleep(time.Hour)
	case "later":
		return wake.RetryAfter(time.Hour, errors.New("it is closed"))
	case "fails":
		return errors.New("it is broken")
	}
	return nil
}
`, 0o644)
	w.settle()
	v.post("/functions/slow/run", "over=/q/*").want(t, 200, "/q/* matches 1 file")
	v.post("/functions/slow/run", "over=/q/*&confirmed=yes").want(t, 303, "")
	shows("1 done in all", "Next run")
	for _, name := range []string{"runs", "later", "fails"} {
		w.write(0, "/q/"+name, "", 0o644)
	}
	shows(">running<", "postponed until", "it is closed", ", next at")
	stop := regexp.MustCompile(`(?s)/q/runs</a><td><span class="state ok">running.*?action="([^"]*/cancel[^"]*)"`)
	v.post(stop.FindStringSubmatch(v.get("/functions/slow").text)[1], "").want(t, 303, "")
	shows("1 dead letter")
	v.post("/functions/slow/disable", "").want(t, 303, "")
	v.post("/functions/slow/retry", "").want(t, 303, "")
	v.post("/functions/slow/drop?waiting=yes", "").want(t, 200, "Discard 3 waiting events?")
	v.get("/flow").want(t, 200, "disabled · 3 waiting").want(t, 200, "a schedule")
	v.post("/functions/slow/drop?waiting=yes", "confirmed=yes").want(t, 303, "")

	v.post("/functions/slow/run", "over=/q/*&confirmed=yes").want(t, 303, "")
	shows("/functions/slow/cancel-pass", "/functions/slow/next")
	v.post("/functions/slow/next", "file=/q/none").want(t, 404, "no file")
	v.post("/functions/slow/next", "file=/q/later").want(t, 303, "")
	v.post("/functions/slow/cancel-pass", "over=/q/*&confirmed=yes").want(t, 303, "")

	v.post("/functions/slow/remove", "").want(t, 200, "1 version and 0 waiting events")
	v.post("/functions/slow/remove", "confirmed=yes").want(t, 303, "")
	v.get("/functions/slow").want(t, 404, "")

	review := v.post("/library/pystats", "name=stats&value.In=/lab/in&value.Out=/lab/out").want(t, 200, "python3")
	v.post("/library/pystats", review.agreed()).want(t, 303, "")
	v.get("/functions/stats").want(t, 200, "wakefs function allow stats").want(t, 200, "/lab/in/**/*.csv")
	v.get("/files/triggers/stats/pystats.py").want(t, 200, "import")
}

// longQueues checks that each of many dead letters is on one of the pages.
func longQueues(w *world) {
	const letters = 25
	w.write(0, "/triggers/no.go", `package main

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on arrive /no/*
//wake:attempts 1
func Handle(c *wake.Context, e wake.Event) error { return errors.New("no") }
`, 0o644)
	w.settle()
	for i := range letters {
		w.write(0, fmt.Sprint("/no/", i), "x", 0o644)
	}
	w.settle()
	seen := map[string]bool{}
	for page := range 3 {
		text := w.admin.get(fmt.Sprint("/functions/no?dead=", page+1)).text
		for _, link := range regexp.MustCompile(`retry\?id=\d+`).FindAllString(text, -1) {
			seen[link] = true
		}
		if page < 2 && !strings.Contains(text, fmt.Sprintf(`href="?dead=%d"`, page+2)) {
			w.t.Errorf("page %d has no link to the next", page+1)
		}
	}
	if len(seen) != letters {
		w.t.Errorf("the pages list %d of %d dead letters", len(seen), letters)
	}
}

func settings(w *world) {
	t, v := w.t, w.admin
	v.post("/access/secret", "name=hook&value=first+value&owner=0").want(t, 303, "")
	v.post("/access/secret", "name=hook&value=second+value&owner=0").want(t, 400, "choose to replace it")
	v.post("/access/key", "name=cam&user=7&all=on").want(t, 200, "AWS_SECRET_ACCESS_KEY=")
	v.post("/access/key/revoke?name=cam", "confirmed=yes").want(t, 303, "")
	if r := v.get("/access").want(t, 200, "<strong>hook<"); strings.Contains(r.text, "first value") || strings.Contains(r.text, "<strong>cam<") {
		t.Error("the page has a secret's value, or a key that is revoked")
	}
	v.post("/history/quota", "folder=/lab&files=100").want(t, 303, "")
	v.get("/history").want(t, 200, "of 100<")
	v.post("/history/quota?remove=yes&folder=/lab", "confirmed=yes").want(t, 303, "")
	ask[admin.History](w, "history.set", admin.HistoryRequest{})
	v.get("/history").want(t, 200, "Deleted files are not kept").want(t, 200, "No folder has one")
	w.refresh()
	v.post("/delete/lab", "").want(t, 200, "History is not on")
}
