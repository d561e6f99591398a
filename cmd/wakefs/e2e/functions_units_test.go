package e2e

import (
	"testing"
)

// TestUnitsJourney follows deliveries that come a second time, and a folder without a marker.
func TestUnitsJourney(t *testing.T) {
	n := startNode(t)
	pairSentAgain(t, n)
	markerWrittenAgain(n)
	folderGoesQuiet(n)
	n.stop()
}

func pairSentAgain(t *testing.T, n *testNode) {
	n.deploy("pair", docFiles(t)["pair.go"])
	for _, delivery := range []string{"old", "new"} {
		n.write("reads/a_R1.fq", delivery)
		n.write("reads/a_R2.fq", delivery)
		n.ok("function", "wait")
		n.expect("reads/a.both", delivery+delivery)
	}

	n.write("reads/b_R1.FQ", "1")
	n.shows("function list", `"/reads/b_R1.FQ": the rule matches it only in another case`)
	n.script("rm mnt/reads/b_R1.FQ")
	if strays := n.triggers()["pair"].Strays; len(strays) > 0 {
		t.Errorf("a file that is gone is listed: %v", strays)
	}
}

func markerWrittenAgain(n *testNode) {
	n.deploy("run", scriptOf("//wake:on ready /runs/*/done\n//wake:needs .", one, `
	data, err := c.ReadFile("/runs/1/data")
	if err != nil {
		return err
	}
	return c.WriteFile("/copy", data)`))

	for _, how := range []string{"touch", "cp /dev/null", ": >", "touch -m"} {
		n.write("runs/1/data", how)
		n.script("%s mnt/runs/1/done", how)
		n.ok("function", "wait")
		n.expect("copy", how)
	}
}

// folderGoesQuiet keeps one file open throughout, so that no pause of the machine ends the wait.
func folderGoesQuiet(n *testNode) {
	n.deploy("pages", scriptOf("//wake:on ready /scans/*.d/\n//wake:settle 50ms", one, `
	pages, err := c.Glob(e.Path + "/*.tif")
	if err != nil {
		return err
	}
	return c.WriteFile(e.Path+"/count", []byte(fmt.Sprint(len(pages))))`))

	n.script("mkdir -p mnt/scans/a.d")
	finish := n.beginUpload("scans/a.d/index", "1")
	n.script("cd mnt/scans/a.d; echo x | tee 1.tif 2.tif 3.tif")
	n.shows("function waiting pages", `it waits until "/scans/a.d/index" is closed`)
	for _, p := range []string{"/scans/a.d", "/scans/a.d/1.tif"} {
		n.shows("function why "+p, `it waits until "/scans/a.d/index" is closed`)
	}
	finish("2")
	n.ok("function", "wait")
	n.expect("scans/a.d/count", "3")
	if f := n.triggers()["pages"]; f.Done != 1 {
		n.t.Errorf("one folder took %d calls", f.Done)
	}

	n.write("scans/a.d/4.tif", "x")
	n.ok("function", "wait")
	n.expect("scans/a.d/count", "4")
	n.shows("function logs pages", `"/scans/a.d" was handled before, and runs again`)

	for _, glob := range []string{"/scans/*.d/", "/scans/a.d"} {
		before := n.triggers()["pages"].Done
		n.ok("function", "run", "pages", "--over", glob)
		n.ok("function", "wait")
		if done := n.triggers()["pages"].Done; done != before+1 {
			n.t.Errorf("a run over %s took %d calls", glob, done-before)
		}
	}
}
