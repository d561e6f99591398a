package e2e

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// These tests paste the commands of the guides to mounts on other machines, to S3, and to `send`.

// accessReader follows ACCESS.md on the node box1 and on the machine desk.
type accessReader struct {
	box, desk    *testNode
	state, cache string // desk's folders
	token, id    string // what `token add` and `token list` have printed last
	shell        func(string) string
}

var listedToken = regexp.MustCompile(`(?m)^[0-9a-f]{8}\b`)

const shownTokenID = "f9530db3"

func (r *accessReader) run(line string) string {
	if flags, ok := strings.CutPrefix(line, "wakefs mount box1:7400 /mnt/box1 "); ok {
		return r.mount(flags)
	}

	shell := shownAs(r.shell, []string{"/mnt/wakefs", r.box.mnt, "/var/cache/wakefs", r.cache}, nil)
	if r.desk != nil {
		shell = shownAs(shell, []string{"/mnt/box1", r.desk.mnt}, nil)
	}
	out := shell(strings.ReplaceAll(line, shownTokenID, r.id))

	switch {
	case strings.HasPrefix(line, "wakefs token add"):
		r.token = strings.TrimSpace(out)
	case line == "wakefs token list":
		host, err := os.Hostname()
		r.box.must(err)
		r.id = listedToken.FindString(out)
		out = strings.NewReplacer(r.id, shownTokenID, "by "+host, "by desk").Replace(out)
	}
	return out
}

// mount starts the command that stays in the foreground, and returns when it is ready.
func (r *accessReader) mount(flags string) string {
	flags = strings.NewReplacer("wakefs1.…", r.token, "/var/cache/wakefs", r.cache).Replace(flags)
	r.desk = r.box.mountAt(r.box.listen(), append(strings.Fields(flags), "--state", r.state)...)
	return "ready\n" // mountAt has waited for that line
}

func TestAccessGuide(t *testing.T) {
	testkit.NeedRoot(t) // to give a folder to another user
	box := startNode(t, "--listen", testkit.Addr(t))
	box.write("video.bin", strings.Repeat("a frame\n", 1<<17))

	r := &accessReader{box: box, state: t.TempDir(), cache: t.TempDir() + "/cache", shell: box.shell("LC_ALL=C")}
	for _, b := range guideBlocks(t, "ACCESS.md") {
		if b.lang != "console" || b.section == driveSection { // startDrive pastes that section
			continue
		}
		for _, c := range consoleCommands(b) {
			typeIn(t, r.run, c)
		}
	}

	r.desk.stop()
	box.stop()
}

func TestS3Guide(t *testing.T) {
	testkit.NeedRoot(t) // to give a folder to another user
	for _, program := range []string{"curl", "getfattr"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s: make programs", program)
		}
	}
	addr := testkit.Addr(t)
	n := startNode(t, "--s3", addr)

	shell := shownAs(keepingVariables(t, n.shell("no_proxy=*")), []string{"127.0.0.1:9000", addr}, nil)
	withoutCR := func(line string) string { return strings.ReplaceAll(shell(line), "\r", "") }
	followGuide(t, "S3.md", n.dir, withoutCR, nil)
	n.stop()
}

func TestSendingGuide(t *testing.T) {
	addr := testkit.Addr(t)
	centre := startNode(t, "--s3", addr)
	site := startNode(t)
	atCentre := centre.shell()
	atSite := shownAs(keepingVariables(t, site.shell()), []string{"https://centre.example.com", "http://" + addr}, nil)

	var section string
	shell := func(line string) string {
		if section != "Prepare the centre" {
			return atSite(line)
		}
		out := atCentre(line)
		if strings.HasPrefix(out, "export ") {
			atSite(out) // the reader pastes the key
		}
		return out
	}
	followGuide(t, "SENDING.md", site.dir, shell, func(b docBlock) { section = b.section })

	centre.expect("inbox/harbour/a/b.csv", "1,2\n")
	site.stop()
	centre.stop()
}
