package e2e

import (
	"strings"
	"testing"
)

const sayingScript = `//wake:on ready /in/*
//wake:secret key
package says

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	key, err := c.Secret("key")
	switch {
	case err != nil:
		return err
	case e.Name == "bad":
		return errors.Join(c.SetProblem("login", "the shop refuses "+key), c.Reject(e, "it is no order for "+key))
	}
	return c.SetProblem("login", "")
}
`

func TestFunctionRejectsAndAsksForAPerson(t *testing.T) {
	n := startNode(t)
	n.addSecret("key", "open-sesame")
	n.deploy("says", sayingScript)
	wantStatus := func(needsPerson bool) {
		t.Helper()
		n.ok("function", "wait")
		out, _, code := n.run("status", "--check")
		isNamed := strings.Contains(out, `function says needs a person for its problem "login"`)
		if isNamed != needsPerson || (code != exitOK) != needsPerson || strings.Contains(out, "the shop") {
			t.Errorf("status --check exits with %d:\n%s", code, out)
		}
	}

	n.write("in/bad", "x")
	wantStatus(true)
	n.shows("function logs says", `says  rejected  #`)
	n.shows("function logs says --json", `"path":"/in/bad","reason":"it is no order for ***"}],"result":"done"`)

	n.stop()
	n.start()
	wantStatus(true)
	n.shows("function show says", "\n  the shop refuses ***\n")

	n.write("in/good", "x")
	wantStatus(false)

	n.write("in/bad", "y")
	wantStatus(true)
	n.ok("function", "remove", "says", "--yes")
	n.deploy("says", sayingScript)
	wantStatus(false)
}
