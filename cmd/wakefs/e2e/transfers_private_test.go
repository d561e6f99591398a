package e2e

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// privateFiles makes files in a folder of the mount. Only open and team are not private.
const privateFiles = `mkdir -p mnt/%s && cd mnt/%[1]s && mkdir -m 700 closed
	(umask 077; echo -n secret > own)
	(umask 027; echo -n team > team)
	echo -n open > open
	echo -n secret > closed/a
	(umask 027; echo -n secret > ../other; chgrp 1500 ../other; mv ../other .)
	(umask 077; echo -n secret > ../shared; setfacl -m u:1500:r ../shared; mv ../shared .)`

func (n *testNode) writePrivateFiles(folder string) {
	n.t.Helper()
	if _, err := exec.LookPath("setfacl"); err != nil {
		n.t.Skip("needs setfacl: make programs")
	}
	n.script(privateFiles, folder)
	n.awaitFunctions(true)
}

func TestSendRefusesPrivateFiles(t *testing.T) {
	w := newSendWorld(t)
	w.centre.ok("function", "disable", "receive") // so that files stay in the bucket
	w.install("copy")
	w.site.writePrivateFiles("copy")
	arrived := w.centre.path("inbox/copy")
	wantTaken(t, "by default", arrived, "open=open", "team=team")
	w.site.shows("function dead copy", "is private", "Private=send")

	w.site.ok("function", "set", "copy", "Private=send")
	w.site.ok("function", "retry", "copy")
	w.site.ok("function", "wait")
	wantTaken(t, "with Private=send", arrived, "closed/a=secret", "other=secret", "own=secret", "shared=secret")
}

// TestSendAdvisesAfterMktemp does what the refusal says.
func TestSendAdvisesAfterMktemp(t *testing.T) {
	w := newSendWorld(t)
	w.centre.ok("function", "disable", "receive") // so that files stay in the bucket
	w.install("copy")
	w.site.script(`mkdir -p mnt/copy; f=$(mktemp -p .); echo -n text > $f; mv $f mnt/copy/report`)
	w.site.awaitFunctions(true)
	w.site.shows("function dead copy", "mode 0600", "mktemp", "`chmod o+rX`", "`wakefs function retry copy`")

	w.site.script("chmod o+rX mnt/copy/report")
	w.site.ok("function", "retry", "copy")
	w.site.ok("function", "wait")
	wantTaken(t, "after the advice", w.centre.path("inbox/copy"), "report=text")
}

func TestDeliverRefusesPrivateFiles(t *testing.T) {
	erp := startSFTP(t)
	n := startNode(t)
	erp.install(n, "deliver", "deliver", "To=import")
	n.writePrivateFiles("results")
	wantTaken(t, "by default", erp.path("import"), "open=open", "team=team")
	n.shows("function dead deliver", "is private", "Private=send")

	n.ok("function", "set", "deliver", "Private=send")
	n.ok("function", "retry", "deliver")
	n.ok("function", "wait")
	wantTaken(t, "with Private=send", erp.path("import"), "closed/a=secret", "other=secret", "own=secret", "shared=secret")
}

func TestFetchedFilesAreNotForEverybody(t *testing.T) {
	erp := startSFTP(t)
	n := startNode(t)
	n.script("chmod 755 .; mkdir -m 2755 mnt/inbox; chgrp 1500 mnt/inbox")
	f := erp.install(n, "fetch", "fetch", "From=import")
	fetch := func(name, content string, readers ...uint32) {
		t.Helper()
		erp.write("import/"+name, content)
		f.twice()
		n.expect("inbox/"+name, content)
		for _, uid := range []uint32{1500, 1501} {
			out, _ := n.shellAs(uid, "cat inbox/"+name) // the output has any error
			if strings.Contains(out, content) != slices.Contains(readers, uid) {
				t.Errorf("user %d gets %q from %s, whose readers should be %v", uid, out, name, readers)
			}
		}
	}

	fetch("a", "first", 1500)
	n.script("chmod 600 mnt/inbox/a")
	fetch("a", "the second")
	n.script("setfacl -m g::-,u:1502:r mnt/inbox/a")
	fetch("a", "version three")
	n.ok("function", "set", "fetch", "Readers=all")
	fetch("b", "third", 1500, 1501)
}
