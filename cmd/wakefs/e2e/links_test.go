package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// addLink makes an upload link, and returns its URL.
func (n *testNode) addLink(args ...string) string {
	n.t.Helper()
	return strings.TrimSpace(n.ok(append([]string{"link", "add"}, args...)...))
}

// A curlUpload is a curl that sends what the test writes.
type curlUpload struct {
	io.WriteCloser
	t   *testing.T
	cmd *exec.Cmd
	out logBuffer
}

func startUpload(t *testing.T, url string, flags ...string) *curlUpload {
	t.Helper()
	u := &curlUpload{t: t}
	u.cmd = exec.CommandContext(t.Context(), "curl", append(flags, "-sS", "-w", "%{http_code}", "-T", "-", url)...)
	u.cmd.Stdout = &u.out
	u.cmd.Stderr = &u.out

	var err error
	u.WriteCloser, err = u.cmd.StdinPipe()
	succeed(t, err)
	succeed(t, u.cmd.Start())
	return u
}

func (u *curlUpload) send(text string) *curlUpload {
	_, _ = io.WriteString(u, text) // curl may have been refused, which end shows
	return u
}

// end ends the body, and returns the response's text followed by its status.
func (u *curlUpload) end() string {
	_ = u.Close()    // likewise
	_ = u.cmd.Wait() // its output has the error
	return u.out.String()
}

func wantStatus(t *testing.T, response string, status int) {
	t.Helper()
	if !strings.HasSuffix(response, fmt.Sprint(status)) {
		t.Errorf("the response is %q, want status %d", response, status)
	}
}

// arrivalsBelow returns a function that lists the files that have arrived in a folder since its
// last call.
func (n *testNode) arrivalsBelow(folder string) func() []string {
	list := func() (paths []string) {
		for line := range strings.Lines(n.ok("watch", folder+"/**", "--on", "arrive", "--name", "arrivals", "--once")) {
			paths = append(paths, strings.TrimPrefix(strings.TrimSpace(line), "arrive "+folder+"/"))
		}
		return paths
	}
	list()
	return list
}

// TestUploadLinkIsWholeOrAbsent cuts an upload, and fills a quota.
func TestUploadLinkIsWholeOrAbsent(t *testing.T) {
	detectRaces(t)
	n := startNode(t, "--web", testkit.Addr(t))
	link, data := n.addLink("/in"), randomText(1, 9<<20)
	arrivals := n.arrivalsBelow("/in")

	cut := startUpload(t, link+"/new/cut").send(data)
	succeed(t, cut.cmd.Process.Kill())
	cut.end()
	n.eventually("the node notices the cut", func() error {
		if !strings.Contains(n.log.String(), "the upload broke off") {
			return errors.New("not yet")
		}
		return nil
	})

	n.ok("quota", "/in", "12MiB")
	wantStatus(t, startUpload(t, link+"/fits").send(data).end(), 201)
	wantStatus(t, startUpload(t, link+"/streamed").send(data).end(), 507)
	announced := n.script("curl -sS -w '%%{http_code}' -T mnt/in/fits %s/announced", link)
	wantStatus(t, announced, 507)

	n.expect("in/fits", data)
	if got := fmt.Sprint(arrivals(), strings.Fields(n.script("ls -A mnt/in"))); got != "[fits] [fits]" {
		t.Errorf("the arrivals and the folder are %s", got)
	}
	if list := n.ok("link", "list"); !strings.Contains(list, " 1 of 10000 ") {
		t.Errorf("the link counts failed uploads:\n%s", list)
	}
	n.stop()
}

// TestUploadLinkInACluster sends files through all nodes at once, and then kills the leader during
// an upload.
func TestUploadLinkInACluster(t *testing.T) {
	at, consoles := testkit.Addr(t), []string{testkit.Addr(t), testkit.Addr(t), testkit.Addr(t)}
	first := startNode(t, "--disks", "1", "--listen", at, "--web", consoles[0])
	nodes := []*testNode{first, first.join(at, "--web", consoles[1]), first.join(at, "--web", consoles[2])}
	first.spread(3)
	first.allVote()
	through := func(i int, link string) string { return strings.Replace(link, consoles[0], consoles[i], 1) }

	const limit, senders = 10, 18
	limited := first.addLink("/limited", "--files", fmt.Sprint(limit))
	responses := make([]string, senders)
	var sending sync.WaitGroup
	for i := range senders {
		u := startUpload(t, through(i%3, limited)+"/sub/same").send(fmt.Sprint(i))
		sending.Go(func() { responses[i] = u.end() })
	}
	sending.Wait()

	var accepted []string
	for i, response := range responses {
		if strings.HasSuffix(response, "201") {
			accepted = append(accepted, fmt.Sprint(i))
		} else {
			wantStatus(t, response, 413)
		}
	}
	first.eventually("the folder has each accepted file", func() error {
		stored := strings.Fields(first.script("awk 1 mnt/limited/*/* | sort -n"))
		if len(accepted) != limit || fmt.Sprint(stored) != fmt.Sprint(accepted) {
			return fmt.Errorf("%q were accepted, and %q are stored", accepted, stored)
		}
		return nil
	})

	link, data := first.addLink("/in"), randomText(1, 6<<20)
	leader, i := first.leader(nodes...), 0
	if nodes[i] == leader {
		i++
	}
	survivor := nodes[i]
	arrivals := survivor.arrivalsBelow("/in")
	u := startUpload(t, through(i, link)+"/across").send(data)
	leader.kill()
	wantStatus(t, u.send(data).end(), 201)
	survivor.expect("in/across", data+data)
	if got := arrivals(); len(got) != 1 {
		t.Errorf("%q have arrived", got)
	}

	u = startUpload(t, through(i, link)+"/late").send(data)
	without(without(nodes, leader), survivor)[0].ok("link", "remove", link)
	wantStatus(t, u.end(), 403)
}

// TestUploadLinkBehindAProxy uses a link below a path prefix, where all else needs single sign-on.
func TestUploadLinkBehindAProxy(t *testing.T) {
	p := startProxied(t)
	link := strings.Replace(p.addLink("/in"), p.site, p.ssoSite, 1)
	p.curl("Choose files", link)
	p.curl("Received file (4 bytes).", "-T", fileWith(t, "text"), link+"//")
	p.curl("put a slash after the link", "-T", fileWith(t, "text"), link)
	p.expect("in/file", "text")
}

// makeTree writes files into ten folders below a new one, and returns its path.
func makeTree(t *testing.T, files int) string {
	tree, contents := filepath.Join(t.TempDir(), "tree"), map[string]string{}
	for i := range files {
		contents[fmt.Sprintf("%d/%d.txt", i%10, i)] = randomText(byte(i), i*997%100_000)
	}
	saveFiles(t, tree, contents)
	return tree
}

// wantTree checks that a folder of the mount equals a local one.
func (n *testNode) wantTree(local, folder string) {
	n.t.Helper()
	n.eventually("the folder equals "+local, func() error {
		if out, err := exec.Command("diff", "-r", local, n.path(folder)).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %.500s", err, out)
		}
		return nil
	})
}

// TestUploadPageRecovers chooses files as a phone does, while the node is gone, and then while a
// quota is full.
func TestUploadPageRecovers(t *testing.T) {
	n := startNode(t, "--web", testkit.Addr(t))
	b := newBrowser(t)
	b.tolerate("net::ERR_|status of 507")
	b.open(n.addLink("/in"))
	n.ok("quota", "/in", "1MiB")
	choose := func(name string, size int) {
		b.await(`((input, chosen) => {
			chosen.items.add(new File(["x".repeat(%s)], %s));
			input.files = chosen.files;
			return input.dispatchEvent(new Event("change", { bubbles: true }));
		})(document.querySelector("#drop-files"), new DataTransfer())`, size, name)
	}

	n.stop()
	choose("photo", 100_000)
	b.see("#drop-detail", "The connection broke.")
	n.start()
	b.tabTo("#drop-again", "")
	b.press("\r")
	b.see("#drop-verdict", "Done: 1 file arrived.")
	n.expect("in/photo", strings.Repeat("x", 100_000))

	choose("video", 2<<20)
	b.see("#drop-verdict", "Only 1 of 2 files arrived.")
	b.see("#drop-problems", "video: There is no room for this file")
}

// TestUploadLinkInABrowser makes a link in the console, and uses it as a stranger.
func TestUploadLinkInABrowser(t *testing.T) {
	n := startNode(t, "--web", testkit.Addr(t))
	b := newBrowser(t)
	n.write("in/HIDDEN", "")
	arrivals := n.arrivalsBelow("/in")
	b.logIn(n)
	b.open("/files/in")
	b.click("#toolbar a", "Upload links")
	b.fill("[name=size]", "5MiB")
	b.click("#add-link button", "Make a link")
	link := b.copyable()

	b.open(strings.TrimPrefix(link, b.site))
	b.see("#drop-room", "10,000 more files")
	b.accessible()
	const files, markup = 40, `<img src=x onerror=alert(1)> #1 100%?.txt`
	tree, others := makeTree(t, files), t.TempDir()
	saveFiles(t, others, map[string]string{markup: randomText(1, 6<<20), "ü #1 100%?": "odd", "later": "later"})
	b.drop("#drop .zone", tree, others+"/ü #1 100%?")
	b.see("#drop-verdict", "Done: 41 files arrived.")
	b.accessible()
	n.wantTree(tree, "in/tree")
	n.expect("in/ü #1 100%?", "odd")

	// The responses to the file and to the end of its delivery are lost.
	b.await(`(ask => askNode = async (d, f, ...rest) => {
		const answer = await ask(d, f, ...rest), subject = f ?? d, isFirst = !subject.wasLost;
		subject.wasLost = true;
		if (!f) askNode = ask;
		return isFirst ? { status: 0 } : answer;
	})(askNode)`)
	b.drop("#drop .zone", others+"/later")
	for _, closing := range []bool{false, true} {
		b.await(`!dropped.stop && dropped.deliveries.length == 2 && !!dropped.deliveries[1].closing == %s`, closing)
		b.see("#drop-verdict", "Only 41 of 42 files arrived.")
		b.see("#drop-detail", "The connection broke.")
		b.tabTo("#drop-again", "")
		b.press("\r")
	}
	b.see("#drop-verdict", "Done: 42 files arrived.")

	b.tolerate("status of 413")
	b.drop("#drop .zone", others+"/"+markup)
	b.see("#drop-verdict", "Only 42 of 43 files arrived.")
	b.see("#drop-problems", markup+": This file is larger than what the link still takes")
	b.accessible()
	b.await(`!document.documentElement.outerHTML.includes("HIDDEN") && !document.querySelector("#drop img")`)
	if got := arrivals(); len(got) != files+2 {
		t.Errorf("%d files have arrived: %q", len(got), got)
	}

	b.open("/links/in")
	b.see("#links td", "42 of 10,000")
	b.accessible()
	b.click("#links td button", "Remove")
	b.click("#confirm", "Remove")
	b.see("#links", "no links")
	b.tolerate("status of 403")
	b.open(strings.TrimPrefix(link, b.site))
	b.see("#drop", "was revoked")
	n.expect("in/later", "later")
}

// TestUploadPageBelievesOnlyTheNode puts a firewall before the node, which answers uploads with a
// page of its own.
func TestUploadPageBelievesOnlyTheNode(t *testing.T) {
	console := testkit.Addr(t)
	n := startNode(t, "--web", console)
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: console})
	var open atomic.Bool
	wall := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet || open.Load() {
			node.ServeHTTP(w, r)
			return
		}
		_, _ = io.WriteString(w, "This request was blocked.") // the page shows a failure
	}))
	t.Cleanup(wall.Close)

	b := newBrowser(t)
	b.open(strings.Replace(n.addLink("/in"), "http://"+console, wall.URL, 1))
	tree := makeTree(t, 2)
	b.drop("#drop .zone", tree)
	b.see("#drop-detail", "in place of the server, with status 200")
	b.see("#drop-verdict", "Only 0 of 2 files arrived.")

	open.Store(true)
	b.tabTo("#drop-again", "")
	b.press("\r")
	b.see("#drop-verdict", "Done: 2 files arrived.")
	n.wantTree(tree, "in/tree")
}
