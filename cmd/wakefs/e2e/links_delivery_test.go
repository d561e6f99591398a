package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// listsRun lists a folder when its marker arrives.
const listsRun = `//wake:on ready /in/*/done
package main

import (
	"path"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	dir, names := path.Dir(e.Path), ""
	err := c.Walk(dir, func(name string, info wake.FileInfo) error {
		if info.Mode().IsRegular() {
			names += path.Base(name) + " "
		}
		return nil
	})
	if err != nil {
		return err
	}
	return c.WriteFile("/listed/"+path.Base(dir), []byte(names))
}
`

// TestDeliveryJourney sends a marker before its data, with a restart between them. It then sends a
// pair twice.
func TestDeliveryJourney(t *testing.T) {
	n := startNode(t, "--web", testkit.Addr(t))
	link := n.addLink("/in")
	n.deploy("list", listsRun)
	events := func() string {
		return n.ok("watch", "/**", "--on", "create,close,arrive,rename,remove", "--name", "all", "--once")
	}
	events()
	send := func(args string) string {
		return n.script("link=%s; echo 1,2 > a.csv; echo sum > a.csv.md5; curl -sS --fail-with-body %s", link, args)
	}

	send("-H 'Wakefs-Delivery: first' -T /dev/null $link/run/done")
	n.stop()
	n.start()
	send("-H 'Wakefs-Delivery: first' -T a.csv $link/run/")
	if early := events(); early != "" {
		t.Errorf("the files that wait have caused events:\n%s", early)
	}
	if got := send("-H 'Wakefs-Delivery: first' -d files=2 $link"); got != "Received 2 files." {
		t.Errorf("the end of the delivery says %q", got)
	}
	n.expect("listed/run", "a.csv done ")

	got := slices.Collect(strings.Lines(events()))
	for _, event := range []string{"create", "close", "arrive"} {
		for _, name := range []string{"a.csv", "done"} {
			if want := event + " /in/run/" + name + "\n"; strings.Count(strings.Join(got, ""), want) != 1 {
				t.Errorf("%q is not once in %q", want, got)
			}
		}
	}

	send("-F f=@a.csv -F f=@a.csv.md5 $link")
	n.must(os.Remove(n.path("in/a.csv")))
	send("-F f=@a.csv -F f=@a.csv.md5 $link")
	n.expect("in/a (2).csv", "1,2\n")
	n.expect("in/a (2).csv.md5", "sum\n")
	n.stop()
}

// TestDeliveryInACluster sends the files of a delivery through all nodes, and ends it through all
// of them at once.
func TestDeliveryInACluster(t *testing.T) {
	at, consoles := testkit.Addr(t), []string{testkit.Addr(t), testkit.Addr(t), testkit.Addr(t)}
	first := startNode(t, "--disks", "1", "--listen", at, "--web", consoles[0])
	first.join(at, "--web", consoles[1])
	first.join(at, "--web", consoles[2])
	first.spread(3)
	link, tree := first.addLink("/in"), makeTree(t, 9)

	var puts, ends string
	for i := range 9 {
		through := strings.Replace(link, consoles[0], consoles[i%3], 1)
		puts += fmt.Sprintf("-T %s/%d/%[2]d.txt %s/tree/%[2]d/\n", tree, i, through)
		ends += "-d files=9 " + through + "\n"
	}
	const each = "printf %%s '%s' | xargs -P 9 -L 1 curl -sS --fail-with-body -H 'Wakefs-Delivery: 1'"
	first.script(each, puts)
	if out := first.script(each, ends); strings.Count(out, "Received 9 files.") != 1 {
		t.Errorf("the ends of the delivery say:\n%s", out)
	}

	first.wantTree(tree, "in/tree")
	first.lists("in", "tree")
}

// TestUploadPageDeliversTogether drops a folder twice. The second time, Chromium cannot read a
// file, whose name is not UTF-8.
func TestUploadPageDeliversTogether(t *testing.T) {
	n := startNode(t, "--web", testkit.Addr(t))
	n.deploy("list", listsRun)
	b := newBrowser(t)
	b.open(n.addLink("/in"))
	dir := t.TempDir()
	saveFiles(t, dir, map[string]string{"run/data": randomText(1, 6<<20), "run/done": "", "a.csv": "1", "a.csv.md5": "2"})

	b.drop("#drop .zone", dir+"/run", dir+"/a.csv.md5")
	b.see("#drop-verdict", "Done: 3 files arrived.")
	n.expect("listed/run", "data done ")

	saveFiles(t, dir, map[string]string{"run/odd\xff": ""})
	b.drop("#drop .zone", dir+"/run", dir+"/a.csv", dir+"/a.csv.md5")
	b.see("#drop-problems", "run/…: It cannot be read")
	press := func(button string) {
		b.see(button, "")
		b.tabTo(button, "")
		b.press("\r")
	}
	isHeld := func() {
		b.see("#drop-detail", "the others wait")
		b.see("#drop-verdict", "Only 3 of 8 files arrived.")
		n.lists("in", "a.csv.md5 run")
	}
	isHeld()
	b.accessible()

	// The visitor leaves, which discards the files, and comes back to the page in the cache.
	b.await(`dispatchEvent(new Event("pagehide"))`)
	testkit.Until(t, "the link counts 3 files", func() bool { return strings.Contains(n.ok("link", "list"), " 3 of ") })
	b.tolerate("status of 409")
	press("#drop-without")
	b.see("#drop-detail", "send all of them again")
	press("#drop-again")
	isHeld()

	press("#drop-without")
	b.see("#drop-verdict", "Only 7 of 8 files arrived.")
	n.expect("listed/run (2)", "data done ")
	n.expect("in/a (2).csv", "1")
	n.expect("in/a (2).csv.md5", "2")

	b.await(`document.querySelector("#drop").dataset.together = 1`)
	b.drop("#drop .zone", dir+"/a.csv", dir+"/a.csv.md5")
	b.see("#drop-verdict", "Only 9 of 10 files arrived.")
	b.see("#drop-detail", "one by one")
	n.expect("in/a.csv", "1")
}
