package console_test

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

const bookkeeper = `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on ready /in/*
func Handle(c *wake.Context, e wake.Event) error {
	book, _ := c.ReadText("/book")
	return c.WriteFile("/book", []byte(book+e.Name+":VERSION "))
}
`

func TestUndoOfAVersion(t *testing.T) {
	w := newWorld(t)
	deploy := func(version string, files ...string) (undoURL string) {
		w.write(0, "/triggers/book.go", strings.Replace(bookkeeper, "VERSION", version, 1), 0o600)
		w.settle()
		for _, name := range files {
			w.write(0, "/in/"+name, "x", 0o644)
			w.settle()
		}
		f := ask[admin.FunctionDetail](w, string(admin.ShowFunction), admin.FunctionRequest{Trigger: "book"})
		return "/functions/book/undo?version=" + f.Version[:10]
	}
	wantBook := func(want string) {
		t.Helper()
		w.settle()
		w.refresh()
		w.admin.get("/files/book").want(t, 200, "\n"+want+"</pre>")
	}

	deploy("good", "a")
	undo := deploy("bad", "b", "deleted")
	w.admin.post(undo, "").want(t, 200, "still live").lacks(t, `name="again"`)
	w.admin.post("/delete/in/deleted", "confirmed=yes")
	deploy("good")

	w.admin.post(undo, "").want(t, 200, `name="again" checked`).want(t, 200, "run       /in/b\n").
		want(t, 200, "skip      /in/deleted: it has been deleted").lacks(t, "plan-replay")
	w.admin.post(undo, "confirmed=yes").want(t, 200, "Took back 2 calls")
	wantBook("a:good ")
	w.admin.get("/functions/book/attention").want(t, 200, "/in/b")

	w.admin.post(undo, "").want(t, 200, "Run again").want(t, 200, `type="hidden" name="again"`)
	w.admin.post(undo, "confirmed=yes&again=on").want(t, 200, "Queued 1 file")
	wantBook("a:good b:good ")

	undo = deploy("worse", "c")
	deploy("good", "d")
	w.admin.post(undo, "").want(t, 200, `name="plan-replay"`)
	w.admin.post(undo, "confirmed=yes&again=on&plan-replay=yes").want(t, 200, "takes back 1 later call").
		want(t, 200, `type="hidden" name="replay"`).want(t, 200, "run       /in/c\nrun       /in/d\n")
	wantBook("a:good b:good c:worse d:good ")
	w.admin.post(undo, "confirmed=yes&again=on&replay=yes").want(t, 200, "Queued 2 events")
	wantBook("a:good b:good c:good d:good ")
}
