package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
)

func TestFetchBesideAClosedFolder(t *testing.T) {
	nas := startSamba(t)
	n := startNode(t)
	nas.shell("echo 'force user = nobody' >> smb.conf")
	nas.write("data/in/a", "a")
	nas.write("data/in/personnel/b", "b")
	nas.write("data/in/$Recycle.Bin/c", "c")
	nas.shell("chmod 700 files/data/in/?Recycle.Bin")
	f := nas.install(n, "fetch", "fetch", "From=data/in")
	f.once()

	// It closes between the listing and the copy.
	nas.arm(2, 1, func() { nas.shell("chmod 700 files/data/in/personnel") })
	f.once()
	n.expect("inbox/a", "a")
	nas.write("data/in/a", "changed")
	f.twice()
	f.wantProblem(`cannot read "personnel"`)
	wantTaken(t, "the other files", n.path("inbox"), "a=changed")

	n.ok("function", "set", "fetch", "Skip=Personnel", "Options=idle-timeout=1m")
	f.once()
	f.wantProblem("")
	n.ok("function", "set", "fetch", "Options=exclude=*.xml")
	n.ok("function", "run", "fetch")
	f.wantProblem(`"exclude" in Options has no effect`)
}

func TestFetchReportsWhatWebDAVLeavesOut(t *testing.T) {
	newServer(t, "/usr/bin/rclone")
	dav := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusMultiStatus)
		fmt.Fprint(w, `<multistatus xmlns="DAV:"><response><href>/closed</href>
			<propstat><prop/><status>HTTP/1.1 403 Forbidden</status></propstat></response></multistatus>`)
	}))
	defer dav.Close()

	f := startNode(t).installTransfer("fetch", "fetch", serverPassword,
		"Kind=webdav", "Server="+dav.Listener.Addr().String(), "User=ada", "TLS=false")
	f.once()
	f.wantProblem(`cannot read "closed"`)
}

func TestDeliverToAServerThatChangesNames(t *testing.T) {
	nas := startSamba(t)
	n := startNode(t)
	d := nas.install(n, "deliver", "deliver", "To=data")
	days := []string{"friday", "saturday", "sunday"}
	for _, day := range days {
		d.add("Acme Inc./orders.csv", day)
	}

	n.ok("function", "set", "deliver", "Retry=1s")
	for _, day := range days {
		n.eventually("the server has "+day, func() error {
			_, err := os.Stat(nas.path("data/Acme Inc./orders.csv"))
			return err
		})
		wantTaken(t, day, nas.path("data/Acme Inc."), "orders.csv="+day)
	}
	d.awaitFiles("1 file: 1 done")
	d.wantProblem("")
}

func TestRestrictedAccounts(t *testing.T) {
	erp := startSFTP(t)
	n := startNode(t)
	imports := erp.path("import")
	d := erp.install(n, "deliver", "deliver", "To=import", "Taken=replace")

	erp.deny("rename,posix-rename")
	erp.write("import/a", "theirs")
	n.write("results/a", "a")
	d.wantProblem("set Upload=plain")
	d.wantWaiting("set Upload=plain")
	n.shows("function why /results/a", "set Upload=plain")
	if _, stderr, code := n.run("function", "files", "deliver", "--check"); code != exitAttention {
		t.Errorf("with an undelivered file, the check exits with %d: %s", code, stderr)
	}
	wantTaken(t, "without rename", imports, "a=theirs")

	erp.deny("remove,rmdir")
	d.once()
	d.wantProblem("cannot remove")
	wantTaken(t, "without deletion", imports, "a=a")
	erp.shell("rm -r files/import/.wakefs-*")

	erp.deny("mkdir,rmdir,rename,posix-rename,remove,setstat,fsetstat,read,readdir")
	n.ok("function", "set", "deliver", "Upload=plain", "Taken=wait")
	d.add("b", "first")
	d.add("b", "second")
	d.wantWaiting("the server still has a file of that name")
	wantTaken(t, "a plain upload", imports, "b=first")
	d.once()
	d.wantProblem("")

	erp.deny("mkdir,rmdir,rename,posix-rename")
	f := erp.install(n, "fetch", "fetch", "From=import", "Mode=move")
	f.twice()
	wantTaken(t, "a move without rename", n.path("inbox"), "b=second")
	wantTaken(t, "its source", imports)
}

// TestUpgradeOfTransfers lets the samples of release 0.8.0 work, and leave work for the new ones.
func TestUpgradeOfTransfers(t *testing.T) {
	erp := startSFTP(t)
	n := startNode(t)
	unpack(t, "testdata/transfers-0.8.0.tzst", n.dir)
	for _, name := range []string{"out/taken", "out/touched", "out/changed", "move/undeleted"} {
		erp.write(name, "1")
	}
	f := erp.install(n, n.dir+"/fetch", "fetch", "From=out")
	m := erp.install(n, n.dir+"/fetch", "move", "From=move", "Mode=move")
	d := erp.install(n, n.dir+"/deliver", "deliver", "To=import")
	for _, content := range []string{"first", "held"} {
		n.write("results/a", content)
		n.ok("function", "wait")
	}
	d.once() // it tries the login, which proves later that the queue is for this partner
	erp.deny("remove")
	f.twice()
	m.twice()
	erp.deny("symlink")
	n.script("rm mnt/inbox/taken")
	wantTaken(t, "before the upgrade", erp.path("import"), "a=first")

	for name, sample := range map[string]string{"fetch": "fetch", "move": "fetch", "deliver": "deliver"} {
		n.ok("function", "upgrade", name, sample, "--yes", "--allow-wider", "--allow")
	}
	erp.write("out/changed", "22")
	erp.shell("touch -d 2020-01-01 files/out/touched")
	f.twice()
	d.once()
	n.eventually("the moved file is deleted", func() error {
		m.once()
		return os.Remove(erp.path("move"))
	})
	wantTaken(t, "here", n.path("inbox"), "touched=1", "changed=22", "undeleted=1")
	wantTaken(t, "there", erp.path("import"), "a=held")
	n.shows("function logs fetch", `"touched" has the same content as before`)
}
