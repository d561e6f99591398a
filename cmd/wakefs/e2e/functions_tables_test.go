package e2e

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// eachThenWait runs each line in the mount, and waits for the functions.
func (n *testNode) eachThenWait(lines ...string) {
	n.t.Helper()
	for _, line := range lines {
		n.script("cd mnt; %s", line)
		n.ok("function", "wait")
	}
}

// zip reads the archive that it updates, as a program does that keeps a table.
func TestArchiveLosesNoOtherFile(t *testing.T) {
	n := startNode(t)
	n.script("mkdir -p mnt/in/may mnt/in/june")
	n.inFolder(`wakefs function new flat --in /in --out /flat --flat -- zip -qj '{out}/{stem}.zip' {file}
		wakefs function new paths --in /in --out /paths --flat -- zip -q '{out}/{stem}.zip' {file}
		for f in flat paths; do wakefs function install ./$f --allow --yes; done`)

	n.eachThenWait("echo draft >in/may/report.txt", "echo may >in/may/report.txt")
	n.write("in/june/report.txt", "june\n")
	n.awaitFunctions(true)
	n.eachThenWait("echo table >in/june/report.csv")
	states := fileStates{"/in/may/report.txt": fs.FileDone, "/in/june/report.txt": fs.FileDone, "/in/june/report.csv": fs.FileDone}
	n.wantStates("paths", states)
	states["/in/june/report.txt"] = fs.FileFailed
	n.wantStates("flat", states)
	n.shows("function files flat", `is the result of "/in/may/report.txt"`, "--overwrite")

	n.script(`for f in flat paths; do
		python3 -c 'import sys, zipfile; z = zipfile.ZipFile(sys.argv[1]); print(*(z.read(n).decode().strip() for n in z.namelist()))' \
			mnt/$f/report.zip >mnt/$f.txt; done`)
	n.expect("flat.txt", "may table\n")
	n.expect("paths.txt", "may june table\n")
}

// S3 and most clients that synchronize move a file by copying and deleting it.
func TestCopyMayRepeatAResult(t *testing.T) {
	n := startNode(t)
	n.deploy("flat", handler("//wake:on ready /in/**", `_, err := c.Copy(e.Path, "/out/"+e.Name); return err`))
	n.eachThenWait("mkdir -p in/may in/05 in/june; echo may >in/may/a; echo may >in/may/b",
		"cp in/may/a in/05/a.part; rm in/may/a; mv in/05/a.part in/05/a", "echo corrected >in/05/a", "cp in/may/b in/june/b")
	n.expect("out/a", "corrected\n")
	n.exits(exitOK, "files flat --check")

	// The first file is still there, so the result remains its own.
	n.script("echo jun >mnt/in/june/b")
	n.awaitFunctions(true)
	n.shows("function files flat", "failed", `is the result of "/in/may/b"`)
	n.expect("out/b", "may\n")
}

// wrapEach installs commands for /in. Each is a line of bash, which gets the file and the folder
// /NAME.
func (n *testNode) wrapEach(lines map[string]string) {
	n.t.Helper()
	n.script("mkdir -p -m 777 mnt/in")
	for name, line := range lines {
		saveFiles(n.t, n.dir, map[string]string{name + ".sh": line})
		n.inFolder(strings.ReplaceAll(`wakefs function new NAME --in /in --out /NAME --flat -- bash NAME.sh {file} {out}
			wakefs function install ./NAME --allow --yes`, "NAME", name))
	}
}

func TestRenamedFileGetsItsResultAndNoSecondRow(t *testing.T) {
	n := startNode(t)
	const convert = `tr a-z A-Z <"$1" >"$2/$(basename "$1")"; `
	n.wrapEach(map[string]string{
		"collect": convert + `cat "$1" >>"$2/all.log"`,
		"daily":   convert + `cat "$1" >>"$2/day-$(cat "$1")-$$-$RANDOM"`,
		"hoard":   convert + `cat "$1" >>ledger.csv`,
		"book":    `cat "$1" >>"$2/book.log"`,
		"number":  `cp "$1" "$2/invoice-$(ls "$2" | wc -l)"`,
	})

	n.eachThenWait("echo one >in/first", "echo two >in/scan", "mv in/scan in/letter; mv in/first in/note", "ln in/note in/memo")
	n.exits(exitOK, "wait --file /in/letter")
	for _, name := range []string{"collect", "daily", "hoard"} {
		n.script("cd mnt/%s; test -e letter -a -e note -a -e memo", name)
		n.expect(name+"/letter", "TWO\n")
	}
	n.script("cd mnt; cat daily/day-* >days; cat number/* >numbers")
	for _, rows := range []string{"collect/all.log", "days", "state/hoard/ledger.csv", "book/book.log", "numbers"} {
		n.expect(rows, "one\ntwo\n")
	}
	n.shows("function logs collect", "is left out")
}

func TestReinstalledLedgerBooksNoFileAgain(t *testing.T) {
	n := startNode(t)
	n.wrapEach(map[string]string{"book": `[ -s "$1" ] && cat "$1" >>"$2/rows"`})
	n.eachThenWait("echo one >in/a")
	n.inFolder("wakefs function remove book; wakefs function install ./book --allow --yes")
	n.eachThenWait("mv in/a in/b", "echo two >in/c")
	n.expect("book/rows", "one\ntwo\n")
	n.exits(exitOK, "files book --check")
	n.ok("fsck")
}

func TestStateCarriesNoPrivateTextIntoAResult(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t)
	n.script("chmod 755 .")
	n.wrapEach(map[string]string{
		"changes": `cat previous "$1" >"$2/$(basename "$1")"; sort "$1" >previous`,
		"seen":    `s=$(sha256sum <"$1"); grep -qsF "$s" seen.txt || cp "$1" "$2/"; echo "$s" >>seen.txt`,
		"total":   `cat sum >"$2/$(basename "$1")"; echo $(($(cat sum) + $(wc -c <"$1"))) >sum`,
		"senders": `cat list >"$2/$(basename "$1")"; echo "$(cat "$1")@example.org" >>list`,
		"count":   `n=$(($(cat counter || echo 0) + 1)); echo $n >counter; cat counter "$1" >"$2/$(basename "$1")"`,
		"number":  `n=$(($(cat counter || echo 0) + 1)); echo $n >counter; cp "$1" "$2/invoice-$n"`,
		"index":   `touch names; sha256sum "$1" >>names; cp names "$2/index-$(wc -l <names)"`,
	})
	n.eachThenWait("umask 077; echo salary >in/a; chown 1001 in/a", "echo lunch >in/b")
	n.expect("changes/b", "salary\nlunch\n")
	n.expect("total/b", "7\n")
	n.expect("senders/b", "salary@example.org\n")
	n.expect("count/b", "2\nlunch\n")
	n.wantReaders(1002, "count/b seen/b number/invoice-2",
		"seen/a changes/a changes/b count/a total/b senders/b number/invoice-1 index/index-2")
	n.shows("function logs total", `"/total/b" is closed`, "dot")
}

func TestExportOfTableInStateGainsNoReader(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t)
	n.script(`chmod 755 .; mkdir mnt/in
		echo 'cat "$1" >>table.csv; sort table.csv >"$2/export-$(wc -l <table.csv).csv"; cat "$1" >"$2/$(basename "$1")"' >all.sh`)
	n.inFolder(`wakefs function new all --in /in --out /out --flat -- bash all.sh {file} {out}
		wakefs function install ./all --allow --yes`)
	n.deploy("sum", handler("//wake:on ready /in/* /ask/*", `const table = "/state/sum/table"
		rows, _ := c.ReadText(table)
		switch e.Path {
		case "/ask/copy":
			return c.WriteFile("/sums/1", []byte(rows))
		case "/ask/move":
			return c.Rename(table, "/sums/2")
		case "/ask/anew":
			return c.WriteFile("/sums/3", []byte(rows))
		}
		row, err := c.ReadText(e.Path)
		if err != nil { return err }
		if err := c.MkdirAll("/state/sum"); err != nil { return err }
		if err := c.Chmod("/state/sum", 0o700); err != nil { return err }
		return c.WriteFile(table, []byte(rows+row))`))

	n.eachThenWait("echo soup >in/a", "umask 077; echo salary >in/b; chown 1001 in/b", "echo lunch >in/c")
	n.eachThenWait("mkdir ask; touch ask/copy", "touch ask/move", "echo tea >in/d", "touch ask/anew")
	n.expect("out/export-3.csv", "lunch\nsalary\nsoup\n")
	n.expect("sums/2", "soup\nsalary\nlunch\n")
	n.wantReaders(1002, "out/export-1.csv sums/3", "out/c out/export-2.csv out/export-3.csv sums/1 sums/2")
	n.shows("function logs sum", `"/sums/1" is closed`, `"/state/sum/table"`)
}

func TestTeamReadsTheExportOfItsTable(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t)
	n.deploy("sum", handler("//wake:on ready /team/in/**", `rows, _ := c.ReadText("/state/sum/table")
		row, err := c.ReadText(e.Path)
		if err != nil { return err }
		if err := c.WriteFile("/state/sum/table", []byte(rows+row)); err != nil { return err }
		return c.WriteFile("/team/all", []byte(rows+row))`))

	// One record for each folder would be more than the table's attribute holds.
	n.eachThenWait(`chmod 755 ..; install -d -m 2770 -g 1001 team team/in
		for day in $(seq 200); do mkdir -m 2770 team/in/$day; printf x >team/in/$day/rows; done`)
	n.expect("team/all", strings.Repeat("x", 200))
	n.wantReaders(1001, "team/all", "")
	n.wantReaders(1002, "", "team/all state/sum/table")
}

func TestOpenTableShowsNoPrivateRow(t *testing.T) {
	n := startNode(t)
	n.deploy("book", booking("//wake:on ready /in/*", ""))
	n.eachThenWait("mkdir in; printf public >in/a")

	held, err := os.Open(n.path("book"))
	n.must(err)
	defer held.Close()
	n.eachThenWait("umask 077; printf secret >in/b", "mv in/b in/c", "printf more >in/d")
	n.expect("book", "public secret more ")

	if seen, err := io.ReadAll(held); strings.Contains(string(seen), "secret") {
		t.Errorf("the descriptor reads %q (%v)", seen, err)
	}
}

func TestOpenLogLosesNoLine(t *testing.T) {
	n := startNode(t)
	n.deploy("book", booking("//wake:on ready /in/*", ""))
	n.write("book", "first ")
	log, err := os.OpenFile(n.path("book"), os.O_WRONLY|os.O_APPEND, 0)
	n.must(err)

	n.eachThenWait("mkdir in; umask 077; printf secret >in/b")
	_, err = log.WriteString("last")
	n.must(err)
	n.must(log.Close())
	n.expect("book", "first secret last")
}

func TestUndoBooksEachDailyFileAgain(t *testing.T) {
	n := startNode(t)
	install := func(word string) {
		n.inFolder(`echo 'echo "` + word + ` $(cat "$1")" >>"$2/ledger"' >row.sh
			wakefs function new book --in /in --out /books --flat --done /handled -- sh row.sh {file} {out}
			wakefs function install ./book --allow --yes`)
	}
	install("bad")
	n.inFolder(`mkdir -p mnt/in; wakefs function history book | awk '/live/ {print $1}' >version`)
	n.eachThenWait("echo 1 >in/orders.csv", "echo 2 >in/orders.csv", "echo 3 >in/orders.csv")

	install("good")
	n.inFolder("wakefs function undo book $(cat version) --again; wakefs function wait")
	n.script("sort mnt/books/ledger >mnt/rows") // files of different names have no order by default
	n.expect("rows", "good 1\ngood 2\ngood 3\n")
	n.exits(exitOK, "files book --check")
	n.ok("fsck")
}
