package e2e

import (
	"os"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestUndoGoesByTheFile takes back a version that has stamped its inputs, and so woken itself.
func TestUndoGoesByTheFile(t *testing.T) {
	n := startNode(t)
	const rules = "//wake:on ready /in/*\n//wake:concurrency 1"
	n.deploy("book", handler(rules, `if e.Name == "loop" {
			text, _ := c.ReadText(e.Path)
			c.WriteFile(e.Path, []byte(text+"!"))
		}
		`+appendRow(`"bad"`)))
	undo := []string{"function", "undo", "book", n.triggers()["book"].Version}
	for _, name := range []string{"renamed", "deleted", "dismissed", "loop"} {
		n.write("in/"+name, "x")
		n.run("function", "wait") // the loop ends in a dead letter
	}
	n.must(os.Rename(n.path("in/renamed"), n.path("in/paid")))
	n.must(os.Remove(n.path("in/deleted")))
	n.deploy("book", handler(rules, appendRow(`"good"`)))

	n.says(exitOK, undo, "count as missing")
	n.wantStates("book", fileStates{"/in/paid": fs.FileMissing, "/in/dismissed": fs.FileMissing, "/in/loop": fs.FileMissing})
	n.exits(exitOK, "dismiss book /in/dismissed")

	undo = append(undo, "--again")
	n.says(exitOK, append(undo, "--dry-run"), "run     /in/paid\n", "run     /in/loop\n", "2 events would be queued again")
	n.says(exitFailed, undo, "skip    /in/deleted: it has been deleted", "2 events queued again, 1 file skipped")
	n.ok("function", "wait")
	n.says(exitOK, undo, "undone before")
	n.ok("function", "wait")
	n.soonPrints("cat table in/loop", "paid,good loop,good x")
	n.exits(exitOK, "files book --check")
	n.says(exitOK, []string{"fsck"}, "clean")
}

func TestQuietFolderGetsAFileUnderOtherRules(t *testing.T) {
	n := startNode(t)
	list := func(glob string) string {
		return handler("//wake:on ready "+glob+"\n//wake:settle 100ms", `files, err := c.ReadDir(e.Path)
			if err != nil { return err }
			names := ""
			for _, f := range files { names += f.Name() + " " }
			return c.WriteFile("/list", []byte(names))`)
	}
	n.write("late", "x")
	n.deploy("list", list("/runs/*/"))
	n.write("runs/1/data", "x")
	n.ok("function", "wait")

	n.deploy("list", list("/rnus/*/"))
	n.must(os.Rename(n.path("late"), n.path("runs/1/late")))
	n.ok("function", "rollback", "list")
	n.wantStates("list", fileStates{"/runs/1": fs.FileMissing})

	n.ok("function", "run", "list", "--missing")
	n.exits(exitOK, "wait --file /runs/1/late")
	n.expect("list", "data late ")
}
