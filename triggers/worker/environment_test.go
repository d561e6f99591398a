package worker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

const environmentScript = `//wake:on arrive /**
//wake:allow run tool=%[1]s/tool
//wake:allow path %[1]s
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error { return c.Command("tool").Run() }
`

func TestEachFunctionHasItsOwnEnvironment(t *testing.T) {
	testkit.Slow(t)
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	top, err := filepath.EvalSymlinks(t.TempDir())
	must(err)
	a, b := top+"/a", top+"/b"
	for _, dir := range []string{a, b} {
		must(os.Mkdir(dir, 0o755), os.WriteFile(dir+"/tool", []byte("#!/bin/sh\necho $0 sees "+top+"/*\n"), 0o755))
	}

	p := newProgramPool(t)
	check := func(dir string, runnable bool, want string) {
		t.Helper()
		prog := compile(t, fmt.Sprintf(environmentScript, dir))
		lacks := func(grant Grant) bool { return !p.Runnable().Gives(grant, 0) }
		if slices.ContainsFunc(Needs(prog.Spec), lacks) == runnable {
			t.Errorf("it needs %q, and the pool has %v", Needs(prog.Spec), p.Runnable())
		}

		w := waketest.New(t, map[string]string{"/in": "x"})
		out, err := p.Invoke(t.Context(), prog, w.Arrive("/in"), 1, prog.Spec.Budget, testhost.Of(w.Host))
		if err != nil || out.Failed() == runnable || !strings.Contains(out.Output+out.Reason, want) {
			t.Errorf("%v: %s%s; want %q", err, out.Output, out.Reason, want)
		}
	}
	check(a, false, "this node does not show "+a)

	programs, err := AllowPrograms(nil, nil)
	must(err)
	programs.Allow(Sandbox{Files: useCompiled()})
	must(programs.AllowDeclared([]string{"tool=" + a + "/tool", "tool=" + b + "/tool"}, map[string]string{a: a, b: b}, nil))
	p.SetPrograms(programs)
	check(a, true, a+"/tool sees "+a+"\n")
	check(b, true, b+"/tool sees "+b+"\n")

	must(os.RemoveAll(a))
	check(a, false, "this node does not have "+a)

	must(os.Symlink(b, a))
	check(a, false, "now leads to "+b)
}
