package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestWhoseRightsAFunctionHas follows a user's text into /triggers by each way that once made it
// root's.
func TestWhoseRightsAFunctionHas(t *testing.T) {
	testkit.NeedRoot(t)
	const ada, team = 1001, 60
	n := startNode(t, "--owner-budget", "write=1KiB")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	asAda := func(line string) error {
		cmd := exec.Command("sh", "-c", line)
		cmd.Dir = n.path()
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: ada, Gid: ada, Groups: []uint32{team}}}
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", line, err, out)
		}
		return nil
	}
	text := func(bytes int) string {
		return fmt.Sprintf(`//wake:on arrive /go/*
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error { return c.WriteFile("/shared/"+c.Trigger(), make([]byte, %d)) }
`, bytes)
	}
	runsAs := func(name string, want uint32) {
		t.Helper()
		n.ok("function", "wait")
		if f := n.triggers()[name]; f.State != admin.StateLive || f.Owner != want {
			t.Fatalf("%s is %s as user %d, want user %d; %s", name, f.State, f.Owner, want, f.Refused)
		}
	}
	must(os.Chmod(filepath.Dir(n.path()), 0o755))
	n.write("shared/notes", text(2000))
	must(errors.Join(os.Chmod(n.path("shared"), 0o777), os.Chmod(n.path("triggers"), 0o777|os.ModeSticky)))
	must(os.Chmod(n.path("shared/notes"), 0o666))

	if err := asAda("ln shared/notes triggers/f.go"); err == nil {
		t.Error("a user has linked root's file")
	}
	must(os.Chmod(n.path("shared/notes"), 0o644))
	must(asAda("mv shared/notes triggers/f.go"))
	runsAs("f", ada)
	must(asAda("touch shared/own && chgrp 60 shared/own && ln shared/own triggers/own"))

	n.write("go/now", "x")
	n.run("function", "wait")
	if out := n.ok("function", "show", "f"); !strings.Contains(out, "write 1.0 KiB") || !strings.Contains(out, "asks for") ||
		!strings.Contains(out, "raise it with --owner-budget") {
		t.Errorf("a capped function:\n%s", out)
	}

	n.write("roots", text(2001))
	must(os.Rename(n.path("roots"), n.path("triggers/f.go")))
	runsAs("f", 0)
	if _, stderr, code := n.run("function", "rollback", "f"); code == 0 || !strings.Contains(stderr, "saved by user 1001") {
		t.Errorf("a rollback to the user's version: exit code %d, %s", code, stderr)
	}

	n.write("triggers/ada/g.go", text(1))
	runsAs("ada.g", 0)
	must(os.Chown(n.path("triggers/ada"), ada, ada))
	runsAs("ada.g", ada)
	if out := n.ok("function", "show", "ada.g"); !strings.Contains(out, "that user owns /triggers/ada") {
		t.Errorf("root's script in a user's folder:\n%s", out)
	}
	// The console tries a draft as the owner of its file.
	n.write("roots-folder/file", "")
	node := admin.Dial(admin.Socket(n.data))
	defer node.Close()
	draft := strings.Replace(text(1), "/shared/", "/roots-folder/", 1)
	tried, err := admin.Call[admin.Tried](t.Context(), node, "trigger.try", admin.TryRequest{
		Trigger: "ada.g", Files: map[string]string{"ada.g.go": draft}, Call: true, Path: []byte("/go/now"),
	})
	if err != nil || tried.Call == nil || !strings.Contains(tried.Call.Error, "permission denied") {
		t.Errorf("a trial of root's script in a user's folder: %+v, %v", tried, err)
	}
	must(os.Chmod(n.path("triggers/f.go"), 0o666))
	runsAs("f", 0)
	changed := func(r admin.Problem) bool {
		return r.Kind == admin.RemarkRightsChange && strings.Contains(r.What, " f ")
	}
	if st := n.status(); !slices.ContainsFunc(st.Remarks, changed) {
		t.Errorf("the remarks: %v", st.Remarks)
	}
}
