package e2e

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

const greetScript = `//wake:on arrive /inbox/*
package greet

import (
	"example.com/greet/words"
	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	return c.WriteFile("/outbox/"+e.Name, []byte(words.Say()))
}
`

// TestHelperPackages: a function's packages and libraries are part of its version, and are no
// functions themselves.
func TestHelperPackages(t *testing.T) {
	const dep = "vendor/example.org/dep/dep.go"
	say := func(text string) string {
		return fmt.Sprintf("package words\n\nimport \"example.org/dep\"\n\nfunc Say() string { return %q + dep.Word }\n", text)
	}
	word := func(text string) string { return fmt.Sprintf("package dep\n\nvar Word = %q\n", text) }
	n := startNode(t)
	for name, text := range map[string]string{
		"greet.go": greetScript, "go.mod": "module example.com/greet\n", "words/say.go": say("hello "), dep: word("world"),
	} {
		n.write("triggers/.new/"+name, text)
	}
	if err := os.Rename(n.path("triggers/.new"), n.path("triggers/greet")); err != nil {
		t.Fatal(err)
	}

	// await waits until greet has another version than old, and is refused for why or not at all.
	await := func(old, why string) (version string) {
		t.Helper()
		n.eventually("the save has been noticed", func() error {
			f := n.triggers()["greet"]
			version = f.Version
			if version == "" || version == old || (f.Refused == "") != (why == "") || !strings.Contains(f.Refused, why) {
				return fmt.Errorf("%+v", f)
			}
			return nil
		})
		if names := slices.Sorted(maps.Keys(n.triggers())); len(names) != 1 {
			t.Fatalf("the functions are %q", names)
		}
		return version
	}
	calls := 0
	gives := func(want string) {
		t.Helper()
		calls++
		n.write(fmt.Sprint("inbox/", calls), "x")
		n.expect(fmt.Sprint("outbox/", calls), want)
	}
	first := await("", "")
	gives("hello world")
	out := n.ok("function", "test", n.path("triggers/greet"), "--file", n.path("inbox/1"))
	if !strings.Contains(out, "hello world") {
		t.Errorf("function test:\n%s", out)
	}

	n.write("triggers/greet/words/say.go", say("bye "))
	second := await(first, "")
	gives("bye world")
	if out := n.ok("function", "diff", "greet"); !strings.Contains(out, "--- words/say.go@") {
		t.Errorf("function diff:\n%s", out)
	}
	n.write("triggers/greet/"+dep, word("moon"))
	await(second, "")
	gives("bye moon")

	n.ok("function", "rollback", "greet", first[:12])
	gives("hello world")
	n.stop()
	n.start()
	gives("hello world")

	// Refused saves keep the live version and its waiting events.
	n.ok("function", "disable", "greet")
	n.write("inbox/waits", "x")
	n.write("triggers/greet/"+dep, "package dep\n\nimport _ \"syscall\"\n")
	await("", "greet imports example.com/greet/words, which imports example.org/dep, which imports syscall")
	n.write("triggers/greet/greet.go", strings.Replace(greetScript, "import (", "import {", 1))
	await("", "greet.go:4:8")
	n.ok("function", "enable", "greet")
	n.expect("outbox/waits", "hello world")
}
