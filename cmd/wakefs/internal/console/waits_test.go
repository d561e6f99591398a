package console_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// writeUnfinished leaves a file as a writer does that is killed.
func (w *world) writeUnfinished(uid uint32, name string) {
	w.write(uid, name, "half", 0o644)
	a, err := w.stat(name)
	check(w.t, err)

	tx := &fs.Tx{Ops: []fs.Op{fs.MarkUnfinished(&a, "<cp> was killed")}}
	_, err = w.files.Meta().Propose(w.t.Context(), tx, fs.Committed)
	check(w.t, err)
}

func TestPageSaysWhyEventsWait(t *testing.T) {
	w := newWorld(t)
	w.write(ada, "/triggers/maps.go", `//wake:on ready /home/*.shp
//wake:needs {stem}.dbf
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	_, err := c.ReadFile("/other/HIDDEN")
	return err
}
`, 0o644)
	w.settle()
	boss := w.logInAdmin()

	boss.post("/functions/maps/disable", "")
	w.writeUnfinished(ada, "/other/HIDDEN")
	w.writeUnfinished(ada, "/home/half.shp")
	for _, name := range []string{"<b>.shp", "a.dbf", "a.shp", "half.dbf"} {
		w.write(ada, "/home/"+name, "", 0o644)
	}
	boss.post("/functions/maps/enable", "")

	for _, text := range []string{
		"ready /home/*.shp", "{stem}.dbf", "it waits for &#34;/home/&lt;b&gt;.dbf&#34; to arrive", "/other/HIDDEN",
		"unfinished: &lt;cp&gt; was killed", "It holds back 1 unfinished file.", "Take as it is",
	} {
		testkit.Eventually(t, "the page has "+text, func() error {
			if page := boss.get("/functions/maps").text; !strings.Contains(page, text) {
				return errors.New(page)
			}
			return nil
		})
	}

	narrow := w.logIn(w.addKey(admin.S3Key{Name: "narrow", Buckets: []string{"home"}}))
	page := narrow.get("/functions/maps").want(t, 200, "another file").want(t, 200, "{stem}.dbf")
	if strings.Contains(page.text, "HIDDEN") {
		t.Errorf("the page names a file beyond the grant:\n%s", page.text)
	}
}

func TestPostponementNamesNoHiddenFile(t *testing.T) {
	w := newWorld(t)
	w.write(ada, "/triggers/later.go", `//wake:on ready /home/*
package main

import (
	"errors"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	return wake.RetryAfter(time.Hour, errors.New("\"/other/HIDDEN\" is empty"))
}
`, 0o644)
	w.settle()
	w.write(ada, "/home/a", "", 0o644)

	narrow := w.logIn(w.addKey(admin.S3Key{Name: "narrow", Buckets: []string{"home"}}))
	testkit.Eventually(t, "the page shows the postponement", func() error {
		_, waiting, _ := strings.Cut(narrow.get("/functions/later").text, "postponed until")
		if row, _, _ := strings.Cut(waiting, "</span>"); !strings.Contains(row, "another file is empty") {
			return errors.New(row)
		}
		return nil
	})
}
