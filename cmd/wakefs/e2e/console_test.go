package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// checked is a function that fails until /home/ready exists.
const checked = `package checked

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on arrive /home/in/*
//wake:attempts 1
func Handle(c *wake.Context, e wake.Event) error {
	if _, err := c.Stat("/home/ready"); err != nil {
		return err
	}
	return c.WriteFile("/home/out/"+e.Name, []byte("checked"))
}
`

// giveFunction installs checked for a user, and returns a key of that user.
func giveFunction(n *testNode, uid int, flags ...string) (key admin.NewS3Key) {
	n.t.Helper()
	n.write("checked.go", checked)
	n.write("home/in/.keep", "")
	for _, name := range []string{"home", "home/in", "checked.go"} {
		if err := os.Chown(n.path(name), uid, uid); err != nil {
			n.t.Fatal(err)
		}
	}
	if err := os.Remove(n.path("home/in/.keep")); err != nil {
		n.t.Fatal(err)
	}
	if err := os.Rename(n.path("checked.go"), n.path("triggers/checked.go")); err != nil {
		n.t.Fatal(err)
	}
	n.ok("function", "wait")
	out := n.ok(append([]string{"s3", "key", "add", "ada", "--json", "--user", fmt.Sprint(uid)}, flags...)...)
	if err := json.Unmarshal([]byte(out), &key); err != nil {
		n.t.Fatal(err)
	}
	return key
}

// TestConsole is what people do in the console of one node. The parts share a browser, which takes
// seconds to start.
func TestConsole(t *testing.T) {
	detectRaces(t)
	n := startNode(t, "--samples", "--web", testkit.Addr(t))
	if log := n.log.String(); strings.Contains(log, "token=") || !strings.Contains(log, "prints a link") {
		t.Errorf("a log must say how to get a link, and have none:\n%s", log)
	}
	n.ok("history", "on", "--min-age", "0s")
	n.ok("function", "wait")
	b := newBrowser(t)
	b.logIn(n)
	for _, part := range []func(*testNode, *browser){
		firstMinute, formsByKeyboard, editByKeyboard, editAndUndo, manageFiles, hostileText,
	} {
		part(n, b)
	}
	t.Run("as an ordinary user", func(part *testing.T) {
		testkit.NeedRoot(part) // to give a function to another user
		n.t, b.t = part, part
		defer func() { n.t, b.t = t, t }()
		ordinaryUser(n, b)
	})
	if log := n.log.String(); !regexp.MustCompile(`who=administrator .*action=/delete/docs/trip`).MatchString(log) {
		t.Errorf("the log does not say who did what:\n%s", log)
	}
	b.open("/login") // any other page would report that the node is gone
	n.stop()
}

func firstMinute(n *testNode, b *browser) {
	photo := filepath.Join(n.dir, "hills.jpg")
	if err := os.WriteFile(photo, []byte(landscape(n.t, 1, 600)), 0o644); err != nil {
		n.t.Fatal(err)
	}
	b.accessible()
	b.enter("nav a", "Flow")
	b.see(".box.function", "thumbnail")
	b.accessible()
	b.await(`new MutationObserver(changes => window.traveled = (window.traveled ?? "") + changes.flatMap(c => [...c.addedNodes]).map(e => e.textContent))
		.observe(document.querySelector("#travelers"), {childList: true}), true`)
	b.drop(`[data-drop="/photos"]`, photo)
	b.await(`window.traveled?.includes("hills.jpg") && uploading == 0`)
	b.click(`svg a[href="/files/photos/thumbs/hills.jpg"]`, "hills.jpg")
	b.await(`document.querySelector("img.preview")?.naturalWidth == 256`)
	b.see("#provenance", "Made by thumbnail")
	b.click("#provenance a", "/photos/hills.jpg")
	b.see("#provenance", "Woke thumbnail")
	b.click(".crumbs a", "photos")
	b.await(`document.querySelector(".entries img")?.naturalWidth == 256`)
}

func editAndUndo(n *testNode, b *browser) {
	n.write("inbox/note.txt", "four")
	b.enter("nav a", "Functions")
	b.typeInto(`[name=name]`, "measure")
	b.enter("button", "Write it")
	b.click("#save", "")
	b.see(".banner", "Saved as version")
	b.click("#edit", "")
	source, err := eval[string](b, `document.querySelector("#text").value`)
	if err != nil {
		n.t.Fatal(err)
	}
	line := strings.Count(source[:strings.Index(source, `c.Log(`)], "\n") + 1
	b.fill("#text", strings.Replace(source, "e.Name", "e.Nome", 1))
	b.click("#save", "")
	b.see("#errors", fmt.Sprintf("Line %d: e.Nome undefined", line))
	b.await(`document.querySelector("#gutter").children[%s].className == "bad"`, line-1)

	b.fill("#text", strings.Replace(source, `e.Path+".length"`, `"/docs/precious"`, 1))
	b.fill("[name=try]", "/inbox/note.txt")
	n.write("docs/precious", "precious")
	b.click("#try", "")
	b.see("#tried", "got note.txt")
	b.see("#tried", "/docs/precious")
	b.see("#tried .results pre", "4")
	n.expect("docs/precious", "precious")
	b.click("#save", "")
	b.see(".banner", "Saved as version")
	n.write("inbox/other.txt", "seven b")
	n.expect("docs/precious", "7\n")
	b.see("#calls", "/inbox/other.txt")

	b.click("a", "Source")
	b.see("#diff .added", "/docs/precious")
	b.click(".crumbs a", "measure")
	b.click("button", "Make live")
	b.click("#versions tr:has([action*=rollback]) .undo", "")
	b.see(".dialog", "This takes back 1 call")
	b.accessible()
	n.expect("docs/precious", "7\n")
	b.click("#confirm", "")
	b.see(".dialog", "Took back 1 call")
	n.expect("docs/precious", "precious")
}

// hostileText checks that no name, content or log line becomes markup or runs.
func hostileText(n *testNode, b *browser) {
	const markup = `<img src=x onerror=alert(1)>"'` + "`wakefs <i id=injected>`\xff\u202e"
	const script = `<svg xmlns="http://www.w3.org/2000/svg" onload="alert(2)"><script>alert(3)</script></svg>`
	n.deploy("echo", `package echo

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

// </textarea></pre><script>alert(4)</script>
//wake:on arrive /odd/**
//wake:attempts 1
func Handle(c *wake.Context, e wake.Event) error {
	b, _ := c.ReadFile(e.Path)
	c.Log(string(b))
	if e.Name == "a.svg" {
		return c.WriteFile("/copy"+e.Path, b)
	}
	return errors.New(e.Path)
}
`)
	for _, name := range []string{"a.svg", "b.png", markup + ".html"} {
		n.write("odd/"+markup+"/"+name, script+markup)
	}
	n.ok("snapshot", "add", markup)
	n.exits(exitAttention, "wait echo", "2 events have failed")
	clean := func(text string) {
		n.t.Helper()
		b.see("main, dialog", text)
		b.await(`!document.querySelector("#injected, [onerror], [onload], body script") && !document.body.textContent.includes("\u202e")`)
	}
	for _, path := range []string{"/", "/flow", "/history", "/functions/echo", "/functions/echo/log", "/files/odd"} {
		b.open(path)
		clean("<img src=x")
	}
	b.click(".entries a", `\xff\u202e`)
	clean("a.svg")
	for _, name := range []string{"a.svg", "b.png", ".html"} {
		b.click(".entries a", name)
		clean(script)
		b.click(".crumbs a", "<img")
	}
	b.tap("#more", "")
	b.click("#delete", "")
	clean("3 files")
	b.open("/functions/echo")
	b.click("#dead a.error", "")
	clean(script)
	for _, path := range []string{"/functions/echo/source", "/functions/echo/edit"} {
		b.open(path)
		clean("</textarea></pre><script>")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.dialogs) > 0 {
		n.t.Errorf("a script has run: %q", b.dialogs)
	}
}

func ordinaryUser(n *testNode, b *browser) {
	key := giveFunction(n, 1001, "--bucket", "home")
	n.write("home/in/report", "")
	b.tolerate("401 .Unauthorized.") // an open page learns that way that its login has ended
	b.click("header button", "Log out")
	b.fill("[name=key]", key.ID)
	b.fill("[name=secret]", key.Secret)
	b.click("button", "Log in")
	b.see("#verdict", "has given up on 1 event")
	b.await(`!/thumbnail|Cluster|echo/.test(document.body.innerText)`)
	b.click("#verdict a", "checked")
	b.see("#dead", "/home/in/report")
	n.write("home/ready", "")
	b.click("#retry", "")
	n.expect("home/out/report", "checked")
	b.see("#calls", "/home/out/report")
	n.ok("s3", "key", "remove", "ada")
	b.see("h1", "Log in")
}

// TestConsoleDuringOutage watches one page while nodes die and return.
func TestConsoleDuringOutage(t *testing.T) {
	at := testkit.Addr(t)
	first := startNode(t, "--disks", "1", "--listen", at, "--web", testkit.Addr(t))
	second, third := first.join(at), first.join(at)
	first.spread(3)
	first.write("before", strings.Repeat("x", 1<<20))
	b := newBrowser(t)
	b.logIn(first)
	b.see("#verdict", "All is well")
	b.await(`window.sameDocument = true`)

	addr := third.flags[slices.Index(third.flags, "--listen")+1]
	third.kill()
	b.see("#verdict h1", addr+") is unreachable")
	b.see("#verdict", "All files can be read, but some would not survive")
	b.see("#verdict", "Start it or repair its network")
	b.see("#repair", "")

	b.tolerate("net::ERR_|503 .Service Unavailable.")
	first.kill()
	b.see("#away", "This node does not answer")
	first.start()
	b.await(`window.sameDocument && document.querySelector("#away").hidden`)
	b.see("#verdict h1", addr+") is unreachable")
	b.open("/cluster")
	b.see("#nodes tr:has(.state.bad)", "not known while it is unreachable")
	b.await(`!/failed|\b0 B/.test(document.querySelector("#nodes tr:has(.state.bad)").textContent)`)
	b.open("/")

	second.kill()
	b.see("#verdict h1", "There is no quorum")
	b.open("/access")
	b.see("h1", "The cluster does not answer")
	startAll(second, third)
	b.see("#keys", "Add a key")
	b.open("/")
	b.see("#verdict", "All is well")
	b.await(`!document.querySelector("#repair progress")`)

	b.click("nav a", "Cluster")
	b.click(fmt.Sprintf(`#nodes a[href$=%q]`, first.nodes()[addr].ID), "")
	b.see("#disks", "latency")
	b.accessible()
	b.enter("#drain", "")
	b.enter("#confirm", "")
	b.click("#remove", "")
	b.click("#confirm", "")
	b.see(".banner", "Removed")
	b.click("nav a", "Cluster")
	b.accessible()
	b.enter("button", "Add")
	b.see("#copy", "--join 127.")
	b.enter("dialog a", "Done")
	b.await(`!document.querySelector("#copy")`)
}
