package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// oneRule returns a script with one rule and the given body of Handle.
func oneRule(rule, body string) string {
	return "//wake:on " + rule + "\npackage main\n\nimport \"github.com/wakefs/wakefs/triggers/wake\"\n\n" +
		"func Handle(c *wake.Context, e wake.Event) error {\n\t" + body + "\n}\n"
}

// TestRollbackSkipsRejected saves a bad version twice, and rolls each back. No command waits for a
// save first.
func TestRollbackSkipsRejected(t *testing.T) {
	n := startNode(t)
	save := func(text string) { n.write("triggers/f.go", oneRule("arrive /in/*", "return nil // "+text)) }
	live := func(want string) {
		t.Helper()
		if out := n.ok("function", "show", "f", "--json"); !strings.Contains(out, "// "+want) {
			t.Fatalf("%q is not live:\n%s", want, out)
		}
	}
	save("good")
	live("good")
	for i, bad := range []string{"first mistake", "second mistake"} {
		save(bad)
		if out := n.ok("function", "history", "f"); strings.Count(out, "\n") != i+3 {
			t.Fatalf("the history lacks the last save:\n%s", out)
		}
		n.ok("function", "rollback", "f")
		live("good")
	}
	save("third mistake")
	n.ok("function", "rollback", "f", "--previous-save")
	live("second mistake")
	n.ok("function", "rollback", "f")
	live("good")
	n.stop()
}

// TestLongPipeline passes a file through more functions than a cycle may have.
func TestLongPipeline(t *testing.T) {
	n := startNode(t)
	const steps = 10
	var names []string
	for i := range steps {
		names = append(names, fmt.Sprint("step", i))
		n.write("triggers/"+names[i]+".go", oneRule(fmt.Sprintf("arrive /s%d/*", i), fmt.Sprintf(
			`return c.WriteFile("/s%d/job", []byte(func() (s string) { for _, f := range e.Chain { s += f + " " }; return }()))`,
			i+1)))
	}
	n.ok("function", "wait")
	n.write("s0/job", "")
	n.expect(fmt.Sprintf("s%d/job", steps), strings.Join(names[:steps-1], " ")+" ")
	n.stop()
}

// TestNamedWatchIsListed leaves events to a watch without a program, among them one for a name that
// is not UTF-8.
func TestNamedWatchIsListed(t *testing.T) {
	n := startNode(t)
	watch := []string{"watch", "/in/*", "--on", "arrive", "--name", "backup", "--once"}
	n.ok(watch...)
	if err := os.Mkdir(n.path("in"), 0o755); err != nil {
		t.Fatal(err)
	}
	n.write("in/a", "1")
	n.write("in/caf\xe9", "2")
	var list []admin.Watch
	if err := json.Unmarshal([]byte(n.ok("watch", "--list", "--json")), &list); err != nil || len(list) != 1 ||
		list[0].Name != "backup" || list[0].Waiting != 2 || list[0].On != "arrive /in/*" || list[0].Oldest.IsZero() {
		t.Errorf("%+v, %v", list, err)
	}
	if out := n.ok("function", "list"); !strings.Contains(out, "The watch backup has 2 events waiting") {
		t.Errorf("function list does not name the watch:\n%s", out)
	}
	n.eventually("both files are closed", func() error {
		n.ok(append(watch, "--exec", `cat "$WAKEFS_FILE" >> `+n.path("seen"))...)
		if seen, err := os.ReadFile(n.path("seen")); string(seen) != "12" && string(seen) != "21" {
			return fmt.Errorf("%q, %v", seen, err)
		}
		return nil
	})
	if out := n.ok("function", "list"); strings.Contains(out, "backup") {
		t.Errorf("function list names a watch without events:\n%s", out)
	}
	n.stop()
}

// TestWorkbookToYAML converts a workbook of LibreOffice, and gives up on a file that is none.
func TestWorkbookToYAML(t *testing.T) {
	book, err := os.ReadFile("../../../triggers/wake/testdata/workbooks/libreoffice.xlsx")
	if err != nil {
		t.Fatal(err)
	}
	n := startNode(t)
	n.deploy("orders", `//wake:on arrive /in/*
//wake:retry 1
package main

import (
	"log"

	"github.com/wakefs/wakefs/triggers/wake"
	"go.yaml.in/yaml/v4"
)

type order struct {
	Price string
	Day   string `+"`yaml:\"on_day,omitempty\"`"+`
}

func Handle(c *wake.Context, e wake.Event) error {
	var orders []order
	err := c.EachRow(e.Path, wake.TableOptions{Sheet: "Orders", NoFooter: true}, func(row map[string]string) error {
		orders = append(orders, order{row["price"], row["day"]})
		return nil
	})
	if err != nil {
		log.Fatal("giving up: ", err)
	}
	text, err := yaml.Marshal(orders[:2])
	if err != nil {
		return err
	}
	return c.WriteFile("/out/"+e.Name, text)
}
`)
	n.write("in/bad", "PK\x03\x04 and no workbook")
	n.write("in/good", string(book))
	n.expect("out/good", "- price: \"0.3\"\n  on_day: \"2026-01-31\"\n- price: \"1234567890123\"\n")
	n.awaitFunctions(true)
	if out := n.ok("function", "dead"); !strings.Contains(out, "giving up: read /in/bad: not in the expected format") {
		t.Errorf("the dead letter lacks the message:\n%s", out)
	}
	n.stop()
}
