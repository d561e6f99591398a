package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// TestConsoleOutcomes is the job of a user who knows nothing of functions: she drops twenty tables,
// and finds the three bad ones and their reasons.
func TestConsoleOutcomes(t *testing.T) {
	findBadFiles(t, func(b *browser, _ string) { b.accessible() })
}

func findBadFiles(t *testing.T, look func(b *browser, page string)) {
	tm := newTeam(t, func(*browser, string) {}) // TestTeam looks at the pages of the setup
	tm.invite("ada", "office")
	tm.setUpFolder()

	tm.look = look
	tm.dropTwenty()
	tm.settleClashes()
	tm.sendAgain()
	tm.clearUp()
	tm.desk.open("/login") // any other page would report that the node is gone
	tm.boss.open("/login")
}

func (tm *team) dropTwenty() {
	bad := map[string]struct{ text, reason string }{
		"04 quote.csv": {"a,b\n1,\"2\n", "ine 2"},
		"11 wide.csv":  {"a,b\n1,2\n3,4\n5,6\n1,2,3,4\n7,8\n", "ine 5"},
		"17 old.xls":   {"a,b\n1,2\n", "save it as .xlsx or .csv"},
	}
	var files []string
	for name, f := range bad {
		files = append(files, tm.localFile(name, f.text))
	}
	for i := 1; len(files) < 20; i++ {
		files = append(files, tm.localFile(fmt.Sprintf("%02d table.csv", i), "a,b\n1,2\n"))
	}

	tm.boss.open("/functions/csv2json")
	tm.boss.click(".title button", "Disable")
	tm.boss.see("h1", "disabled")
	b := tm.desk
	b.open("/files/team")
	b.await(`window.notReloaded = true`)
	b.drop("#toolbar", files...)
	const rowsWith = `[...document.querySelectorAll("#rows .state")].filter(e => e.textContent == %s).length`
	b.await(rowsWith+` == 20`, "waiting")

	tm.boss.click(".title button", "Enable")
	b.await(rowsWith+` == 17`, "done")
	b.see("#attention", "3 files need attention")
	for name, f := range bad {
		b.see(rowOf(name)+" .state", "rejected")
		b.see(rowOf(name)+" small", f.reason)
	}
	b.await(`window.notReloaded && uploading == 0`)
	tm.look(b, "folder")

	b.click("#attention a", "")
	b.await(`document.querySelectorAll("#needy .state").length == 3`)
	tm.look(b, "attention")
	b.click("#needy a", "04 quote.csv")
	b.see("#results", "Rejected by the function csv2json")
	b.see("#results", "ine 2")
	b.await(`document.querySelectorAll("#provenance .woke").length == 1`)
	tm.look(b, "file")

	b.open("/files/team/01 table.csv")
	b.click("#results a", "01 table.json")
	b.see("#preview", `"a"`)
}

// settleClashes uploads a corrected table, whose name is taken, with each of the three answers.
func (tm *team) settleClashes() {
	const name, corrected = "04 quote.csv", "a,b\n1,2\n"
	b := tm.desk
	b.open("/files/team")
	answer := func(button string) {
		b.drop("#toolbar", tm.localFile(name, corrected))
		b.see("#clash", name)
		if button == "Skip" {
			b.accessible()
		}
		b.tap("#clash button", button)
		b.await(`uploading == 0`)
	}

	answer("Skip")
	answer("Keep both")
	b.see(rowOf("04 quote (2).csv")+" .state", "done")
	tm.expect("team/"+name, "a,b\n1,\"2\n")
	b.see("#attention", "3 files need attention")

	answer("Replace")
	b.see(rowOf(name)+" .state", "done")
	b.see("#attention", "2 files need attention")
	tm.holds(`test ! -e "team/04 quote (3).csv"`)
}

// sendAgain uploads two files, one of which meets a folder of its name at first.
func (tm *team) sendAgain() {
	b := tm.desk
	obstacle := tm.path("team/late.csv")
	if err := os.Mkdir(obstacle, 0o777); err != nil {
		tm.t.Fatal(err)
	}
	b.see(rowOf(filepath.Base(obstacle)), "")
	b.drop("#toolbar", tm.localFile("late.csv", "x\n1\n"), tm.localFile("punctual.csv", "x\n1\n"))
	b.see("#uploads .error", "late.csv")

	if err := os.Remove(obstacle); err != nil {
		tm.t.Fatal(err)
	}
	b.await(`!document.querySelector(%s)`, rowOf("late.csv"))
	b.tap("#uploads button", "Send again")
	b.see(rowOf("late.csv")+" .state", "done")
	b.await(`uploading == 0 && !document.querySelector("#uploads .error, #clash")`)
}

// clearUp is the administrator's part: she dismisses one of the two bad files, and runs the other
// again.
func (tm *team) clearUp() {
	b := tm.boss
	b.open("/attention/team")
	b.await(`document.querySelectorAll("#needy .state").length == 2`)
	b.accessible()
	b.click("#needy button", "Dismiss")
	b.await(`document.querySelectorAll("#needy .state").length == 1`)

	b.click("#needy button", "Run csv2json on these files again")
	b.see(".dialog", "That makes 1 file")
	b.click(".dialog button", "Run")
	b.see("body", "Queued 1 file")
}
