package e2e

import (
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"maps"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// An offsiteBucket is a second file system that serves the bucket "copy", behind a proxy with TLS.
type offsiteBucket struct {
	*testNode
	key               admin.NewS3Key
	url, ca, recovery string
}

func startBucket(t *testing.T) *offsiteBucket {
	n := newNode(t, "--disks", "1", "--s3", "127.0.0.1:0")
	n.bin = os.Getenv("WAKEFS_BIN") // it is not under test
	n.start()
	n.prints("mkdir copy", "")
	b := &offsiteBucket{testNode: n, ca: n.dir + "/ca.pem", recovery: n.dir + "/recovery.json"}
	exact(t, []byte(n.ok("s3", "key", "add", "site", "--bucket", "copy", "--json")), &b.key)
	gateway, err := url.Parse(b.key.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(gateway))
	t.Cleanup(proxy.Close)
	b.url = proxy.URL + "/copy/site"
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw})
	saveFiles(t, n.dir, map[string]string{"ca.pem": string(certificate)})
	return b
}

// setOn runs `wakefs offsite set` with the bucket's credentials. It must print a text.
func (b *offsiteBucket) setOn(n *testNode, text string, args ...string) {
	b.t.Helper()
	shell := n.shell("AWS_ACCESS_KEY_ID="+b.key.ID, "AWS_SECRET_ACCESS_KEY="+b.key.Secret, "AWS_SESSION_TOKEN=")
	if out := shell("wakefs offsite set " + strings.Join(args, " ")); !strings.Contains(out, text) {
		b.t.Fatalf("offsite set %q does not say %q:\n%s", args, text, out)
	}
}

// receive starts a copy, and waits for a point.
func (b *offsiteBucket) receive(n *testNode) {
	b.t.Helper()
	b.setOn(n, "kept for 30d", b.url, "--ca", b.ca, "--recovery", b.recovery, "--every", "1d")
	n.ok("offsite", "sync")
}

// restore returns a node that is restored, but not started.
func (b *offsiteBucket) restore(disks string, flags ...string) *testNode {
	b.t.Helper()
	n := newNode(b.t, "--disks", disks)
	n.ok(slices.Concat([]string{"restore", "--offsite", b.recovery}, n.flags, flags)...)
	return n
}

// hide takes the objects away, until show is called.
func (b *offsiteBucket) hide() (show func()) {
	b.prints("mv copy hidden", "")
	return func() { b.prints("mv hidden copy", "") }
}

func (n *testNode) hasTree(dir string, want map[string]string) {
	n.t.Helper()
	if got := treeOf(n.t, n.path(dir)); !maps.Equal(got, want) {
		n.t.Fatalf("%s is\n%.200q\nwant\n%.200q", dir, got, want)
	}
}

const secretTeller = `//wake:on arrive /in/*
//wake:secret word
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	word, err := c.Secret("word")
	if err != nil {
		return err
	}
	return c.WriteFile("/told-"+e.Name, []byte(word))
}
`

func TestOffsiteJourney(t *testing.T) {
	detectRaces(t)
	b, site := startBucket(t), startNode(t, "--allow-run-files")
	site.write("photos/CANARY.raw", randomText(1, 5<<20))
	site.write("photos/log", strings.Repeat("CANARY in a stripe\n", 100_000))
	site.prints("cd photos; echo CANARY >small; ln small hard; ln -s small soft; truncate -s 1M hole; printf CANARY-WORD >../word", "")
	site.ok("secret", "add", "word", "--file", site.path("word"))
	site.deploy("tell", secretTeller)
	site.copyGreeter(site.buildGreeter("compiled"))
	site.write("in/before", "")
	site.wantStates("tell", fileStates{"/in/before": fs.FileDone})
	site.ok("snapshot", "add", "before")
	before := treeOf(t, site.path("photos"))
	site.prints("mv photos/log photos/moved; rm photos/hole; echo more >>photos/CANARY.raw", "")
	photos := treeOf(t, site.path("photos"))

	b.setOn(site, "certificate", b.url, "--recovery", b.recovery)
	b.setOn(b.testNode, "this very file system", b.key.Endpoint+"/copy/loop", "--recovery", "loop.json")
	b.setOn(site, "outside the mount", b.url, "--recovery", "mnt/recovery.json")
	b.receive(site)
	b.setOn(site, "name a new file", b.url+"2", "--recovery", b.recovery)
	b.prints("sed s,/copy/site,/copy/former, "+b.recovery+" >"+b.dir+"/older.json", "")
	b.setOn(site, "but the copy is at "+b.url, "--recovery", b.dir+"/older.json")
	b.setOn(site, "kept for 30d", "--recovery", b.recovery)
	b.prints("stat -c %a "+b.recovery+"; ! grep -rla CANARY copy; find copy -name '*CANARY*'", "600\n")
	site.says(exitOK, []string{"status"}, "the newest point is")
	site.says(exitFailed, []string{"restore", "--offsite", b.recovery}, site.data)
	site.ok("offsite", "sync")
	site.kill()

	n := b.restore("2", "--point", "1")
	n.flags = append(n.flags, "--allow-run-files")
	n.start()
	n.hasTree("photos", photos)
	n.write("in/a", "")
	n.expect("told-a", "CANARY-WORD")
	n.expect("out/a", "compiled hello")
	n.wantStates("tell", fileStates{"/in/before": fs.FileDone, "/in/a": fs.FileDone})
	n.says(exitFailed, []string{"offsite", "sync"}, "--take-over")
	n.awaitHealthy()
	show := b.hide()
	n.hasTree(".past/before/photos", before)
	n.says(exitOK, []string{"fsck"}, "clean")
	show()
	n.says(exitOK, []string{"offsite", "set", "--take-over"}, "lacks the changes from point 000001")
	n.ok("offsite", "sync")
	n.says(exitOK, []string{"offsite", "verify", "--recovery", b.recovery}, "is intact")

	b.prints("find copy/site/packs -size +3M -delete", "")
	n.says(exitDamaged, []string{"offsite", "verify", "--recovery", b.recovery}, "packs/", "/photos/CANARY.raw")
	n.ok("offsite", "sync")
	n.ok("offsite", "verify", "--recovery", b.recovery)
	n.stop()
}

func TestGivingUpDisksCountsTheBucket(t *testing.T) {
	b := startBucket(t)
	site, disks := diskNode(t)
	site.start()
	site.write("f", randomText(1, 1<<20))
	b.receive(site)
	site.stop()
	for _, d := range disks[1:] {
		mustMove(t, d, d+".away")
		site.must(os.Mkdir(d, 0o755))
	}

	site.start()
	site.says(exitFailed, []string{"disk", "replace", disks[1]}, "--lose-files", "The off-site copy has 1.0 MiB")
}

// TestFireDrill pastes the drill from the manual, while the site runs.
func TestFireDrill(t *testing.T) {
	b, site := startBucket(t), startNode(t)
	site.write("photos/a.jpg", randomText(2, 100_000))
	site.deploy("tell", secretTeller)
	b.receive(site)
	objects, drill := treeOf(t, b.path("copy")), "set -e\n"
	for _, block := range blocksOf(t, "../../../docs/BACKUP.md") {
		if block.heading == "A fire drill" {
			for _, c := range consoleCommands(block) {
				drill += c.typed + "\n"
			}
		}
	}
	out := b.shell()("trap 'kill $! 2>/dev/null' EXIT\n" + drill + "trap - EXIT; cmp recovered/a.jpg " + site.path("photos/a.jpg") + "; echo END")
	if !strings.HasSuffix(out, "END\n") {
		t.Fatalf("the drill prints:\n%s", out)
	}
	b.hasTree("copy", objects)

	n := b.restore("1", "--browse")
	n.start()
	n.write("in/a", "")
	n.eventually("the event waits", func() error {
		if f := n.triggers()["tell"]; f.State != admin.StateDisabled || f.Backlog != 1 {
			return fmt.Errorf("%+v", f)
		}
		return nil
	})
	n.says(exitDamaged, []string{"fsck"}, "only in the off-site bucket")
}

// TestOffsiteRestoresCluster restores a single node as three, with a mount that has no key.
func TestOffsiteRestoresCluster(t *testing.T) {
	b, site := startBucket(t), startNode(t)
	files := site.writeBlocks("f")
	b.receive(site)
	site.kill()

	first, at := b.restore("1", "--nodes", "3"), testkit.Addr(t)
	first.flags = append(first.flags, "--listen", at)
	first.start()
	token, _ := first.addToken("--all-files", "--read-only")
	remote := first.mountAt(at, "--token", token, "--state", t.TempDir())
	remote.readBlocks(files[:4])
	second := first.join(at)
	second.readBlocks(files[:4])
	if st := second.status(); st.Used+first.status().Used > 0 || st.OffsiteOnly == 0 || st.Lost > 0 || len(st.Nodes) != 2 {
		t.Fatalf("with two nodes of three, the status is %+v", st)
	}
	third := first.join(at)
	third.awaitHealthy()
	b.hide()
	first.kill()
	remote.readBlocks(files)
	third.readBlocks(files)
}

var saveOffsite = flag.String("save-offsite", "", "copy a release's data with this build, to testdata/offsite/COMMIT.tar.zst")

// TestOffsiteFormats restores the copies that were made of the releases' data directories.
func TestOffsiteFormats(t *testing.T) {
	testkit.NeedRoot(t)
	source := func(release string) string { return "testdata/released/" + release + "/clean" }
	if *saveOffsite != "" {
		saveCopy(t, source(*saveOffsite)+".tar.zst", "testdata/offsite/"+*saveOffsite+".tar.zst")
	}
	archives, err := filepath.Glob("testdata/offsite/*.tar.zst")
	if err != nil || len(archives) == 0 {
		t.Fatal(archives, err)
	}
	for _, archive := range archives {
		var want released
		release := strings.TrimSuffix(filepath.Base(archive), ".tar.zst")
		exact(t, unzstd(t, source(release)+".json.zst"), &want)
		b := startBucket(t)
		unpack(t, archive, b.path("copy"))
		var r admin.Recovery
		exact(t, []byte(b.script("cat mnt/copy/recovery.json")), &r)
		r.URL, r.KeyID, r.Secret = b.key.Endpoint+"/copy/site", b.key.ID, b.key.Secret
		edited, _ := json.Marshal(r) // it has only strings and numbers
		saveFiles(t, b.dir, map[string]string{"recovery.json": "\ufeff" + string(edited) + "\r\n"})
		b.ok("offsite", "verify", "--recovery", b.recovery)
		n := b.restore("1")
		n.flags = append(n.flags, "--s3", testkit.Addr(t))
		n.start()
		n.ok("resume", "--all")
		want.compareFiles(t, n)
		want.compareTriggers(t, n)
		want.compareQuotas(t, n)
		want.compareUsers(t, n)
		want.compareObjects(t, n)
	}
}

func saveCopy(t *testing.T, source, archive string) {
	b, n := startBucket(t), releasedNodes(t, source)[0]
	n.start()
	b.receive(n)
	n.stop()
	archive, err := filepath.Abs(archive)
	if err != nil {
		t.Fatal(err)
	}
	b.script(`grep -vE '"(ca|access_key_id|secret_access_key)"' recovery.json >mnt/copy/recovery.json
		tar -C mnt/copy --zstd -cf %s site recovery.json`, archive)
}
