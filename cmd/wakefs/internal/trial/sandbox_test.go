package trial

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// shellFunction has a place for directives, and one for statements.
const shellFunction = `//wake:on arrive /in/*.csv
//wake:allow run sh
%s
package main

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	sh := func(script string, args ...string) error {
		return c.Command("sh", append([]string{"-c", script, "sh"}, args...)...).Run()
	}
	return errors.Join(%s)
}
`

// tryShell runs shellFunction on /in/a.csv, beside which lies /in/list. It returns the changed
// files as "PATH=CONTENT", and the log with the error.
func tryShell(t *testing.T, directives, calls string) (files, log string) {
	t.Helper()
	dir := t.TempDir()
	o := Options{Script: filepath.Join(dir, "f.go"), File: filepath.Join(dir, "in"), As: "/in"}
	err := errors.Join(
		os.WriteFile(o.Script, fmt.Appendf(nil, shellFunction, directives, calls), 0o644), os.Mkdir(o.File, 0o755),
		os.WriteFile(filepath.Join(o.File, "a.csv"), []byte("abc"), 0o644),
		os.WriteFile(filepath.Join(o.File, "list"), []byte("b"), 0o644))
	if err != nil {
		t.Fatal(err)
	}

	var changed []string
	err = o.Run(t.Context(), func(r *admin.Trial) {
		log = r.Output
		for _, f := range r.Files {
			changed = append(changed, f.Path+"="+f.Head)
		}
	})
	if err != nil {
		log += "error: " + err.Error()
	}
	return strings.Join(changed, " "), log
}

func TestSandboxIsNeverSilent(t *testing.T) {
	testkit.Slow(t)
	for _, tt := range []struct {
		what, directives, calls string
		files, log              string // the log has that text, or is empty
	}{
		{
			what: "a function and its programs share the work folder",
			calls: `c.WriteFile(c.TempDir()+"/in/0", []byte("x")), sh("cd $1; cat in/0 $2 >1", c.TempDir(), e.Path),
				sh("mkdir /.wakefs-work/d; tr a-z A-Z </.wakefs-work/1 >/.wakefs-work/d/2"),
				c.Rename(c.TempDir()+"/d", "/out/d"), sh("mv $1 $2", c.TempDir()+"/1", "/out/1")`,
			files: "/out/1=xabc /out/d/2=XABC",
		},
		{
			what:       "a confined function has one too, and may remove it",
			directives: "//wake:allow read /in",
			calls:      `c.WriteFile(c.TempDir()+"/a", nil), c.RemoveAll(c.TempDir()), sh("ls -A $1", c.TempDir())`,
		},
		{
			what:       "it counts as memory",
			directives: "//wake:budget memory=32MiB",
			calls:      `sh("head -c 40M /dev/zero >$1/a; true", c.TempDir())`,
			log:        "memory budget of 32MiB exceeded",
		},
		{
			what:       "or as scratch space",
			directives: "//wake:budget scratch=2MiB",
			calls:      `sh("true"), func() error { c.WriteFile(c.TempDir()+"/a", make([]byte, 3<<20)); return nil }()`,
			log:        "scratch budget of 2MiB exceeded",
		},
		{
			what:  "no link leaves it",
			calls: `sh("mkdir $1/d; ln -s list $1/d/link", c.TempDir()), c.Rename(c.TempDir()+"/d", "/out")`,
			log:   "a symbolic link cannot be moved",
		},
		{
			what:  "what stays in /tmp is named, without caches",
			calls: `sh("mkdir .cache; echo x >.cache/a; echo x >page; echo x >gone; rm gone")`,
			log:   `sh left "/tmp/page" in its own /tmp`,
		},
		{
			what:  "a function that looks for it fails",
			calls: `sh("echo x >$1", "/tmp/page"), func() error { c.Glob("/tmp/pa*"); return c.Remove(e.Path) }()`,
			log:   `error: f: the function looked in "/tmp"`,
		},
		{
			what:  "the file system's own /tmp stays in use",
			calls: `sh("echo x >$1; rm $1", "/tmp/page"), c.WriteFile("/tmp/page", []byte("kept"))`,
			files: "/tmp/page=kept",
		},
		{what: "a hidden file is named", calls: `sh("test -f /in/list; true", e.Path)`, log: `looked for "/in/list"`},
		{what: "a missing one is not", calls: `sh("test -f /in/other; true", e.Path)`},
		{what: "a partial listing is named", calls: `sh("ls /in >/dev/null", e.Path)`, log: `was not shown "/in/list"`},
		{what: "a whole one is not", calls: `sh("ls $1 >/dev/null", "/in")`},
		{what: "a refused write", calls: `sh("echo x 2>&- >/in/list; true", e.Path)`, log: `not allowed to write "/in/list"`},
		{
			what:       "one that confinement refuses",
			directives: "//wake:allow read /in",
			calls:      `sh("echo x 2>&- >$1; true", "/in/b")`,
			log:        `may not write "/in/b": to allow that, add //wake:allow write`,
		},
	} {
		t.Run(tt.what, func(t *testing.T) {
			files, log := tryShell(t, tt.directives, tt.calls)
			if files != tt.files || !strings.Contains(log, tt.log) || tt.log == "" && log != "" {
				t.Errorf("files %q, want %q; the log, which should have %q:\n%s", files, tt.files, tt.log, log)
			}
		})
	}
}
