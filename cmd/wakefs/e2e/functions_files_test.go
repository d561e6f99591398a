package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
)

// reportFiles is a confined function with a parameter of each type, and a shell script that uses
// another.
var reportFiles = map[string]string{
	"report.go": `//wake:on arrive ${In}/*
//wake:allow read ${In}
//wake:allow write /out
//wake:allow run sh
//wake:files run.sh lib/*
package main

import (
	"fmt"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	//wake:param folder
	In = "/in"
	//wake:param
	Days = 1
	//wake:param
	Scale = 0.5
	//wake:param
	Keep bool
	twice = 2 * Days
)

func Handle(c *wake.Context, e wake.Event) error {
	cmd := c.Command("sh", c.File("run.sh"), e.Path)
	cmd.Paths = []string{"/"}
	said, err := cmd.Output()
	if err != nil {
		return err
	}
	if e.Name == "greedy" {
		return c.Remove(e.Path)
	}
	return c.WriteFile("/out/"+e.Name, fmt.Appendf(nil, "%d %v %v %s", twice, Scale/2, Keep, said))
}
`,
	"report.params": "Days: -21\nScale: 3\nKeep: true\n",
	"run.sh": `. "${0%/*}/lib/word.sh"
read input <"$1" && echo $word $input
read secret </secret/key && echo read $secret
echo x >>"$1" && echo wrote the input
echo x >"$0" && echo wrote itself
true
`,
	"lib/word.sh": "word=one\n",
}

// TestConfiguredFunction follows a function with values and other files from a trial through a
// published folder to a rollback.
func TestConfiguredFunction(t *testing.T) {
	local, files := t.TempDir(), maps.Clone(reportFiles)
	save := func(name, text string) {
		t.Helper()
		files[name] = text
		p := filepath.Join(local, name)
		if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(p, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range reportFiles {
		save(name, text)
	}
	save("sample", "hello\n")
	delete(files, "sample")
	n := startNode(t, append(allowRun(t, "sh"), "--triggers", local)...)

	out, stderr, code := runWakefs(t, "function", "test", local+"/report.go", "--file", local+"/sample", "--set", "Days=4")
	if code != 0 || !strings.Contains(out, "  8 1.5 true one hello\n") {
		t.Errorf("the trial exits with %d: %s%s", code, out, stderr)
	}

	live := func() (version string) {
		t.Helper()
		spec, err := script.Parse("report", files)
		if err != nil {
			t.Fatal(err)
		}
		n.eventually("the saved files are live", func() error {
			if f := n.triggers()["report"]; f.Version != spec.Version || f.Refused != "" {
				return fmt.Errorf("%+v", f)
			}
			return nil
		})
		return spec.Version
	}
	first := live()
	n.write("secret/key", "canary\n")
	n.write("in/a", "a\n")
	n.expect("out/a", "-42 1.5 true one a\n")

	save("lib/word.sh", "word=two\n")
	live()
	save("report.params", "In: /my [own] files\nKeep: false\n")
	live()
	n.write("my [own] files/b", "b\n")
	n.expect("out/b", "2 0.25 false two b\n")

	n.ok("function", "rollback", "report", first[:10])
	n.write("in/c", "c\n")
	n.expect("out/c", "-42 1.5 true one c\n")

	n.write("in/greedy", "x\n")
	n.eventually("the refusal is explained", func() error {
		if log := n.ok("function", "logs", "report"); !strings.Contains(log, `may not write "/in/greedy"`) {
			return errors.New(log)
		}
		return nil
	})
	n.expect("in/greedy", "x\n")
}

func TestFunctionIgnoresItsOwnChanges(t *testing.T) {
	n := startNode(t)
	n.deploy("stamp", `//wake:on arrive /in/*
//wake:batch 10 1ms
//wake:ignore own
package main

import "github.com/wakefs/wakefs/triggers/wake"

func HandleBatch(c *wake.Context, events []wake.Event) error {
	for _, e := range events {
		text, err := c.ReadFile(e.Path)
		if err != nil {
			return err
		}
		if err := c.WriteFile(e.Path, append(text, '!')); err != nil {
			return err
		}
	}
	return nil
}
`)
	n.deploy("feed", `//wake:on arrive /feed/*
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error { return c.WriteFile("/in/fed"+e.Name, []byte("f")) }
`)
	const files = 20
	for i := range files {
		n.write(fmt.Sprint("in/", i), "u")
		n.write(fmt.Sprint("feed/", i), "x")
	}
	n.ok("function", "wait")
	for i := range files {
		n.expect(fmt.Sprint("in/", i), "u!")
		n.expect(fmt.Sprint("in/fed", i), "f!")
	}
	if out := n.ok("function", "why", "/in/0"); !strings.Contains(out, "stamp  done") {
		t.Errorf("its own change hides that the file was handled: %s", out)
	}
}
