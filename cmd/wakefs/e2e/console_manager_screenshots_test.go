//go:build screenshots

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"image/png"
	"os"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestScreenshotsOfFiles saves the pages and dialogs of the file manager, and checks each with
// axe-core.
func TestScreenshotsOfFiles(t *testing.T) {
	if err := os.MkdirAll(screenshots, 0o755); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, "--web", testkit.Addr(t))
	for i := range 11 {
		n.write(fmt.Sprintf("team/Photos/IMG_%d.jpg", 2040+i), landscape(t, i, 600))
	}
	n.write("team/cover.jpg", landscape(t, 20, 600))
	writeMedia(n, "team")
	n.prepare(`cd team; mkdir Contracts drafts Photos/2025; ln -s letter.pdf latest
		echo text >"Minutes of the meeting about the new warehouse, second draft.txt"
		tar czf backup.tgz Photos; touch -d "20 days ago" *.pdf *.csv Contracts`)
	b := newBrowser(t)
	b.logIn(n)
	shoot := func(name string) {
		b.shoot("files-" + name)
		b.accessible()
	}
	for name, path := range map[string]string{
		"grid": "/Photos", "search": "?q=*.m*", "empty": "/drafts", "video": "/test.mov.mp4",
		"audio": "/tone.mp3", "pdf": "/letter.pdf", "table": "/prices.csv", "list": "",
	} {
		b.open("/files/team" + path)
		if name == "pdf" {
			n.eventually("the viewer shows the document", b.showsPaper)
		}
		shoot(name)
	}
	b.open("/files/team")
	b.tap(rowOf("cover.jpg")+" button", "")
	shoot("menu")
	b.tap("#row-menu button", "Rename")
	shoot("rename")
	b.press(kb.Escape)
	b.tap(rowOf("Photos")+" input", "")
	b.tap(rowOf("letter.pdf")+" input", "")
	shoot("selection")
	b.click("#picked button", "Move")
	shoot("move")
	b.press(kb.Escape)
	b.click("#picked button", "Delete")
	shoot("delete")
	b.click("#confirm", "")
	shoot("deleted")
	b.click("#toolbar a", "Trash")
	shoot("trash")
}

// showsPaper looks for a white page in the frame, whose viewer no script can look into.
func (b *browser) showsPaper() error {
	shot, err := chromedp.Run(b.ctx, chromedp.Screenshot(chromedp.CSS("iframe")))
	if err != nil {
		return err
	}
	picture, err := png.Decode(bytes.NewReader(shot))
	if err != nil {
		return err
	}
	size := picture.Bounds().Size()
	toolbar, _, _, _ := picture.At(size.X/2, 2).RGBA()
	paper, _, _, _ := picture.At(size.X/2, size.Y/4).RGBA()
	if toolbar == 0xffff || paper != 0xffff {
		return errors.New("there is no white page below a toolbar")
	}
	return nil
}
