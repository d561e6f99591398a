//go:build screenshots

package e2e

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/install"
)

const screenshots = "../../../bin/screenshots"

func (b *browser) look(scheme string, width int64, scale float64) {
	b.t.Helper()
	b.prefer(scheme)
	if err := chromedp.Do(b.ctx, chromedp.EmulateViewport(width, 700, chromedp.EmulateScale(scale))); err != nil {
		b.t.Fatal(err)
	}
}

func (b *browser) save(file string, picture chromedp.Action[[]byte]) {
	b.t.Helper()
	png, err := chromedp.Run(b.ctx, picture)
	if err == nil {
		err = os.WriteFile(file, png, 0o644)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// shoot saves the open page in light and dark, wide and narrow. No page may scroll sideways, and
// each must be accessible.
func (b *browser) shoot(name string) {
	b.t.Helper()
	for _, scheme := range []string{"light", "dark"} {
		for _, width := range []int64{390, 1600} {
			b.look(scheme, width, 1)
			if over, err := eval[int](b, `document.documentElement.scrollWidth - innerWidth`); err != nil || over > 0 {
				b.t.Errorf("%s is %d pixels wider than %d: %v", name, over, width, err)
			}
			b.save(filepath.Join(screenshots, fmt.Sprintf("%s-%s-%d.png", name, scheme, width)), chromedp.FullScreenshot(100))
		}
	}
	b.accessible()
}

// shootAll takes pairs of a name and a path.
func (b *browser) shootAll(scene string, pages ...string) {
	b.t.Helper()
	for i := 0; i < len(pages); i += 2 {
		b.open(pages[i+1])
		b.shoot(scene + "-" + pages[i])
	}
}

// TestScreenshots saves each page of a console that is empty, busy and broken, and the README's
// picture of the flow.
func TestScreenshots(t *testing.T) {
	if err := os.MkdirAll(screenshots, 0o755); err != nil {
		t.Fatal(err)
	}
	at := testkit.Addr(t)
	n := startNode(t, "--disks", "1", "--listen", at, "--web", testkit.Addr(t))
	b := newBrowser(t)
	b.logIn(n)
	b.shootAll("empty", "overview", "/", "flow", "/flow", "files", "/files/triggers", "functions", "/functions",
		"cluster", "/cluster", "history", "/history", "access", "/access", "login", "/login")

	second, third := n.join(at), n.join(at)
	n.spread(3)
	n.eventually("the cluster is healthy", func() error {
		if st := n.status(); !st.Healthy {
			return fmt.Errorf("%q", st.Problems)
		}
		return nil
	})
	n.ok("history", "on", "--min-age", "0s")
	for _, s := range examples.Library() {
		if strings.Contains("thumbnail csv2json checksum logrollup textract", s.Name) {
			n.deploy(s.Name, s.Adapt(s.Name, map[string]string{"/documents": "/inbox", "/logs": "/data"}))
		}
	}
	work := func(from, to int) {
		for i := from; i < to; i++ {
			n.write(fmt.Sprintf("photos/IMG_%d.jpg", 2040+i), landscape(t, i, 900))
			n.write(fmt.Sprintf("inbox/orders-%d.csv", i), "item,count\nbolt,12\nnut,30\n")
			n.write(fmt.Sprintf("data/run-%d.log", i), strings.Repeat("2026-01-02T10:00:00Z WARN the sensor is warm\n", 2000))
		}
	}
	work(0, 12)
	n.ok("snapshot", "add", "before-the-import")
	letter, err := os.ReadFile("../../../triggers/examples/textract/testdata/letter.pdf")
	if err != nil {
		t.Fatal(err)
	}
	n.write("inbox/letter.pdf", string(letter))
	n.write("photos/IMG_2041.jpg", landscape(t, 30, 900))
	n.ok("quota", "/photos", "10MiB")
	giveFunction(n, os.Getuid(), "--bucket", "home", "--bucket", "photos")
	n.ok("function", "disable", "checked")
	b.shootAll("busy", "overview", "/", "flow", "/flow", "files", "/files/photos", "file", "/files/photos/IMG_2041.jpg",
		"result", "/files/outbox/orders-1.json", "functions", "/functions", "function", "/functions/thumbnail",
		"source", "/functions/thumbnail/source", "library", "/library", "sample", "/library/transcode",
		"history", "/history", "access", "/access", "cluster", "/cluster")
	b.click("#nodes a", "")
	b.shoot("busy-node")

	n.ok("function", "remove", "checked", "--yes")
	b.look("light", 1200, 1.5)
	b.open("/flow")
	work(12, 13)
	b.await(`document.querySelector("#travelers").children.length >= 2 &&
		(document.getAnimations().forEach(a => { a.pause(); a.currentTime = 550 }), true)`)
	b.save("../../../docs/flow.png", chromedp.Screenshot(chromedp.CSS("#picture > svg")))

	n.deploy("checked", checked)
	n.write("home/in/report.pdf", "")
	n.write("triggers/csv2json.go", "package csv2json\n\nfunc Handle(\n")
	n.awaitFunctions(true)
	b.open("/functions/checked/edit")
	b.fill("#text", strings.Replace(checked, "e.Name", "e.Nome", 1))
	b.click("#save", "")
	b.shoot("broken-editor")
	b.fill("#text", strings.Replace(checked, "/home/ready", "/home", 1))
	b.click("#try", "")
	b.shoot("busy-editor")
	b.click("#save", "")
	b.click("a", "Source")
	b.shoot("busy-diff")
	third.kill()
	n.write("data/during.dat", strings.Repeat("x", 1<<20))
	b.shootAll("broken", "overview", "/", "flow", "/flow", "cluster", "/cluster", "function", "/functions/checked")
	b.click("#dead a.error", "")
	b.shoot("broken-call")
	b.open("/files/photos")
	b.tap("#more", "")
	b.click("#delete", "")
	b.shoot("broken-question")
	second.kill()
	b.tolerate("503 .Service Unavailable.")
	b.open("/")
	b.see("#verdict", "no quorum")
	b.shootAll("down", "overview", "/", "files", "/files/photos")
}

// TestScreenshotsOfTheGuide renews the pictures of docs/CONSOLE.md.
func TestScreenshotsOfTheGuide(t *testing.T) {
	n := startOffice(t)
	n.ok("user", "add", "ada", "--uid", "1001", "--group", "office:2000")
	n.ok("user", "add", "bob", "--uid", "1002")
	n.acceptInvitation("ada")
	n.prepare(`cd home/ada; mkdir drafts reports
		seq 9000 >budget.csv; seq 300 >minutes.txt; seq 40000 >offer.pdf
		touch -d "3 days ago" minutes.txt drafts; touch -d "20 days ago" offer.pdf
		chown -R 1001:1001 .`)

	b := newBrowser(t)
	b.useSite("http://" + n.flag("--web"))
	b.open("/login")
	b.fill("[name=key]", "ada")
	b.fill("[name=secret]", password)
	b.click("button", "Log in")

	b.prefer("light")
	share := func(path, with, may string) {
		b.open("/permissions/home/ada/" + path)
		b.fill("#grant [name=with]", with)
		b.fill("#grant [name=may]", may)
		b.click("#grant button", "Share")
	}
	share("budget.csv", "office", "view")
	share("reports", "office", "change")
	share("reports", "bob", "view")

	picture := func(name, path string, height int64) {
		if err := chromedp.Do(b.ctx, chromedp.EmulateViewport(1000, height)); err != nil {
			t.Fatal(err)
		}
		b.open(path)
		b.save(repoRoot+"/docs/"+name, chromedp.FullScreenshot(100))
	}
	picture("console-files.png", "/files/home/ada", 400)
	picture("console-share.png", "/permissions/home/ada/reports", 400)
	b.open("/login") // any other page would report that the node is gone
}

// TestScreenshotsOfChanges saves the pages that install, configure and upgrade a function.
func TestScreenshotsOfChanges(t *testing.T) {
	if err := os.MkdirAll(screenshots, 0o755); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, "--web", testkit.Addr(t))
	b := newBrowser(t)
	b.tolerate("status of 400")
	b.logIn(n)
	b.open("/library/mirror")
	b.fill(`[name="value.Bucket"]`, "backups.example.com")
	b.click("#review", "")
	b.shoot("change-form")
	b.fill(`[name="value.Bucket"]`, "https://backups.example.com/")
	b.click("#review", "")
	b.shoot("change-install")
	b.click("#confirm", "")
	b.shoot("change-function")

	old := strings.Replace(string(examples.Library()[0].Source), "arrive,remove,", "arrive,", 1)
	lock := funcapi.Lock{Source: "thumbnail", SHA256: install.Sum("small", map[string]string{"small.go": old})}
	n.write("triggers/small/small.lock", lock.Text())
	n.write("triggers/small/small.params", "Size: 64\n")
	n.write("triggers/small/small.go", old)
	n.ok("function", "wait")
	b.shootAll("change", "values", "/functions/small/values", "editor", "/functions/small/edit?file=small.params",
		"newer", "/functions/small")
	b.click("#upgrade", "")
	b.await(`document.querySelector("details").open = true`)
	b.shoot("change-upgrade")
}

// inventDay gives a stopped node made-up measurements of the last day, with a gap.
func inventDay(n *testNode) {
	var points []map[string]any
	for ago := 24 * 60; ago > 0; ago-- {
		if ago/60 == 9 {
			continue
		}
		load := func(phase float64) admin.Transfers {
			x := max(0, 0.6+math.Sin(float64(ago)/200+phase)+0.3*math.Sin(float64(ago)/17))
			return admin.Transfers{Count: uint64(900 * x), Bytes: uint64(9e8 * x), Took: time.Duration(x * (1 + x) * 2e9 / phase)}
		}
		points = append(points, map[string]any{
			"at": time.Now().Truncate(time.Minute).Add(time.Duration(-ago) * time.Minute), "seconds": 60,
			"writes": load(1), "reads": load(3), "changes": load(1).Count, "used": (4000 - ago) << 25, "capacity": 170 << 30,
		})
	}
	text, err := json.Marshal(points)
	if err == nil {
		err = os.WriteFile(filepath.Join(n.data, "trend.json"), text, 0o600)
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

// TestScreenshotsOfWork saves the graphs of a day, a trial, and a form with an error.
func TestScreenshotsOfWork(t *testing.T) {
	if err := os.MkdirAll(screenshots, 0o755); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, "--sample", "thumbnail", "--web", testkit.Addr(t))
	n.ok("history", "on")
	n.stop()
	inventDay(n)
	n.start()
	n.write("photos/hills.jpg", landscape(t, 1, 900))
	n.ok("function", "wait")
	b := newBrowser(t)
	b.tolerate("status of 40[04]")
	b.logIn(n)
	b.shootAll("work", "day", "/", "hour", "/?span=hour", "log", "/functions/thumbnail/log?grep=(")
	b.open("/functions/thumbnail/edit")
	b.fill("#text", "// a draft")
	b.open("/functions/thumbnail/edit")
	b.click("#try", "")
	b.shoot("work-trial")
	b.await(`document.querySelector("#pick").click(), true`)
	b.see("#picker", "hills.jpg")
	b.shoot("work-picker")
	b.open("/history")
	b.fill("[name=name]", "a/b")
	b.click("#snapshot", "")
	b.shoot("work-error")
	b.fill("[name=folder]", "/nowhere")
	b.fill("[name=size]", "1GiB")
	b.click("#quotas button", "Set")
	b.shoot("work-quota")
}
