package e2e

import (
	"errors"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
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

func (n *testNode) deployNamed(name, directives, body string) {
	n.t.Helper()
	n.deploy(name, strings.ReplaceAll(handler(directives, body), "NAME", name))
}

func TestFileThatGrowsIsNotBookedAgain(t *testing.T) {
	const onFile = "//wake:on ready /in/*"
	n := startNode(t)
	n.deploy("book", booking(onFile, ""))
	n.deployNamed("rewrites", onFile, rewritesTable)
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
		"book": "mon ", "rewrites": "mon", "afterwhole": "mon",
		"declares": "monmontue", "replaces": "montue", "tail": "montue", "tail.log": "calledcalled", "afterrest": "montue",
	} {
		n.expect(table, content)
	}
	n.exits(exitAttention, "files book --check", "has grown since", "retry")
	n.exits(exitAttention, "files rewrites --check", "has grown since", "//wake:overwrite /rewrites")
	n.exits(exitAttention, "files afterwhole --check", "has grown since")

	for _, name := range []string{"book", "rewrites", "afterwhole"} {
		n.ok("function", "retry", name)
	}
	n.ok("function", "wait")
	n.expect("book", "mon montue ")

	n.eachThenWait("printf a-new-file >in/a")
	n.expect("afterwhole", "monmontuea-new-file")
	n.says(exitOK, []string{"fsck"}, "clean")
}

func TestFolderWithALateFileIsNotBookedAgain(t *testing.T) {
	const onMarker = "//wake:on ready /in/*/done\n//wake:needs ."
	const readsParts = `parts, _ := c.Glob("/in/d/*.csv")
		text := ""
		for _, part := range parts {
			more, _ := c.ReadText(part)
			text += more
		}`
	ofParts := strings.NewReplacer("text, _ := c.ReadText(e.Path)", readsParts).Replace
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
