package console_test

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// stages writes some files for each that arrives, and fails on those named bad.
const stages = `package main

import (
	"errors"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on ready /line/FROM/**
//wake:attempts 1
func Handle(c *wake.Context, e wake.Event) error {
	if strings.HasPrefix(e.Name, "bad") {
		return errors.New("OWNERS error")
	}
	var errs []error
	for _, name := range strings.Fields("NAMES") {
		errs = append(errs, c.WriteFile("/line/"+strings.ReplaceAll(name, "*", e.Name), nil))
	}
	return errors.Join(errs...)
}
`

func TestFilePageFollowsTheResults(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	o := newOffice(t)
	for _, dir := range []string{"in", "parts", "out"} {
		o.folderOf(0, "/line/"+dir, 0o777)
	}
	o.folderOf(0, "/line/parts/vault", 0o700)
	o.folderOf(0, "/line/vault", 0o700)

	deploy := func(name, from, names string) {
		o.write(0, "/triggers/"+name+".go", strings.NewReplacer("FROM", from, "NAMES", names).Replace(stages), 0o600)
	}
	deploy("unpack", "in", "parts/a parts/b parts/bad parts/vault/bad-SECRET parts/vault/c")
	deploy("convert", "parts", "out/* vault/SECRET-*")
	deploy("publish", "out", "")
	o.settle()
	o.refresh()
	o.write(adaID, "/line/in/delivery", "", 0o644)
	o.settle()

	o.bob.get("/files/line/in/delivery").
		want(o.t, 200, `failed</span> <a class="path" href="/files/line/parts/bad"`).
		want(o.t, 200, "Could not be processed by the function convert").
		want(o.t, 200, `done</span> 2 files`).
		want(o.t, 200, `The function wrote</span> <a class="path" href="/files/line/out/a"`).
		want(o.t, 200, `<li class="depth2">`).want(o.t, 200, "Processed by the function publish").
		lacks(o.t, "OWNERS", "SECRET", "vault")
	o.admin.get("/files/line/in/delivery").
		want(o.t, 200, "/line/parts/vault/bad-SECRET").want(o.t, 200, "OWNERS error")
}
