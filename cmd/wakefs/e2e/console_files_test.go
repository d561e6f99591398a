package e2e

import (
	"fmt"
	"os"
	"path/filepath"
)

func manageFiles(n *testNode, b *browser) {
	trip := filepath.Join(n.dir, "trip")
	if err := os.CopyFS(trip, os.DirFS("testdata/campaign")); err != nil {
		n.t.Fatal(err)
	}
	for _, text := range []string{"first", "second"} { // the second drop replaces all
		if err := os.MkdirAll(trip+"/day 1", 0o755); err != nil || os.WriteFile(trip+"/day 1/plan #1?.txt", []byte(text), 0o644) != nil {
			n.t.Fatal("cannot write", trip, err)
		}
		b.open("/files/docs")
		b.drop("#toolbar", trip)
		if text == "second" { // a further question would keep the upload from ending
			b.tap("#clash input", "")
			b.tap("#clash button", "Replace")
		}
		n.expect("docs/trip/day 1/plan #1?.txt", text)
		b.await(`uploading == 0`)
	}

	b.click(".entries a", "trip")
	b.click(".entries a", "day 1")
	b.click(".entries a", "plan")
	b.see("#preview", "second")
	b.click("#provenance button", "Restore")
	b.click("#confirm", "")
	b.see("#preview", "first")
	b.tap("#more", "")
	b.tap("#menu button", "Rename")
	b.fill("[name=to]", "plan.txt")
	b.click("button", "Rename")
	n.expect("docs/trip/day 1/plan.txt", "first")

	b.open("/files/docs/trip")
	b.tap("#more", "")
	b.click("#delete", "")
	b.see(".dialog", ", and 2 folders")
	b.click("#confirm", "")
	n.eventually("the folder is gone", func() error {
		if _, err := os.Stat(n.path("docs/trip")); !os.IsNotExist(err) {
			return fmt.Errorf("stat: %v", err)
		}
		return nil
	})
	b.click("#toolbar a", "Trash")
	b.tap("#more", "")
	b.tap("#menu button", "Undo all")
	b.click("button", "Bring back")
	b.click("#confirm", "")
	n.expect("docs/trip/day 1/plan.txt", "first")

	b.open("/library/csv2json")
	b.fill(`[name="value.In"]`, "/lab/in")
	b.fill(`[name="value.Out"]`, "lab/out")
	b.tolerate("400 .Bad Request.") // the status of the form with its error
	b.click("#review", "")
	b.see(".inputs .error", "does not start with /")
	b.fill(`[name="value.Out"]`, "/lab/out")
	b.click("#review", "")
	b.see("#rights", "/lab/in")
	b.click("#confirm", "")
	b.see(".banner", "Installed as version")
	n.write("lab/in/a.csv", "x\n1\n")
	b.see("#calls", "/lab/out/a.json")

	b.click("#change", "")
	b.fill(`[name="value.Out"]`, "/lab/json")
	b.click("#review", "")
	b.await(`(e => e && !e.form.checkValidity() && (e.checked = true))(document.querySelector("#wider input"))`)
	b.click("#confirm", "")
	b.see("#params", "/lab/json")
	n.write("lab/in/b.csv", "x\n1\n")
	b.see("#calls", "/lab/json/b.json")
}
