package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// invoiceScript has the habits of a script that was written for a terminal.
var invoiceScript = map[string]string{
	"number.sh": `#!/bin/bash
set -eu
source ./lib/words.sh
here=$(dirname "$0")
n=$(( $(cat "$here/counter.txt") + 1 ))
echo $n >"$here/counter.new" && mv "$here/counter.new" "$here/counter.txt"
echo "$(basename "$1")" >>seen.log

skip=$(dirname "$1")/skip.list
if [ -f "$skip" ] && grep -qxF "$(cat "$1")" "$skip"; then exit 0; fi
./shout.sh <"$1" >draft && mv draft "$2/$n.txt"
echo "$n,$PREFIX,$(wc -l <seen.log),$(ls "$2" | wc -l)" >>"$2/index.csv"
mkdir -p "$(dirname "$1")/done" && mv "$1" "$(dirname "$1")/done/"
`,
	"lib/words.sh": "PREFIX=invoice\n",
	"shout.sh":     "#!/bin/sh\ntr a-z A-Z\n",
	"counter.txt":  "100\n",
	"diary.txt":    "not the script's business\n",
}

// A wrapped script must leave the files that it leaves in a terminal: if its calls run side by
// side, those of some order of the files, which its seen.log tells.
func TestScriptAsInATerminal(t *testing.T) {
	t.Run("in turn", func(t *testing.T) { scriptAsInATerminal(t, "arrived", "--concurrency", "1") })
	t.Run("side by side", func(t *testing.T) { scriptAsInATerminal(t, "mnt/state/number/seen.log") })
}

// scriptAsInATerminal runs the twin on the files in the order of a list.
func scriptAsInATerminal(t *testing.T, order string, flags ...string) {
	n := startNode(t, allowRun(t, "bash")...)
	for name, text := range invoiceScript {
		at := filepath.Join(n.dir, "scripts", name)
		if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(at, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	cmd := wakefsCommand(t.Context(), "function", "new", "number", "--run", "scripts/number.sh", "--match", "*.txt",
		"--in", "/New Orders")
	cmd.Args = append(cmd.Args, flags...)
	cmd.Dir = n.dir
	out, err := cmd.CombinedOutput()
	if err != nil || strings.Contains(string(out), "diary.txt") {
		t.Fatalf("%v\n%s", err, out)
	}
	n.script("mkdir -p %s/triggers && cp -r number %[1]s/triggers/", n.mnt)
	n.ok("function", "wait")

	n.script(`for root in "$PWD/twin" %s; do
		mkdir -p "$root/New Orders" && echo order 7 >"$root/New Orders/skip.list"
	done
	mkdir twin/outbox
	for i in $(seq -w 1 12); do
		echo order $((10#$i)) | tee "twin/New Orders/$i.txt" >"%[1]s/New Orders/$i.txt"
		echo $i.txt >>arrived
	done`, n.mnt)
	n.ok("function", "wait")
	n.script(`sort %s | diff arrived - || exit
	for name in $(cat %[1]s); do
		(twin=$PWD/twin && cd scripts && ./number.sh "$twin/New Orders/$name" "$twin/outbox")
	done`, order)
	logs := n.ok("function", "logs", "number")
	n.script(`diff -r twin/outbox %s/outbox && diff -r "twin/New Orders" "%[1]s/New Orders" &&
		diff scripts/counter.txt %[1]s/state/number/counter.txt || { echo %q; exit 1; }`, n.mnt, logs)

	if !strings.Contains(logs, `kept for its next run, as "/state/number/`) || strings.Contains(logs, "failed") {
		t.Errorf("the log:\n%s", logs)
	}

	// A subfolder must not split the index unnoticed.
	n.write("New Orders/sub/13.txt", "order 13\n")
	n.awaitFunctions(true)
	n.exits(exitOK, "dead", "writes index.csv", "wakefs function set number Subfolders=flat")
	n.exits(exitOK, "set number Subfolders=flat")
	n.exits(exitOK, "retry number")
	n.soonPrints("tail -n 1 outbox/index.csv | cut -d, -f1; find outbox -mindepth 1 -type d", "113\n")

	// The changed counter outlasts a version that has another one.
	n.write("triggers/number/counter.txt", "500\n")
	n.write("New Orders/14.txt", "order 14\n")
	n.write("New Orders/15.txt", "order 15\n")
	n.ok("function", "wait")
	n.prints("cat state/number/counter.txt*", "115\n")
	n.exits(exitOK, "logs number", `keeps "/state/number/counter.txt" as earlier calls have left it`)

	n.write("triggers/number/number.go", "package number\n\n//wake:every never\n")
	n.exits(exitOK, "wait", "warning: the last save of number was refused")
}

func TestScriptThatPrintsItsResult(t *testing.T) {
	n := startNode(t, allowRun(t, "bash")...)
	saveFiles(t, n.dir, map[string]string{"errors.sh": "#!/bin/bash\ngrep ERROR \"$1\" || true\n"})
	n.shell()("wakefs function new errors --run errors.sh && cp -r errors mnt/triggers/ && wakefs function wait")
	n.write("inbox/quiet.log", "INFO\n")
	n.write("inbox/sub/a.log", "INFO\nERROR\n")
	n.ok("function", "wait")
	n.prints("grep -r '' outbox; ls outbox", "outbox/sub/a.log.txt:ERROR\nsub\n")
}

// pages passes a file through the work folder, and has a program extend a table of all files. That
// program has read the table, so its other result is as private as the table.
const pages = `//wake:on arrive /in/*/*
//wake:allow run sh
package main

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	work := c.TempDir()
	direct := c.Command("sh", "-c", "cp $1 $2", "sh", e.Path, "/out/"+e.Name+".direct")
	tables := c.Command("sh", "-ec", "cat $1 >>$2; cat $1 $3 >$3.new || true; mv $3.new $3; cp $1 $4; rm $1", "sh",
		e.Path, "/out/appended", "/out/rewritten", "/out/"+e.Name+".beside")
	direct.From, tables.From = []string{e.Path}, []string{e.Path}
	return errors.Join(c.Command("sh", "-c", "cat $1 >$2", "sh", e.Path, work+"/page").Run(),
		c.Rename(work+"/page", "/out/"+e.Name+".page"), direct.Run(), tables.Run())
}
`

// The kernel says who can read what programs have made of a private file, and then of a public one.
func TestProgramsKeepPrivateFilesPrivate(t *testing.T) {
	testkit.NeedRoot(t) // to act as other users
	n := startNode(t, allowRun(t, "sh")...)
	n.deploy("pages", pages)
	n.script(`chmod 755 . && cd %s && mkdir -p in/ada in/all && chown 2001 in/ada && chmod 700 in/ada
		setpriv --reuid 2001 --regid 2001 --clear-groups sh -c 'echo secret >in/ada/private'`, n.mnt)
	n.ok("function", "wait")
	n.write("in/all/public", "news\n")
	n.ok("function", "wait")

	readable := func(uid int) string {
		return n.script(`cd %s/out && for f in *; do
			if setpriv --reuid %d --regid %[2]d --clear-groups cat $f >/dev/null 2>&1; then echo -n "$f "; fi
		done`, n.mnt, uid)
	}
	if got, want := readable(2002), "public.direct public.page"; got != want {
		t.Errorf("another user reads %q, want %q\n%s", got, want, n.ok("function", "logs"))
	}
	const all = "appended private.beside private.direct private.page public.beside public.direct public.page rewritten"
	if got, want := readable(2001), all; got != want {
		t.Errorf("the owner reads %q, want %q", got, want)
	}
}
