package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// hotFolder returns a function around a shell script, which gets the file and the stem of its
// results.
func hotFolder(match, directives, script, expect string) string {
	return fmt.Sprintf(`//wake:on ready /in/**/%s
%s
//wake:allow run sh
//wake:allow write /in /out /done /failed
//wake:attempts 2
//wake:failures
//wake:ignore own
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	return c.RunJob(e, wake.Job{
		Command: []string{"sh", "-c", %q, "sh", "{file}", "{out}/{stem}"},
		In: "/in", Out: "/out", Done: "/done", Failed: "/failed", Match: %[1]q,
		Expect: []string{%[4]q},
	})
}
`, match, directives, script, expect)
}

// deliverTo runs a command line in the mount, and waits for the calls that it causes. They start
// only when all of its files are there.
func (n *testNode) deliverTo(function, line string) {
	n.t.Helper()
	n.ok("function", "disable", function)
	n.script("cd %s; umask 022; %s", n.mnt, line)
	n.ok("function", "enable", function)
	n.eventually("no event waits", func() error {
		if left := n.waiting(); len(left) > 0 {
			return fmt.Errorf("%+v", left)
		}
		return nil
	})
}

// startHotNode starts a node whose mount other users can reach. Its calls run on a second node.
func startHotNode(t *testing.T) *testNode {
	testkit.NeedRoot(t) // to read as other users

	at := testkit.Addr(t)
	n := startNode(t, "--disks", "1", "--listen", at)
	n.join(at, allowRun(t, "sh")...)
	if err := os.Chmod(n.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return n
}

// wantReaders checks that a user can read the files in open, and none of those in closed.
func (n *testNode) wantReaders(uid uint32, open, closed string) {
	n.t.Helper()
	for _, name := range strings.Fields(open) {
		if out, err := n.shellAs(uid, "cat "+name); err != nil {
			n.t.Errorf("user %d cannot read %s: %s", uid, name, out)
		}
	}
	for _, name := range strings.Fields(closed) {
		n.script("test -f %s", n.path(name))
		if out, _ := n.shellAs(uid, "cat "+name); !strings.Contains(out, "Permission denied") {
			n.t.Errorf("user %d reads %s: %s", uid, name, out)
		}
	}
}

const hotScript = `case $(cat "$1") in
	bad) echo half >"$2.txt"; echo "line 1 is wrong" >&2; exit 3 ;;
	huge) head -c 3000000 /dev/zero >"$2.txt" ;;
	idle) ;;
	*) cat "$1" "${1%.csv}.sum" >"$2.txt" ;;
esac`

func TestHotFolder(t *testing.T) {
	n := startHotNode(t)
	n.deploy("hot", hotFolder("*.csv", "//wake:needs {stem}.sum config\n//wake:budget write=1MiB", hotScript, "{out}/{stem}.txt"))
	const list = "find in out done failed -type f 2>/dev/null | sort"

	n.deliverTo("hot", "mkdir in; touch in/config; echo 1 >in/a.csv; echo s >in/a.sum")
	n.deliverTo("hot", "echo 2 >in/a.csv; echo t >in/a.sum")
	n.soonPrints(list, "done/a (2).csv\ndone/a (2).sum\ndone/a.csv\ndone/a.sum\nin/config\nout/a.txt\n")
	n.expect("done/a.csv", "1\n")
	n.expect("out/a.txt", "2\nt\n")

	// The earlier result of a.csv is not that of this delivery.
	n.deliverTo("hot", "rm done/*; echo idle >in/a.csv; echo bad >in/b.csv; echo huge >in/c.csv; touch in/{a,b,c}.sum")
	var want string
	for _, stem := range []string{"a", "b", "c"} {
		want += fmt.Sprintf("failed/%s.csv\nfailed/%[1]s.csv.error.txt\nfailed/%[1]s.sum\n", stem)
	}
	n.soonPrints(list, want+"in/config\nout/a.txt\n")
	n.script(`cd %s/failed; grep 'has not made "/out/a.txt"' a.*.txt; grep 'line 1 is wrong' b.*.txt; grep 'write budget' c.*.txt`, n.mnt)
	n.exits(exitOK, "logs hot", "failed for good: sh: exit status 3", `moved "/in/b.csv" to "/failed/b.csv"`,
		`rejected "/in/b.csv": it could not be processed;`)
	n.exits(exitOK, "dead", "No dead letters")

	n.deliverTo("hot", `mkdir -m 700 in/own; touch in/own/{config,d.sum,e.sum}; echo 3 >in/own/d.csv; echo bad >in/own/e.csv
		echo 4 >in/f.csv; (umask 077; echo secret >in/f.sum)`)
	n.wantReaders(1501, "out/a.txt done/f.csv failed/b.csv.error.txt",
		"out/own/d.txt done/own/d.csv done/own/d.sum failed/own/e.csv failed/own/e.csv.error.txt out/f.txt done/f.sum")
}

// The results of a folder are as private as its most private file, however many it has.
func TestHotFolderOfFolders(t *testing.T) {
	n := startHotNode(t)
	const script = `test -e "$1/idle" || for i in $(seq 20); do echo >"$2-$i"; done`
	source := hotFolder("*/", "//wake:settle 1ms\n//wake:budget ops=500", script, "{out}/{stem}-*")
	n.deploy("hot", strings.Replace(source, "/in/**/", "/in/", 1))

	n.deliverTo("hot", `mkdir -p out in/{open,mode,folder/sub,idle}; touch in/open/a in/folder/sub/a in/idle/idle out/idle-1
		touch in/mode/{1..1200}; chmod 600 in/mode/999; chmod 700 in/folder/sub`)
	n.soonPrints("ls in done failed", "done:\nfolder\nmode\nopen\n\nfailed:\nidle\nidle.error.txt\n\nin:\n")
	n.wantReaders(1501, "out/open-20 done/mode/1", "out/mode-20 out/folder-20 done/folder/sub/a")
}
