package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// tap clicks a control that does not leave the page.
func (b *browser) tap(selector, text string) {
	b.t.Helper()
	b.await(`(e => e && (e.click(), true))(`+findControl+`)`, selector, text)
}

// rowOf returns the selector of a file's row.
func rowOf(name string) string { return fmt.Sprintf("#rows tr:has([aria-label=%q])", name) }

// inShell runs a script in a folder.
func inShell(dir, script string) error {
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// prepare runs a script in the mount, and holds waits until one succeeds there.
func (n *testNode) prepare(script string) {
	n.t.Helper()
	if err := inShell(n.path(), script); err != nil {
		n.t.Fatal(err)
	}
}

func (n *testNode) holds(script string) {
	n.t.Helper()
	n.eventually(script, func() error { return inShell(n.path(), script) })
}

// TestFileManager has an ordinary user in the browser, and judges by the mount.
func TestFileManager(t *testing.T) {
	testkit.NeedRoot(t)
	for _, program := range []string{"python3", "ffmpeg"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(program + " is not installed; `make programs` installs it")
		}
	}
	n := startNode(t, "--web", testkit.Addr(t))
	n.prepare(`mkdir -p home/archive home/team/plans/empty; cd home/team
		for i in 1 2 3 10; do echo $i >"note $i.txt"; done
		head -c 3000000 /dev/urandom >plans/größe.bin; ln -s ../nowhere plans/link
		chown -hR 1001:1001 ..; cp -a . ` + n.dir + "/original")
	var key admin.NewS3Key
	out := n.ok("s3", "key", "add", "ada", "--json", "--user", "1001:1001", "--bucket", "home")
	if err := json.Unmarshal([]byte(out), &key); err != nil {
		t.Fatal(err)
	}
	b := newBrowser(t)
	b.site, _, _ = strings.Cut(n.ok("web"), "/login")
	b.open("/login")
	b.fill("[name=key]", key.ID)
	b.fill("[name=secret]", key.Secret)
	b.leave(func() { b.await(`document.querySelector("[name=key]").form.requestSubmit(), true`) })
	for _, part := range []func(*testNode, *browser){filesByKeyboard, filesByMouse, filePreviews} {
		part(n, b)
	}
	b.open("/login") // any other page would report that the node is gone
}

func filesByKeyboard(n *testNode, b *browser) {
	intact := "diff -r --no-dereference " + n.dir + "/original "
	_, err := chromedp.Call(b.ctx, cdpbrowser.SetDownloadBehavior,
		cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: n.dir})
	if err != nil {
		n.t.Fatal(err)
	}
	b.open("/files/home/team")
	b.accessible()
	b.press("a", kb.ModifierCtrl)
	b.tabTo("#picked button", "zip")
	b.press(kb.Enter)
	n.holds("cd " + n.dir + "; test -e team.zip; python3 -X utf8 -m zipfile -e team.zip unpacked; " +
		intact + "unpacked -x link") // Python unpacks a link as a file

	b.leave(func() { b.press(kb.Delete) })
	b.see(".dialog", "/home/team/note 10.txt")
	b.enter("#confirm", "")
	n.holds(`test -z "$(ls home/team)"`)
	b.enter("#undo", "")
	n.holds(intact + "home/team")

	b.tabTo(rowOf("note 2.txt")+" input", "")
	b.press(kb.ArrowDown, kb.ModifierShift)
	b.enter("#picked button", "Move")
	b.enter(".folders button", "Up to home")
	b.accessible()
	b.enter(".folders button", "archive")
	b.enter("#confirm", "")
	n.holds(`test "$(cat home/archive/* | xargs)" = "2 3"`)
	b.enter("#undo", "")
	n.holds(intact + "home/team")

	b.tabTo(rowOf("note 1.txt")+" button", "")
	b.press(kb.Enter)
	b.tabTo("#row-menu button", "Rename")
	b.press(kb.Enter)
	b.leave(func() { b.press("first" + kb.Enter) })
	n.expect("home/team/first.txt", "1\n")

	n.prepare("rm -r home/team/plans")
	b.enter("#toolbar a", "Trash")
	b.tabTo(rowOf("plans")+" input", "")
	b.press(" ")
	b.tabTo(rowOf("plans")+" .more", "")
	b.press(kb.Enter)
	b.accessible()
	b.enter("#row-menu button", "Restore")
	n.holds("diff -r --no-dereference home/team/plans " + n.dir + "/original/plans")

	b.typeInto("[name=q]", "*.BIN")
	b.leave(func() { b.press(kb.Enter) })
	b.see(rowOf("größe.bin"), "in /home/team/plans")
}

func filesByMouse(n *testNode, b *browser) {
	n.prepare("mkdir -p " + n.dir + "/dropped/a/empty; echo text >" + n.dir + "/dropped/file")
	b.open("/files/home/archive")
	b.drop("#toolbar", filepath.Join(n.dir, "dropped"))
	n.holds("diff -r home/archive/dropped " + n.dir + "/dropped")
	b.await(`uploading == 0`)

	// The ticks stay with their files while a live update reorders the rows.
	b.open("/files/home/team?sort=size")
	b.tap(rowOf("first.txt")+" input", "")
	b.await(`document.querySelector(%s).dispatchEvent(
		new MouseEvent("click", {bubbles: true, shiftKey: true}))`, rowOf("note 3.txt")+" input")
	n.write("home/team/note 3.txt", "the largest now")
	n.write("home/team/new", "2\n")
	b.see(rowOf("new"), "")
	b.click("#picked button", "Delete")
	b.click("#confirm", "")
	n.holds(`test "$(ls home/team | xargs)" = "new note 10.txt plans"`)
}

// writeMedia writes a file of each kind that has a preview. The film is made as in the README.
func writeMedia(n *testNode, dir string) {
	letter, err := os.ReadFile("../../../triggers/examples/textract/testdata/letter.pdf")
	if err != nil {
		n.t.Fatal(err)
	}
	n.write(dir+"/letter.pdf", string(letter))
	n.write(dir+"/prices.csv",
		"\ufeffItem;Price;Remark\r\nBolt;1,50;\"M8; <b>zinc</b>\"\r\nNut;0,25;\r\n")
	n.prepare("cd " + dir + `; ffmpeg="ffmpeg -nostdin -v error"
		$ffmpeg -f lavfi -i testsrc=d=2:r=5 test.mov
		$ffmpeg -i test.mov test.mov.mp4
		$ffmpeg -f lavfi -i sine=d=2 tone.mp3`)
}

func filePreviews(n *testNode, b *browser) {
	writeMedia(n, "home")
	for _, name := range []string{"tone.mp3", "test.mov.mp4"} {
		b.open("/files/home/" + name)
		b.press(kb.Tab + "x") // a page may play only after a user's gesture
		b.await(`(window.player = document.querySelector(".preview")).seekable.end(0) >= 1.9`)
		b.await(`player.currentTime = 1.7, player.play()`)
		b.await(`player.ended && player.played.start(0) > 1.5`)
	}
	b.await(`player.videoWidth == 320 && player.getVideoPlaybackQuality().totalVideoFrames > 0`)
	b.open("/files/home/prices.csv")
	b.see(".cells td:nth-child(3)", "M8; <b>zinc</b>")
	b.accessible()
	b.open("/files/home/letter.pdf")
	b.await(`document.querySelector("iframe").contentDocument.contentType == "application/pdf"`)
}
