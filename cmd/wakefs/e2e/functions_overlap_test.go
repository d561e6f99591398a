package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// The bodies of functions that put the text of a file into /NAME.
const (
	rewritesTable = `text, _ := c.ReadText(e.Path)
		table, _ := c.ReadText("/NAME")
		return c.WriteFile("/NAME", []byte(table+text))`
	replacesRow = `text, _ := c.ReadText(e.Path)
		c.ReadText("/NAME")
		return c.WriteFile("/NAME", []byte(text))`
	// keepsPosition also counts its calls, and keeps a log.
	keepsPosition = `text, _ := c.ReadText(e.Path)
		seen, _ := c.ReadText("/state/NAME/seen")
		calls, _ := c.ReadText("/state/NAME/calls")
		c.WriteFile("/state/NAME/calls", []byte(calls+"1"))
		c.WriteFile("/state/NAME/seen", []byte(text))
		for name, more := range map[string]string{"/NAME": text[len(seen):], "/NAME.log": "called"} {
			out, err := c.Append(name)
			if err != nil {
				return err
			}
			out.WriteString(more)
			out.Close()
		}
		return nil`
	converts = `text, _ := c.ReadText(e.Path)
		return c.WriteFile("/NAME/"+e.Name, []byte(text))`
	convertsTheRest = `text, _ := c.ReadText(e.Path)
		seen, _ := c.ReadText("/state/NAME/seen")
		c.WriteFile("/state/NAME/seen", []byte(text))
		return c.WriteFile("/NAME/"+e.Name, []byte(text[len(seen):]))`
)

// ofParts makes such a body take the text of all parts in /in/d.
func ofParts(body string) string {
	return strings.ReplaceAll(body, "text, _ := c.ReadText(e.Path)", `parts, _ := c.Glob("/in/d/*.csv")
		text := ""
		for _, part := range parts {
			more, _ := c.ReadText(part)
			text += more
		}`)
}

func (n *testNode) deployNamed(name, directives, body string) {
	n.t.Helper()
	n.deploy(name, strings.ReplaceAll(handler(directives, body), "NAME", name))
}

// installScript makes a function of a shell script, from /in to a folder with its name.
func (n *testNode) installScript(name, script, args string, flags ...string) {
	n.t.Helper()
	saveFiles(n.t, n.dir, map[string]string{name + ".sh": script})
	n.inFolder(fmt.Sprintf(`wakefs function new %[1]s --in /in --out /%[1]s %s -- bash %[1]s.sh %[3]s
		wakefs function install ./%[1]s --allow --yes`, name, strings.Join(flags, " "), args))
}

func TestFileThatGrowsIsNotBookedAgain(t *testing.T) {
	const onFile = "//wake:on ready /in/*"
	n := startNode(t)
	n.deploy("book", booking(onFile, ""))
	n.deployNamed("rewrites", onFile, rewritesTable)
	n.deployNamed("atonce", "//wake:on arrive /in/*", rewritesTable)
	n.deployNamed("declares", onFile+"\n//wake:overwrite /NAME", rewritesTable)
	n.deployNamed("replaces", onFile, replacesRow)
	n.deployNamed("tail", onFile, keepsPosition)
	n.deployNamed("whole", onFile, converts)
	n.deployNamed("afterwhole", "//wake:on ready /whole/*", rewritesTable)
	n.deployNamed("rest", onFile, convertsTheRest)
	n.deployNamed("afterrest", "//wake:on ready /rest/*", rewritesTable)

	n.eachThenWait("mkdir -p in; printf mon >in/a")
	n.script("printf tue >>mnt/in/a")
	n.awaitFunctions(true)
	for table, content := range map[string]string{
		"book": "mon ", "rewrites": "mon", "atonce": "mon", "afterwhole": "mon",
		"declares": "monmontue", "replaces": "montue", "tail": "montue", "tail.log": "calledcalled", "afterrest": "montue",
	} {
		n.expect(table, content)
	}
	n.exits(exitAttention, "files book --check", "has grown since", "retry")
	n.exits(exitAttention, "files rewrites --check", "has grown since", "//wake:overwrite /rewrites")
	n.exits(exitAttention, "files afterwhole --check", "has grown since")

	for _, name := range []string{"book", "rewrites", "atonce", "afterwhole"} {
		n.ok("function", "retry", name)
	}
	n.ok("function", "wait")
	n.expect("book", "mon montue ")

	n.eachThenWait("printf a-new-file >in/a")
	n.expect("afterwhole", "monmontuea-new-file")
	n.says(exitOK, []string{"fsck"}, "clean")
}

// A function that skips the contents that it has seen changes nothing when it gets the same file
// again, and yet books the old rows of a longer one.
func TestFunctionMustKnowTheRowsOfAGrownFile(t *testing.T) {
	const unlessSeen = `sum=$(sha256sum <"$1"); ! grep -qsF "$sum" seen || exit 0; echo "$sum" >>seen; `
	const newRows = `done=$(cat lines 2>/dev/null || echo 0); wc -l <"$1" >lines; tail -n +$((done+1)) "$1" `
	const addsToTotal = `awk -v n="$(cat total 2>/dev/null)" '{ n += $1 } END { print n }' >/tmp/total; ` +
		`cp /tmp/total total; cp /tmp/total "$2/table"`
	const stamps = `while read -r row; do echo "$row $(date +%N)"; done >>"$2/table"`
	const refusesTwins = `[ -z "$(uniq -d "$1")" ] || exit 1; `
	functions := map[string]struct {
		script, table string
		state         fs.FileState
	}{
		"sumrows":      {unlessSeen + `cat "$1" >>"$2/table"`, "1\n2\n", fs.FileFailed},
		"sumstamps":    {unlessSeen + `cat "$1" | ` + stamps, "1\n2\n", fs.FileFailed},
		"sumtotal":     {unlessSeen + `cat "$1" | ` + addsToTotal, "3\n", fs.FileFailed},
		"sumstrict":    {refusesTwins + unlessSeen + `cat "$1" >>"$2/table"`, "1\n2\n", fs.FileFailed},
		"sumignores":   {strings.Replace(refusesTwins, "exit 1", "exit 0", 1) + unlessSeen + `cat "$1" >>"$2/table"`, "1\n2\n", fs.FileFailed},
		"sumconverts":  {unlessSeen + `sort -r "$1" >"$2/table"`, "3\n2\n1\n", fs.FileDone},
		"linesrows":    {newRows + `>>"$2/table"`, "1\n2\n3\n", fs.FileDone},
		"linesstamps":  {newRows + `| ` + stamps, "1\n2\n3\n", fs.FileDone},
		"linestotal":   {newRows + `| ` + addsToTotal, "6\n", fs.FileDone},
		"linesstrict":  {refusesTwins + newRows + `>>"$2/table"`, "1\n2\n3\n", fs.FileDone},
		"keysinstamps": {`touch "$2/table"; cut -d' ' -f1 "$2/table" | grep -vxFf - "$1" | uniq | ` + stamps, "1\n2\n3\n", fs.FileDone},
	}

	n := startNode(t)
	n.script("mkdir -p mnt/in")
	for name, f := range functions {
		n.installScript(name, f.script, "{file} {out}")
	}
	n.eachThenWait("seq 1 2 >in/a")
	n.script("echo 3 >>mnt/in/a")
	n.awaitFunctions(true)

	for name, f := range functions {
		n.wantStates(name, fileStates{"/in/a": f.state})
		n.prints("cut -d' ' -f1 "+name+"/table", f.table)
	}
	n.says(exitOK, []string{"fsck"}, "clean")
}

// After a few conflicts, a call commits although its file has grown since it was read.
func TestPositionFollowsAFileThatKeepsGrowing(t *testing.T) {
	n := startNode(t)
	n.script("mkdir -p mnt/in")
	for _, rule := range []string{"arrive", "ready"} {
		n.deployNamed(rule, "//wake:on "+rule+" /in/*", keepsPosition)
	}
	n.installScript("command", `done=$(cat lines 2>/dev/null || echo 0); tail -n +$((done+1)) "$1" >/tmp/new
		cat /tmp/new >>"$2/table"; echo $((done + $(wc -l </tmp/new))) >lines`, "{file} {out}")

	n.eachThenWait("for pause in 0.002 0.01 0.05; do for i in $(seq 60); do echo $pause $i >>in/a; sleep $pause; done; done")
	n.prints("cmp in/a arrive && cmp in/a ready && cmp in/a command/table", "")
}

// Under //wake:append, other calls extend the table between the runs of a call.
func TestPositionsOfFilesThatShareATable(t *testing.T) {
	n := startNode(t)
	n.deployNamed("table", "//wake:on ready /in/*\n//wake:append /NAME", `text, _ := c.ReadText(e.Path)
		seen, _ := c.ReadText("/state/NAME/" + e.Name)
		c.WriteFile("/state/NAME/"+e.Name, []byte(text))
		out, err := c.Append("/NAME")
		if err != nil {
			return err
		}
		out.WriteString(text[len(seen):])
		return out.Close()`)

	n.eachThenWait("mkdir -p in; for i in $(seq 100); do for f in a b c d e f; do echo $f$i >>in/$f; done; sleep 0.02; done")
	n.prints(`test "$(sort in/*)" = "$(sort table)"`, "")
}

func TestGrownFileStaysProtected(t *testing.T) {
	const onFile = "//wake:on ready /in/*"
	n := startNode(t)
	n.deployNamed("book", onFile, rewritesTable)
	n.eachThenWait("mkdir -p in; printf a >in/a", "printf b >in/b", "printf c >in/c")
	grow := func(line string) {
		t.Helper()
		n.script("cd mnt/in; %s", line)
		n.awaitFunctions(true)
		n.expect("book", "abc")
	}

	grow("printf 1 >>a; printf 1 >>b")
	grow("printf 2 >>a")
	if dead := n.triggers()["book"].Dead; dead != 2 {
		t.Errorf("two files have %d dead letters", dead)
	}

	n.ok("function", "dismiss", "book", "/in/a", "/in/b")
	grow("printf 3 >>a; mv b renamed")
	n.wantStates("book", fileStates{"/in/a": fs.FileFailed, "/in/renamed": fs.FileFailed, "/in/c": fs.FileDone})

	// This version has no position for the files that the former has booked.
	n.deployNamed("book", onFile, keepsPosition)
	grow("printf 1 >>c")
	n.exits(exitAttention, "files book --check", `"/in/c" has grown since`)
}

func TestLaterStageStaysProtectedAfterADismissal(t *testing.T) {
	n := startNode(t)
	n.deployNamed("whole", "//wake:on ready /in/*\n//wake:attempts 1", `if _, err := c.Stat("/rates"); err != nil {
			return err
		}
		`+converts)
	n.deployNamed("book", "//wake:on ready /whole/*", rewritesTable)
	n.eachThenWait("mkdir -p in; touch rates; printf mon >in/a")
	n.script("rm mnt/rates; printf tue >>mnt/in/a")
	n.awaitFunctions(true)
	n.ok("function", "dismiss", "whole", "/in/a")

	n.script("touch mnt/rates; printf wed >>mnt/in/a")
	n.awaitFunctions(true)
	n.expect("whole/a", "montuewed")
	n.expect("book", "mon")
	n.exits(exitAttention, "files book --check", "has grown since")
}

func TestLogOfCallsIsNoTable(t *testing.T) {
	n := startNode(t)
	n.script("mkdir -p mnt/in")
	for name, script := range map[string]string{
		"converts": `tr , ';' <"$1" >"$2/a.txt"; echo converted >>"$2/run.log"`,
		"counts":   `wc -l <"$1" >>"$2/run.log"`,
		"collects": `grep 1 "$1" >>"$2/run.log" || true`,
		"both":     `cp "$1" "$2/a.txt"; cat "$1" >>"$2/run.log"`,
	} {
		n.installScript(name, script, "{file} {out}")
	}

	n.eachThenWait("echo 1,2 >in/a")
	n.script("echo 3,4 >>mnt/in/a")
	n.awaitFunctions(true)
	n.expect("converts/a.txt", "1;2\n3;4\n")
	for name, log := range map[string]string{"converts": "converted\nconverted\n", "counts": "1\n2\n", "collects": "1,2\n", "both": "1,2\n"} {
		n.expect(name+"/run.log", log)
	}
	n.exits(exitAttention, "files collects --check", "has grown since")
	n.exits(exitAttention, "files both --check", "has grown since")
}

// The file fills several stripes, and the functions' owner may only read it.
func TestLargeGrownFileIsCheckedOnAFollower(t *testing.T) {
	testkit.NeedRoot(t)
	const keepsCopy = `seen, _ := c.ReadText("/out/NAME.seen")
		if _, err := c.Copy(e.Path, "/out/NAME.seen"); err != nil {
			return err
		}
		text, _ := c.ReadText("/out/NAME.seen")
		if text == seen {
			return nil
		}
		out, err := c.Append("/out/NAME")
		if err != nil {
			return err
		}
		out.WriteString(ADDED)
		return out.Close()`
	n := startFollower(t)
	n.script("mkdir mnt/in; mkdir -m 777 mnt/out")
	for name, added := range map[string]string{"whole": "text", "rest": "text[len(seen):]"} {
		body := strings.NewReplacer("NAME", name, "ADDED", added).Replace(keepsCopy)
		saveFiles(t, n.dir, map[string]string{name + ".go": handler("//wake:on ready /in/*", body)})
		n.inFolder("wakefs function install ./" + name + ".go --owner 1503 --yes")
	}

	n.eachThenWait("seq 1500000 >in/a")
	n.script("echo 1500001 >>mnt/in/a")
	n.awaitFunctions(true)
	n.wantStates("whole", fileStates{"/in/a": fs.FileFailed})
	n.wantStates("rest", fileStates{"/in/a": fs.FileDone})
	n.prints("seq 1500000 | cmp - out/whole && seq 1500001 | cmp - in/a && cmp in/a out/rest && cmp in/a out/rest.seen", "")
	n.says(exitOK, []string{"fsck"}, "clean")
}

func TestFolderWithALateFileIsNotBookedAgain(t *testing.T) {
	const onMarker = "//wake:on ready /in/*/done\n//wake:needs ."
	n := startNode(t)
	n.deployNamed("rewrites", onMarker, ofParts(rewritesTable))
	n.deployNamed("replaces", onMarker, ofParts(replacesRow))
	n.deployNamed("joins", onMarker, ofParts(converts))
	n.deployNamed("afterjoin", "//wake:on ready /joins/*", rewritesTable)

	n.eachThenWait("mkdir -p in/d; echo notes >in/d/readme; printf a >in/d/a.csv; date >in/d/done")
	n.eachThenWait("printf A >in/d/a.csv; date >in/d/done") // no call reads the old readme
	n.script("printf b >mnt/in/d/b.csv; date >mnt/in/d/done")
	n.awaitFunctions(true)
	for table, content := range map[string]string{"rewrites": "aA", "afterjoin": "aA", "replaces": "Ab"} {
		n.expect(table, content)
	}
	n.exits(exitAttention, "files rewrites --check", "has grown since")
	n.exits(exitAttention, "files afterjoin --check", "has grown since")
}

func TestFunctionMustKnowThePartsOfAFolder(t *testing.T) {
	const bookUnlessSeen = `book() { sum=$(cat "$@" | sha256sum); grep -qsF "$sum" seen || { echo "$sum" >>seen; cat "$@"; }; }; `
	n := startNode(t)
	n.script("mkdir -p mnt/in/day")
	for name, script := range map[string]string{
		"together": `book "$1"/*.csv >>"$2"`, "each": `for part in "$1"/*.csv; do book "$part"; done >>"$2"`,
		"names": `[ "$(ls "$1")" = "$(cat names)" ] || cat "$1"/*.csv >>"$2"; ls "$1" >names`,
		"count": `[ "$(ls "$1" | wc -l)" = "$(cat count)" ] || cat "$1"/*.csv >>"$2"; ls "$1" | wc -l >count`,
		"list":  `for part in "$1"/*.csv; do grep -qsxF "$part" list || { cat "$part"; echo "$part" >>list; }; done >>"$2"`,
	} {
		n.installScript(name, bookUnlessSeen+script, "{dir} {out}/table", "--flat --match done --needs .")
	}

	n.eachThenWait("seq 1 2 >in/day/a.csv; date >in/day/done")
	n.script("echo 3 >mnt/in/day/b.csv; date >mnt/in/day/done")
	n.awaitFunctions(true)
	for _, name := range []string{"together", "names", "count"} {
		n.expect(name+"/table", "1\n2\n")
		n.exits(exitAttention, "files "+name+" --check", "has grown since")
	}
	for _, name := range []string{"each", "list"} {
		n.expect(name+"/table", "1\n2\n3\n")
		n.ok("function", "files", name, "--check")
	}
}

// No run can show whether the position of a changed function is new, if the earlier bytes are those
// of a folder or of a converter's result.
func TestNewPositionBooksNothingTwice(t *testing.T) {
	rules := map[string]string{
		"folder": "//wake:on ready /in/*/done\n//wake:needs .", "converted": "//wake:on ready /whole/*", "joined": "//wake:on ready /joins/*",
	}
	n := startFollower(t)
	deploy := func(name, kind, body string) {
		t.Helper()
		if kind == "folder" {
			body = ofParts(body)
		}
		n.deployNamed(name+kind, rules[kind], body)
	}
	n.deployNamed("whole", "//wake:on ready /in/*.txt", converts)
	n.deployNamed("joins", rules["folder"], ofParts(converts))
	for kind := range rules {
		deploy("new", kind, rewritesTable)
		deploy("same", kind, keepsPosition)
		deploy("edited", kind, keepsPosition)
	}
	deliver := func(part string) {
		t.Helper()
		n.script("cd mnt; mkdir -p in/d; printf %[1]s >>in/a.txt; printf %[1]s >in/d/%[1]s.csv; date >in/d/new.tmp; mv in/d/new.tmp in/d/done", part)
		n.awaitFunctions(part == "b")
	}

	deliver("a")
	for kind := range rules {
		deploy("new", kind, keepsPosition)
		deploy("edited", kind, "// A remark.\n"+keepsPosition)
	}
	deliver("b")
	for kind := range rules {
		n.expect("same"+kind, "ab")
		for _, name := range []string{"new" + kind, "edited" + kind} {
			n.expect(name, "a")
			n.exits(exitAttention, "files "+name+" --check", "has grown since")
		}
		n.ok("function", "remove", "new"+kind, "--yes")
		n.ok("function", "retry", "edited"+kind)
		n.ok("function", "wait", "edited"+kind)
	}

	n.script("cd mnt; printf c >>in/a.txt; printf c >in/d/c.csv; date >in/d/done")
	n.ok("function", "wait", "whole")
	n.ok("function", "wait", "joins")
	for kind := range rules {
		n.ok("function", "wait", "edited"+kind)
		n.expect("edited"+kind, "abc")
	}
}

func TestRunOfAFolderWithALateFileBooksNothingTwice(t *testing.T) {
	n := startNode(t)
	n.script("mkdir -p mnt/in/day")
	n.inFolder(`echo 'cat "$1"/*.csv >>"$2"' >book.sh
		wakefs function new book --in /in --out /out --flat --match done --needs . -- bash book.sh {dir} {out}/ledger
		wakefs function install ./book --allow --yes`)
	n.eachThenWait("printf a >in/day/a.csv; touch in/day/done")
	n.ok("function", "run", "book", "--over", "/in/day/done") // nothing is new, so that was asked for
	n.ok("function", "wait")
	n.expect("out/ledger", "aa")

	n.write("in/day/b.csv", "b")
	n.eventually("the late file is noticed", func() error {
		if said, _, _ := n.run("function", "files", "book"); !strings.Contains(said, "run book --missing") {
			return errors.New(said)
		}
		return nil
	})
	n.ok("function", "run", "book", "--missing")
	n.awaitFunctions(true)
	n.exits(exitAttention, "files book --check", `"/in/day" has grown since`)
	n.expect("out/ledger", "aa")

	n.ok("function", "retry", "book")
	n.ok("function", "wait")
	n.expect("out/ledger", "aaab")
}

func TestProgramLoadsTheRowsOfAGrownFileOnce(t *testing.T) {
	const load = `import sqlite3, sys
db = sqlite3.connect(sys.argv[1])
db.execute("create table if not exists sales (id integer, note text" + sys.argv[3] + ")")
db.executemany("insert or ignore into sales values (?, ?)", [(int(line), "x" * 9000) for line in open(sys.argv[2])])
db.commit()
`
	n := startNode(t)
	n.script("mkdir -p mnt/in mnt/db")
	n.inFolder(`cat >load.py <<'END'
` + load + `END
		wakefs function new plain --in /in --out /db -- python3 load.py '{out}/plain.db' {file} ''
		wakefs function new keyed --in /in --out /db -- python3 load.py '{out}/keyed.db' {file} ', unique (id)'
		for f in plain keyed; do wakefs function install ./$f --allow --yes; done`)

	n.eachThenWait("seq 1 3 >in/a.csv")
	n.script("seq 4 9 >>mnt/in/a.csv")
	n.awaitFunctions(true)
	n.wantStates("plain", fileStates{"/in/a.csv": fs.FileFailed})
	n.wantStates("keyed", fileStates{"/in/a.csv": fs.FileDone})
	n.shows("function files plain", "has grown since", "--overwrite")

	n.script(`for f in plain keyed; do
		python3 -c 'import sqlite3, sys; print(*(r[0] for r in sqlite3.connect(sys.argv[1]).execute("select * from sales")))' \
			mnt/db/$f.db >mnt/$f.txt; done`)
	n.expect("plain.txt", "1 2 3\n")
	n.expect("keyed.txt", "1 2 3 4 5 6 7 8 9\n")
	n.says(exitOK, []string{"fsck"}, "clean")
}

func TestRetryAfterAnotherFailureBooksNothingTwice(t *testing.T) {
	n := startNode(t)
	n.deployNamed("book", "//wake:on ready /in/*\n//wake:attempts 1", `if _, err := c.Stat("/rates"); err != nil {
			return err
		}
		`+rewritesTable)
	n.eachThenWait("mkdir -p in; touch rates; printf mon >in/a")
	n.script("rm mnt/rates; printf tue >>mnt/in/a")
	n.awaitFunctions(true)

	n.write("rates", "")
	n.ok("function", "retry", "book")
	n.awaitFunctions(true)
	n.exits(exitAttention, "files book --check", "has grown since")
	n.expect("book", "mon")
}
