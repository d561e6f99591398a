package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

const revealer = `package main

import (
	"errors"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on arrive /home/in/*
//wake:secret hook
func Handle(c *wake.Context, e wake.Event) error {
	secret, err := c.Secret("hook")
	return errors.Join(err,
		c.WriteFile("/home/short", []byte("<b>"+secret)),
		c.WriteFile("/home/long", []byte(strings.Repeat("-", 2040)+secret+strings.Repeat("-", 5<<20))),
		c.WriteFile("/home/image", []byte("GIF89a"+secret)),
		c.Rename("/home/roots", "/home/moved"))
}
`

// TestTrial checks that a trial's results and its picker show nothing that the user may not read.
func TestTrial(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for i := range 51 {
		w.write(ada, fmt.Sprintf("/home/in/%02d", i), "", 0o644)
	}
	w.write(0, "/home/roots", "swordfish of root", 0o600)
	w.write(ada, "/other/file", "", 0o644)
	w.write(ada, "/triggers/mine.go", copier("/home/new/*", "/home/out", ""), 0o644)
	w.settle()
	w.admin.post("/access/secret", fmt.Sprint("name=hook&value=swordfish+of+ada&owner=", ada)).
		want(t, 303, "")
	v := w.logIn(w.addKey(admin.S3Key{Name: "author", Buckets: []string{"home", "triggers"}}))

	form := v.edit("/functions/mine/edit", "try", revealer)
	form.Set("try", "/home/in/00")
	page := v.post("/functions/mine/edit", form.Encode(), "Wakefs-Script", "yes")
	for _, text := range []string{"&lt;b&gt;***", "-*** … (cut)", "image/gif", "It cannot be shown"} {
		page.want(t, 200, text)
	}
	if strings.Contains(page.text, "sword") || strings.Contains(page.text, "data-picture") {
		t.Errorf("the trial shows a secret:\n%s", page.text)
	}
	if _, err := w.stat("/home/short"); err == nil {
		t.Error("the trial has written a file")
	}

	v.get("/pick/home/in/no/such?near").want(t, 200, "/pick/home/in?after=49")
	v.get("/pick/home/in?after=49").want(t, 200, `value="/home/in/50"`)
	v.get("/pick/other").want(t, 403, "")
	root := v.get("/pick/other/file?near").want(t, 200, "/pick/home")
	if strings.Contains(root.text, "/other") {
		t.Error("the picker lists a folder beyond the grant")
	}
}
